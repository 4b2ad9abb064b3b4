/* pool/s3_address.c: the URL of a bucket, from the options, the environment and the profile. */
#include "pool/s3_address.h"

#include <string.h>
#include <strings.h>

#include "base/buf.h"
#include "base/banned.h"

static int find_endpoint(const struct tsm_pool_options *opt, const struct tsm_s3_settings *s,
                         struct tsm_s3_address *a, struct tsm_err *err)
{
    const char *ignore = tsm_s3_variable("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS");
    ignore = ignore ? ignore : s->ignore_endpoints;
    if (opt->endpoint || (ignore && strcasecmp(ignore, "true") == 0)) {
        a->endpoint = opt->endpoint && *opt->endpoint ? opt->endpoint : NULL;
        return TSM_OK;
    }
    const char *for_s3 = tsm_s3_variable("AWS_ENDPOINT_URL_S3");
    a->endpoint = tsm_s3_variable("AWS_ENDPOINT_URL");
    if (!opt->typed || (a->endpoint && !for_s3))
        return TSM_OK;
    if (!for_s3 && s->services && !s->has_services)
        return tsm_err_set(err, TSM_EUSAGE,
                           "the profile has 'services = %s', but the AWS config file lacks the "
                           "section [services %s]",
                           s->services, s->services);
    a->endpoint = for_s3 ? for_s3 : s->s3_endpoint ? s->s3_endpoint : s->endpoint;
    a->by_settings = a->endpoint != NULL;
    return TSM_OK;
}

/* Whether the name fits a certificate for *.HOST, and so can stand in front of the host. */
static bool is_label(struct tsm_str name)
{
    enum { SHORTEST = 3, LONGEST = 63 };
    for (size_t i = 0; i < name.n; i++)
        if (!strchr("abcdefghijklmnopqrstuvwxyz0123456789-", name.p[i]))
            return false;
    return name.n >= SHORTEST && name.n <= LONGEST && name.p[0] != '-' && name.p[name.n - 1] != '-';
}

static bool is_ip_address(const char *host)
{
    return strchr(":/[", host[strspn(host, "0123456789.")]) != NULL;
}

/* For a typed URL that names no style. host: NULL for Amazon's own endpoint. */
static int choose_style(const char *style, const char *host, struct tsm_str bucket, bool *in_path,
                        struct tsm_err *err)
{
    if (!style || strcmp(style, "auto") == 0) /* Transfer Acceleration takes no paths. */
        *in_path = host && !tsm_str_starts(tsm_str_of(host), TSM_STR("s3-accelerate."));
    else if (strcmp(style, "path") == 0)
        *in_path = true;
    else if (strcmp(style, "virtual") != 0)
        return tsm_err_set(err, TSM_EUSAGE,
                           "the profile's addressing_style '%s' is not auto, path or virtual",
                           style);
    *in_path = *in_path || !is_label(bucket);
    return TSM_OK;
}

int tsm_s3_address_find(const struct tsm_pool_options *opt, const struct tsm_s3_settings *settings,
                        struct tsm_str bucket, struct tsm_s3_address *out, struct tsm_err *err)
{
    *out = (struct tsm_s3_address){0};
    int rc = find_endpoint(opt, settings, out, err);
    if (rc != TSM_OK)
        return rc;
    struct tsm_buf store = {0};
    if (out->endpoint)
        tsm_buf_printf(&store, "%s%s", strstr(out->endpoint, "://") ? "" : "https://",
                       out->endpoint);
    else
        tsm_buf_printf(&store, "https://s3.%s.amazonaws.com%s", settings->region,
                       strncmp(settings->region, "cn-", 3) == 0 ? ".cn" : "");
    size_t scheme = (size_t)(strstr(tsm_buf_cstr(&store), "://") - (char *)store.data) + 3;
    while (store.len > scheme && store.data[store.len - 1] == '/')
        store.len--;
    const char *all = tsm_buf_cstr(&store), *host = all + scheme;
    out->path_style = opt->path_style || is_ip_address(host);
    if (opt->typed && !opt->host_style && !out->path_style)
        rc = choose_style(settings->addressing_style, out->endpoint ? host : NULL, bucket,
                          &out->path_style, err);
    if (rc == TSM_OK && out->path_style)
        out->url = tsm_asprintf("%s/%.*s", all, (int)bucket.n, bucket.p);
    else if (rc == TSM_OK)
        out->url = tsm_asprintf("%.*s%.*s.%s", (int)scheme, all, (int)bucket.n, bucket.p, host);
    tsm_buf_release(&store);
    return rc;
}
