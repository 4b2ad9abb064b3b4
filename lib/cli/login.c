/* cli/login.c: finds the name and the password. */
#include "cli/login.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/url.h"
#include "sys/curl_library.h"
#include "base/banned.h"

enum { PASSWORD_MOST = 4096 };

/* The file may be a pipe, or a link as Kubernetes makes them. */
static int read_password(struct tsm_arena *a, const char *path, const char **password,
                         struct tsm_err *err)
{
    const struct tsm_str mark = TSM_STR("\xEF\xBB\xBF");
    char text[PASSWORD_MOST + 1];
    FILE *f = fopen(path, "re");
    if (!f)
        return tsm_err_sys(err, errno, "open %s", path);
    size_t n = fread(text, 1, PASSWORD_MOST, f);
    int failure = ferror(f) ? errno : 0;
    (void)fclose(f);
    if (failure)
        return tsm_err_sys(err, failure, "read %s", path);
    text[n] = 0;
    const char *p = text + (tsm_str_starts(tsm_str(text, n), mark) ? mark.n : 0);
    size_t length = strcspn(p, "\r\n");
    if (!length || n == PASSWORD_MOST || p + length + strspn(p + length, " \t\r\n") != text + n)
        return tsm_err_set(err, TSM_EUSAGE, "%s: a password file is one line of UTF-8", path);
    *password = tsm_arena_str(a, tsm_str(p, length)).p;
    return TSM_OK;
}

static const char *part_of(const struct tsm_curl *curl, CURLU *url, CURLUPart part,
                           struct tsm_arena *a)
{
    char *text = NULL;
    if (curl->url_get(url, part, &text, CURLU_URLDECODE) != CURLUE_OK)
        return NULL;
    const char *copy = tsm_arena_str(a, tsm_str_of(text)).p;
    curl->free(text);
    return copy;
}

/* A URL that is none is reported by who connects. */
static int search_urls(struct tsm_arena *a, const char *urls, struct tsm_client_options *o,
                       struct tsm_err *err)
{
    struct tsm_curl curl;
    int rc = tsm_curl_load(&curl, err);
    for (const char *at = urls; *at && rc == TSM_OK && !o->password; at += *at == ',') {
        struct tsm_str text = tsm_arena_str(a, tsm_str(at, strcspn(at, ",")));
        CURLU *url = curl.url();
        if (curl.url_set(url, CURLUPART_URL, text.p, CURLU_DEFAULT_SCHEME) == CURLUE_OK)
            o->password = part_of(&curl, url, CURLUPART_PASSWORD, a);
        if (o->password)
            o->user = part_of(&curl, url, CURLUPART_USER, a);
        curl.url_cleanup(url);
        at += text.n;
    }
    return rc;
}

int tsm_login_find(struct tsm_common *common, const char *password_file, const char *urls,
                   struct tsm_client_options *o, struct tsm_err *err)
{
    o->user = tsm_given(common->user);
    o->password = NULL;
    if (tsm_given(password_file))
        return o->user ? read_password(&common->texts, password_file, &o->password, err)
                       : tsm_err_set(err, TSM_EUSAGE, "the option --password-file needs --user");
    int rc = urls ? search_urls(&common->texts, urls, o, err) : TSM_OK;
    if (o->user && !o->password)
        o->password = getenv("TSM_PASSWORD");
    return rc;
}

const char *tsm_login_hide(struct tsm_common *common, const char *urls)
{
    struct tsm_buf text = {0};
    tsm_url_redact(&text, tsm_str_of(urls));
    char *shown = tsm_arena_printf(&common->texts, "%s", tsm_buf_cstr(&text));
    tsm_buf_release(&text);
    for (char *p; (p = strstr(shown, TSM_REDACTED "@"));)
        memmove(p, p + sizeof TSM_REDACTED, strlen(p + sizeof TSM_REDACTED) + 1);
    return shown;
}
