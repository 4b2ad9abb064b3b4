/*
 * sys/curl_library.h: libcurl, loaded when the first client is made.
 *
 * Loading libcurl takes 17 ms, as it brings thirty libraries along. A filter that works on a
 * directory has ended by then, so no program is linked to it.
 */
#ifndef TSM_SYS_CURL_LIBRARY_H
#define TSM_SYS_CURL_LIBRARY_H

#include <curl/curl.h>

#include "base/err.h"
#include "base/str.h"

/* The functions that we call; each is a member without "curl_". */
#define TSM_CURL_FUNCTIONS(X) \
    X(easy_cleanup)           \
    X(easy_escape)            \
    X(easy_getinfo)           \
    X(easy_init)              \
    X(easy_perform)           \
    X(easy_reset)             \
    X(easy_setopt)            \
    X(easy_strerror)          \
    X(free)                   \
    X(getdate)                \
    X(multi_add_handle)       \
    X(multi_cleanup)          \
    X(multi_info_read)        \
    X(multi_init)             \
    X(multi_perform)          \
    X(multi_poll)             \
    X(multi_remove_handle)    \
    X(slist_append)           \
    X(slist_free_all)         \
    X(url)                    \
    X(url_cleanup)            \
    X(url_get)                \
    X(url_set)                \
    X(url_strerror)

struct tsm_curl {
#define X(name) typeof(curl_##name) *name; /* NOLINT(bugprone-macro-parentheses) */
    TSM_CURL_FUNCTIONS(X)
#undef X
};

/* Loads the library, which then stays until the process ends. TSM_EIO: there is none, or one that
 * is too old. */
int tsm_curl_load(struct tsm_curl *curl, struct tsm_err *err);

/* Makes all requests of this process and of its children trust the authorities in a PEM file. It
 * sets SSL_CERT_FILE and takes AWS_CA_BUNDLE away, so call it before threads start. */
int tsm_curl_trust(const char *ca_file, struct tsm_err *err);

/* What all requests have. The functions are those of libcurl's options, and get ctx. */
struct tsm_curl_request {
    const char *url;
    size_t (*body)(char *p, size_t size, size_t n, void *ctx); /* CURLOPT_WRITEFUNCTION */
    size_t (*header)(char *p, size_t size, size_t n, void *ctx);
    int (*progress)(void *ctx, curl_off_t, curl_off_t, curl_off_t, curl_off_t);
    void *ctx;
    bool insecure; /* https: any certificate */
    bool bucket;   /* https: AWS_CA_BUNDLE comes before SSL_CERT_FILE */
    char *why;     /* CURL_ERROR_SIZE bytes, for the message of an error */
};

/* Forgets the options of the last request, but keeps the connection. Authorities and the web proxy
 * come from the environment. A request to this machine never goes through the web proxy. */
void tsm_curl_begin(const struct tsm_curl *curl, CURL *handle, const struct tsm_curl_request *r);

/* As easy_perform(), but it calls the progress callback ten times a second instead of once.
 * *connections is NULL at first. The caller keeps it with the handle, for multi_cleanup(). */
CURLcode tsm_curl_run(const struct tsm_curl *curl, CURLM **connections, CURL *handle);

/* As easy_perform(), for who opens many connections. libcurl parses the system's whole bundle of
 * authorities for each of them, but takes only the one that is needed from the system's folder. So
 * the folder is tried first. *needs_bundle: false at first; the caller keeps it with the handle. */
CURLcode tsm_curl_perform(const struct tsm_curl *curl, CURL *handle, bool bucket,
                          bool *needs_bundle);

/* After CURLE_SSL_CONNECT_ERROR only the message tells a broken connection from a wrong setup. */
bool tsm_curl_handshake_broke(const char *why);

/* Whether a line of n bytes is the header with this name. *value borrows from the line. */
bool tsm_curl_header(const char *line, size_t n, const char *name, struct tsm_str *value);

#endif
