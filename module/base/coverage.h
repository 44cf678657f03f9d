/* SPDX-License-Identifier: GPL-2.0 */
/* Coverage for the kernel fuzzer. It exists only in a module built with CTM_KCOV=y. */
#ifndef CTM_COVERAGE_H
#define CTM_COVERAGE_H

/**
 * __sanitizer_cov_trace_pc() - record that the caller's basic block has run
 *
 * Context: any. The compiler inserts the calls.
 */
void __sanitizer_cov_trace_pc(void);

int ctm_coverage_init(void);
void ctm_coverage_exit(void);

#endif /* CTM_COVERAGE_H */
