// SPDX-License-Identifier: GPL-2.0
/*
 * The client of etcd's JSON gateway. libcurl keeps the connection open between requests.
 */
#include <stdio.h>
#include <string.h>

#include <curl/curl.h>

#include "common/config.h"
#include "etcd.h"

#define REPLY_MAX	(2 << 20)	/* holds CTM_FENCES_MAX fences */

struct member {
	char url[CONFIG_URL_LENGTH + 16];
	int name_length;		/* of the URL as it was configured */
	char failure[160];		/* "": none since the last success */
};

static struct member members[CONFIG_ARBITERS_MAX];
static unsigned int member_count, current, failures;
static bool patient;
static CURL *curl;
static char reply[REPLY_MAX + 1], curl_error[CURL_ERROR_SIZE];
static size_t reply_length;

static size_t take_reply(char *data, size_t size, size_t count, void *unused)
{
	(void)unused;
	if (size * count > REPLY_MAX - reply_length)
		return 0;
	memcpy(reply + reply_length, data, size * count);
	reply_length += size * count;
	return size * count;
}

bool etcd_open(char *const *urls, unsigned int count, unsigned int first, char *const files[3])
{
	for (unsigned int i = 0; i < count; i++) {
		members[i].name_length = (int)strlen(urls[i]);
		snprintf(members[i].url, sizeof(members[i].url), "%s/v3/kv/txn", urls[i]);
	}
	member_count = count;
	current = first % count;
	curl = curl_easy_init();
	if (!curl)
		return false;
	curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, take_reply);
	curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, curl_error);
	curl_easy_setopt(curl, CURLOPT_PROXY, "");
	curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
	curl_easy_setopt(curl, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
	curl_easy_setopt(curl, CURLOPT_HTTPHEADER, curl_slist_append(NULL, "Expect:"));
	if (*files[0]) {	/* trust only this authority */
		curl_easy_setopt(curl, CURLOPT_CAINFO, files[0]);
		curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
	}
	if (*files[1])
		curl_easy_setopt(curl, CURLOPT_SSLCERT, files[1]);
	if (*files[2])
		curl_easy_setopt(curl, CURLOPT_SSLKEY, files[2]);
	return true;
}

/* In TLS 1.3 a server judges the client after the handshake, and a reset may overtake its alert. */
static bool was_dropped_at_once(CURLcode code)
{
	long connections = 0;

	curl_easy_getinfo(curl, CURLINFO_NUM_CONNECTS, &connections);
	return (code == CURLE_SEND_ERROR || code == CURLE_RECV_ERROR) && connections &&
	       !strncmp(members[current].url, "https:", 6);
}

static const char *explain_transport(CURLcode code)
{
	switch (code) {
	case CURLE_OPERATION_TIMEDOUT:
		return "no answer in time: it is cut off, too slow or without a quorum";
	case CURLE_COULDNT_CONNECT:
		return "cannot connect";
	case CURLE_PEER_FAILED_VERIFICATION:
		return "its certificate is expired, has another name, or is not signed by arbiter_ca";
	case CURLE_SSL_CACERT_BADFILE:
		return "cannot load the certificate in arbiter_ca";
	case CURLE_SSL_CERTPROBLEM:
		return "cannot load the certificate in arbiter_cert with the key in arbiter_key";
	default:
		if (strstr(curl_error, "alert") &&
		    (strstr(curl_error, "certificate") || strstr(curl_error, "unknown ca")))
			return "it rejects this node's certificate (arbiter_cert)";
		if (was_dropped_at_once(code))
			return "it drops a new connection; most likely it rejects this node's certificate (arbiter_cert)";
		return *curl_error ? curl_error : curl_easy_strerror(code);
	}
}

static const char *explain_refusal(struct json_object *answer)
{
	const char *text = json_object_get_string(json_object_object_get(answer, "message"));

	if (!text)
		return "its answer is not that of etcd 3.4 or later";
	if (strstr(text, "database space exceeded"))
		return "its database is full: run etcdctl compaction, defrag and alarm disarm";
	return text;
}

/* The text may come from the network, and is shown on terminals. */
static void note_failure(const char *text)
{
	char *failure = members[current].failure;

	snprintf(failure, sizeof(members->failure), "%s", text);
	for (; *failure; failure++)
		if (*failure < ' ' || *failure > '~')
			*failure = '?';
	current = (current + 1) % member_count;
	if (failures < member_count)
		failures++;
}

struct json_object *etcd_transact(struct json_object *txn, unsigned int timeout_ms)
{
	struct json_object *answer, *header;
	curl_off_t took_us = 0;
	long status = 0;
	CURLcode code;

	patient |= etcd_is_down();
	curl_easy_setopt(curl, CURLOPT_URL, members[current].url);
	curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)timeout_ms << patient);
	curl_easy_setopt(curl, CURLOPT_POSTFIELDS,
			 json_object_to_json_string_ext(txn, JSON_C_TO_STRING_PLAIN));
	reply_length = 0;
	code = curl_easy_perform(curl);
	json_object_put(txn);
	if (code) {
		note_failure(explain_transport(code));
		return NULL;
	}
	curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
	reply[reply_length] = '\0';
	answer = json_tokener_parse(reply);
	header = json_object_object_get(answer, "header");
	if (status != 200 || json_object_get_int64(json_object_object_get(header, "revision")) <= 0) {
		note_failure(explain_refusal(answer));
		json_object_put(answer);
		return NULL;
	}
	curl_easy_getinfo(curl, CURLINFO_TOTAL_TIME_T, &took_us);
	patient = took_us / 1000 > timeout_ms / 2;
	failures = 0;
	for (unsigned int i = 0; i < member_count; i++)
		members[i].failure[0] = '\0';
	return answer;
}

bool etcd_is_down(void)
{
	return failures == member_count;
}

static bool is_news(unsigned int i)
{
	for (unsigned int before = 0; before < i; before++)
		if (!strcmp(members[before].failure, members[i].failure))
			return false;
	return members[i].failure[0];
}

void etcd_problem(char *text, size_t room)
{
	size_t length = 0;

	*text = '\0';
	for (unsigned int i = 0; i < member_count && length < room; i++)
		if (is_news(i))
			length += (size_t)snprintf(text + length, room - length, "%s%.*s: %s",
						   length ? "; " : "", members[i].name_length,
						   members[i].url, members[i].failure);
}
