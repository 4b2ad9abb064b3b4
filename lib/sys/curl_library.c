/* sys/curl_library.c: finding libcurl and its functions. */
#include "sys/curl_library.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "sys/bundled.h"
#include "sys/dlopen_note.h"
#include "sys/functions.h"
#include "base/banned.h"

#define SONAME "libcurl.so.4"
TSM_DLOPEN_NOTE("server", "talking to a server or a daemon", SONAME);

/* An older library refuses these two questions, and is then taken to have no built-in bundle. */
#if !CURL_AT_LEAST_VERSION(7, 84, 0)
#define CURLINFO_CAINFO (CURLINFO_STRING + 61)
#define CURLINFO_CAPATH (CURLINFO_STRING + 62)
#endif

int tsm_curl_load(struct tsm_curl *curl, struct tsm_err *err)
{
#define X(name) "curl_" #name,
    static const char *const names[] = {TSM_CURL_FUNCTIONS(X)};
#undef X
    return tsm_functions_load(SONAME, names, sizeof names / sizeof *names, curl,
                              "a server cannot be asked without libcurl", err);
}

int tsm_curl_trust(const char *ca_file, struct tsm_err *err)
{
    if (setenv("SSL_CERT_FILE", ca_file, 1) != 0 || unsetenv("AWS_CA_BUNDLE") != 0)
        return tsm_err_sys(err, errno, "set SSL_CERT_FILE");
    return TSM_OK;
}

/* NULL: the system's. */
static const char *authorities(bool bucket)
{
    const char *file = bucket ? getenv("AWS_CA_BUNDLE") : NULL;
    if (!file || !*file)
        file = getenv("SSL_CERT_FILE");
    return file && *file ? file : NULL;
}

/* The bundle of certificate authorities that libcurl was built for, if this system has it. */
static const char *built_in_bundle(const struct tsm_curl *curl, CURL *handle)
{
    char *bundle = NULL;
    curl->easy_getinfo(handle, CURLINFO_CAINFO, &bundle);
    return bundle && access(bundle, F_OK) == 0 ? bundle : NULL;
}

/* The tarball runs Debian's libcurl on systems that keep their bundle elsewhere, or have none. */
static const char *find_bundle(struct tsm_buf *path)
{
    static const char *const names[] = {
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora, RHEL */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
        "/etc/ssl/cert.pem", "ca-certificates.crt",          /* bundled */
    };
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (tsm_bundled_resolve(names[i], path) && access(tsm_buf_cstr(path), F_OK) == 0)
            return tsm_buf_cstr(path);
    return NULL;
}

static void set_authorities(const struct tsm_curl *curl, CURL *handle,
                            const struct tsm_curl_request *r)
{
    struct tsm_buf found = {0};
    const char *file = authorities(r->bucket);
#if CURL_AT_LEAST_VERSION(7, 87, 0)
    if (file)
        curl->easy_setopt(handle, CURLOPT_CA_CACHE_TIMEOUT, 0L); /* the file may be renewed */
#endif
    if (!file && strncasecmp(r->url, "https:", 6) == 0 && !built_in_bundle(curl, handle)) {
        file = find_bundle(&found);
        curl->easy_setopt(handle, CURLOPT_CAINFO, NULL); /* the system's folder may be enough */
    }
    if (file) {
        curl->easy_setopt(handle, CURLOPT_CAINFO, file);
        curl->easy_setopt(handle, CURLOPT_PROXY_CAINFO, file);
    }
    tsm_buf_release(&found);
}

/* host: as in a URL; it is changed. A connection to 0.0.0.0 or [::] goes to loopback, too. */
static bool is_loopback(char *host)
{
    struct in_addr v4;
    struct in6_addr v6;
    size_t n = strlen(host);
    if (n && (host[n - 1] == ']' || host[n - 1] == '.'))
        host[n - 1] = '\0';
    if (host[0] == '[' && inet_pton(AF_INET6, host + 1, &v6) == 1)
        return IN6_IS_ADDR_LOOPBACK(&v6) || IN6_IS_ADDR_UNSPECIFIED(&v6) ||
               (IN6_IS_ADDR_V4MAPPED(&v6) && v6.s6_addr[12] == IN_LOOPBACKNET);
    if (inet_pton(AF_INET, host, &v4) == 1)
        return ntohl(v4.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET || v4.s_addr == INADDR_ANY;
    const char *dot = strrchr(host, '.');
    return strcasecmp(dot ? dot + 1 : host, "localhost") == 0;
}

/* Requests over a Unix socket have the host "localhost". */
static bool is_local(const struct tsm_curl *curl, const char *url)
{
    CURLU *u = curl->url();
    char *host = NULL;
    bool local = curl->url_set(u, CURLUPART_URL, url, 0) == CURLUE_OK &&
                 curl->url_get(u, CURLUPART_HOST, &host, 0) == CURLUE_OK && is_loopback(host);
    curl->free(host);
    curl->url_cleanup(u);
    return local;
}

void tsm_curl_begin(const struct tsm_curl *curl, CURL *handle, const struct tsm_curl_request *r)
{
    curl->easy_reset(handle);
    r->why[0] = '\0';
    curl->easy_setopt(handle, CURLOPT_URL, r->url);
    curl->easy_setopt(handle, CURLOPT_ERRORBUFFER, r->why);
    curl->easy_setopt(handle, CURLOPT_NOSIGNAL, 1L);
    curl->easy_setopt(handle, CURLOPT_TCP_NODELAY, 1L);
    curl->easy_setopt(handle, CURLOPT_DNS_CACHE_TIMEOUT, 0L); /* servers may swap addresses */
    curl->easy_setopt(handle, CURLOPT_BUFFERSIZE, 256l << 10);
    curl->easy_setopt(handle, CURLOPT_WRITEFUNCTION, r->body);
    curl->easy_setopt(handle, CURLOPT_WRITEDATA, r->ctx);
    curl->easy_setopt(handle, CURLOPT_HEADERFUNCTION, r->header);
    curl->easy_setopt(handle, CURLOPT_HEADERDATA, r->ctx);
    curl->easy_setopt(handle, CURLOPT_XFERINFOFUNCTION, r->progress);
    curl->easy_setopt(handle, CURLOPT_XFERINFODATA, r->ctx);
    curl->easy_setopt(handle, CURLOPT_NOPROGRESS, 0L);
    curl->easy_setopt(handle, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    curl->easy_setopt(handle, CURLOPT_PROXY_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    set_authorities(curl, handle, r);
    if (is_local(curl, r->url))
        curl->easy_setopt(handle, CURLOPT_PROXY, "");
    if (r->insecure) {
        curl->easy_setopt(handle, CURLOPT_SSL_VERIFYPEER, 0L);
        curl->easy_setopt(handle, CURLOPT_SSL_VERIFYHOST, 0L);
    }
}

CURLcode tsm_curl_run(const struct tsm_curl *curl, CURLM **connections, CURL *handle)
{
    enum { POLL_MS = 100 };
    CURLM *multi = *connections = *connections ? *connections : curl->multi_init();
    int running = 1, left;
    if (!multi || curl->multi_add_handle(multi, handle) != CURLM_OK)
        return CURLE_FAILED_INIT;
    while (curl->multi_perform(multi, &running) == CURLM_OK && running)
        if (curl->multi_poll(multi, NULL, 0, POLL_MS, NULL) != CURLM_OK)
            break;
    const CURLMsg *end = curl->multi_info_read(multi, &left);
    CURLcode done = end ? end->data.result : CURLE_RECV_ERROR;
    curl->multi_remove_handle(multi, handle);
    return done;
}

CURLcode tsm_curl_perform(const struct tsm_curl *curl, CURL *handle, bool bucket,
                          bool *needs_bundle)
{
    char *folder = NULL;
    curl->easy_getinfo(handle, CURLINFO_CAPATH, &folder);
    const char *bundle = built_in_bundle(curl, handle);
    if (*needs_bundle || authorities(bucket) || !folder || !bundle)
        return curl->easy_perform(handle);
    curl->easy_setopt(handle, CURLOPT_CAINFO, NULL);
    CURLcode done = curl->easy_perform(handle);
    *needs_bundle = done == CURLE_PEER_FAILED_VERIFICATION || done == CURLE_SSL_CACERT_BADFILE;
    curl->easy_setopt(handle, CURLOPT_CAINFO, bundle);
    return *needs_bundle ? curl->easy_perform(handle) : done;
}

bool tsm_curl_handshake_broke(const char *why)
{
    return strstr(why, "reset by peer") || strstr(why, "SSL_ERROR_SYSCALL") ||
           strstr(why, "unexpected eof") || strstr(why, "Broken pipe");
}

bool tsm_curl_header(const char *p, size_t n, const char *name, struct tsm_str *value)
{
    size_t len = strlen(name);
    if (n <= len || p[len] != ':' || strncasecmp(p, name, len) != 0)
        return false;
    p += len + 1;
    n -= len + 1;
    while (n && (*p == ' ' || *p == '\t'))
        p++, n--;
    while (n && (p[n - 1] == '\r' || p[n - 1] == '\n' || p[n - 1] == ' '))
        n--;
    *value = tsm_str(p, n);
    return true;
}
