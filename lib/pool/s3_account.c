/* pool/s3_account.c: keys from the environment or from a profile file. */
#include "pool/s3_account.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/account.h"
#include "base/alloc.h"
#include "base/banned.h"

enum { FILE_MAX = 1 << 20 };
static const char *const file_variables[] = {"AWS_SHARED_CREDENTIALS_FILE", "AWS_CONFIG_FILE"};

/* A variable that is empty counts as missing. */
static const char *variable(const char *name)
{
    const char *value = getenv(name);
    return value && *value ? value : NULL;
}

static char *copy(const char *text)
{
    return text ? tsm_strdup(text) : NULL;
}

/* Bytes of the blank at one end of s; 0: there is none. A byte order mark counts as one, and so
 * does the no-break space that comes with text from a web page. */
static size_t blank_at(struct tsm_str s, bool end)
{
    static const char *const blanks[] = {" ", "\t", "\xc2\xa0", "\xef\xbb\xbf"};
    for (size_t i = 0; i < sizeof blanks / sizeof *blanks; i++) {
        size_t n = strlen(blanks[i]);
        if (s.n >= n && memcmp(end ? s.p + s.n - n : s.p, blanks[i], n) == 0)
            return n;
    }
    return 0;
}

static struct tsm_str trim(struct tsm_str s)
{
    for (size_t n; (n = blank_at(s, false)) != 0;)
        s = tsm_str(s.p + n, s.n - n);
    for (size_t n; (n = blank_at(s, true)) != 0;)
        s.n -= n;
    return s;
}

/* Without quotes, and without a comment behind a blank. */
static struct tsm_str value_of(struct tsm_str s)
{
    s = trim(s);
    if (s.n > 1 && (s.p[0] == '"' || s.p[0] == '\'')) {
        const char *end = memrchr(s.p + 1, s.p[0], s.n - 1);
        struct tsm_str rest = end ? trim(tsm_str(end + 1, (size_t)(s.p + s.n - end - 1))) : s;
        if (end && (!rest.n || rest.p[0] == '#' || rest.p[0] == ';'))
            return tsm_str(s.p + 1, (size_t)(end - s.p - 1));
    }
    for (size_t i = 1; i < s.n; i++)
        if ((s.p[i] == '#' || s.p[i] == ';') && blank_at(tsm_str(s.p, i), true))
            return trim(tsm_str(s.p, i));
    return s;
}

static bool is_named(struct tsm_str name, const char *wanted)
{
    return name.n == strlen(wanted) && strncasecmp(name.p, wanted, name.n) == 0;
}

static void set(char **to, struct tsm_str value)
{
    tsm_free(*to);
    *to = tsm_strndup(value.p, value.n);
}

/* A line "name = value" of the profile. */
static void take_line(struct tsm_str line, bool for_s3, struct tsm_s3_account *a)
{
    const char *equals = memchr(line.p, '=', line.n);
    if (!equals)
        return;
    struct tsm_str name = trim(tsm_str(line.p, (size_t)(equals - line.p)));
    struct tsm_str rest = trim(tsm_str(equals + 1, line.n - (size_t)(equals + 1 - line.p)));
    struct tsm_str value = value_of(rest);
    if (!value.n)
        return;
    if (is_named(name, "aws_access_key_id"))
        set(&a->keys.key, value);
    else if (is_named(name, "aws_secret_access_key"))
        set(&a->keys.secret, value);
    else if (is_named(name, "aws_session_token"))
        set(&a->keys.token, value);
    else if (is_named(name, "region"))
        set(&a->region, value);
    else if (for_s3 && is_named(name, "endpoint_url"))
        set(&a->endpoint, value);
    else if (is_named(name, "credential_process"))
        set(&a->command, rest);
    a->has_role |= is_named(name, "role_arn");
}

/* The config file has [profile NAME], or [default]. */
static bool is_section(struct tsm_str s, struct tsm_str profile, bool config)
{
    size_t n = strlen("profile");
    if (config && tsm_str_starts(s, TSM_STR("profile")) &&
        blank_at(tsm_str(s.p + n, s.n - n), false))
        return tsm_str_eq(value_of(tsm_str(s.p + n, s.n - n)), profile);
    return tsm_str_eq(s, profile) && (!config || tsm_str_eq(s, TSM_STR("default")));
}

static void read_profile(const char *text, struct tsm_str profile, bool config,
                         struct tsm_s3_account *a)
{
    bool wanted = false;
    size_t foreign = SIZE_MAX; /* lines that are indented further are those of another service */
    while (*text) {
        size_t n = strcspn(text, "\r\n"), indent = strspn(text, " \t");
        struct tsm_str line = trim(tsm_str(text, n));
        text += n + (text[n] != '\0');
        if (line.n == 0 || line.p[0] == '#' || line.p[0] == ';')
            continue;
        if (indent <= foreign)
            foreign = line.p[line.n - 1] == '=' && !tsm_str_starts(line, TSM_STR("s3")) ? indent
                                                                                        : SIZE_MAX;
        const char *end = memchr(line.p, ']', line.n);
        if (line.p[0] == '[')
            wanted = end && is_section(trim(tsm_str(line.p + 1, (size_t)(end - line.p - 1))),
                                       profile, config);
        else if (wanted)
            take_line(line, indent <= foreign, a);
    }
}

static char *in_home(const char *name)
{
    const char *home = variable("HOME");
    return tsm_asprintf("%s/%s", home ? home : "", name);
}

/* The home of the service's user is its data directory, which may be a copy of somebody else's. */
static bool home_has_data(const struct tsm_fs *fs)
{
    char *meta = in_home("meta/meta.db"), *raft = in_home("raft");
    bool found = tsm_fs_exists(fs, meta) || tsm_fs_exists(fs, raft);
    tsm_free(meta);
    tsm_free(raft);
    return found;
}

static bool has_keys(const struct tsm_s3_account *a)
{
    return a->keys.key && a->keys.secret;
}

/* True: they differ. */
static bool exchange(char **a, char **b)
{
    char *old = *a;
    *a = *b;
    *b = old;
    return !tsm_str_eq(tsm_str_of(*a), tsm_str_of(*b));
}

static bool exchange_keys(struct tsm_s3_keys *x, struct tsm_s3_keys *y)
{
    return exchange(&x->key, &y->key) + exchange(&x->secret, &y->secret) +
               exchange(&x->token, &y->token) >
           0;
}

/* Adds what one file has of the profile that `from` names. The file that is read first wins. */
static int read_file(const struct tsm_s3_account *from, bool config, struct tsm_s3_account *to,
                     struct tsm_err *err)
{
    const char *path = from->paths[config], *name = file_variables[config];
    struct tsm_buf text = {0};
    struct tsm_s3_account file = {0};
    int rc = tsm_fs_read_file(from->fs, path, FILE_MAX, &text, err);
    if (rc == TSM_OK)
        read_profile(tsm_buf_cstr(&text), tsm_str_of(from->profile), config, &file);
    /* Keys in the credentials file override all other settings. */
    bool applies = config || !has_keys(&file), runs = applies && file.command && !to->command;
    if (rc == TSM_OK && applies && strlen(tsm_buf_cstr(&text)) < text.len)
        rc = tsm_err_set(err, TSM_EUSAGE, "%s: is UTF-16 or no text: save it as UTF-8", path);
    else if (applies && file.has_role)
        rc = tsm_err_set(err, TSM_EUSAGE,
                         "%s: role_arn is not supported: let a credential_process assume the role",
                         path);
    else if (runs && !variable(name) && home_has_data(from->fs))
        rc = tsm_err_set(err, TSM_EUSAGE,
                         "%s: credential_process is not run from a data directory: name a file of "
                         "your own by %s",
                         path, name);
    else if (runs)
        exchange(&to->command, &file.command);
    if (!to->region)
        exchange(&to->region, &file.region);
    if (!to->endpoint)
        exchange(&to->endpoint, &file.endpoint);
    exchange_keys(&to->keys, &file.keys);
    tsm_s3_account_release(&file);
    tsm_buf_release(&text);
    return rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

static int read_files(const struct tsm_s3_account *from, struct tsm_s3_account *to,
                      struct tsm_err *err)
{
    int rc = read_file(from, false, to, err);
    if (rc == TSM_OK && !has_keys(to))
        rc = read_file(from, true, to, err);
    if (rc == TSM_OK && !has_keys(to) && !to->command)
        rc = tsm_err_set(err, TSM_EUSAGE,
                         "no keys for the pool: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, "
                         "or set AWS_SHARED_CREDENTIALS_FILE to a file as for --pool-keys of "
                         "tsm-raftd; profile '%s' has neither keys nor a credential_process in %s "
                         "or %s",
                         from->profile, from->paths[0], from->paths[1]);
    return rc;
}

/* The config file may have the endpoint for keys of the other file. Those work whatever else is in
 * it. A data directory must not say where keys from elsewhere are used. */
static void find_endpoint(struct tsm_s3_account *a)
{
    struct tsm_s3_account config = {0};
    if (!a->endpoint &&
        (variable(file_variables[1]) || !variable(file_variables[0]) || !home_has_data(a->fs))) {
        (void)read_file(a, true, &config, NULL);
        exchange(&a->endpoint, &config.endpoint);
    }
    if (a->endpoint && variable("AWS_ENDPOINT_URL_S3"))
        set(&a->endpoint, tsm_str_of(variable("AWS_ENDPOINT_URL_S3")));
    tsm_s3_account_release(&config);
}

static char *path_of_file(bool config)
{
    const char *file = variable(file_variables[config]);
    return file ? copy(file) : in_home(config ? ".aws/config" : ".aws/credentials");
}

int tsm_s3_account_find(const struct tsm_fs *fs, const char *profile, const char *region,
                        struct tsm_s3_account *a, struct tsm_err *err)
{
    *a = (struct tsm_s3_account){0};
    const char *name = profile ? profile : variable("AWS_PROFILE");
    int rc = TSM_OK;
    if (!profile && variable("AWS_ACCESS_KEY_ID") && variable("AWS_SECRET_ACCESS_KEY")) {
        a->keys.key = copy(variable("AWS_ACCESS_KEY_ID"));
        a->keys.secret = copy(variable("AWS_SECRET_ACCESS_KEY"));
        a->keys.token = copy(variable("AWS_SESSION_TOKEN"));
    } else {
        a->fs = fs;
        a->paths[0] = path_of_file(false);
        a->paths[1] = path_of_file(true);
        a->profile = tsm_strdup(name ? name : "default");
        tsm_changed_begin(&a->changed, fs, (const char **)a->paths, 2);
        rc = read_files(a, a, err);
        find_endpoint(a);
    }
    const char *given = region ? region : variable("AWS_REGION");
    given = given ? given : variable("AWS_DEFAULT_REGION");
    if (given || !a->region)
        set(&a->region, tsm_str_of(given ? given : "us-east-1"));
    if (rc != TSM_OK)
        tsm_s3_account_release(a);
    return rc;
}

int tsm_s3_account_renew(struct tsm_s3_account *a, struct tsm_s3_key_cache *cache,
                         const atomic_bool *stop, bool *others, struct tsm_err *err)
{
    if (!a->profile)
        return TSM_OK;
    struct tsm_account *memory = tsm_account_enter(NULL); /* the keys outlive a query */
    struct tsm_s3_account now = {0};
    bool found = (others || tsm_changed_look(&a->changed, a->fs, (const char **)a->paths, 2)) &&
                 read_files(a, &now, NULL) == TSM_OK;
    int rc = TSM_OK;
    if (found)
        exchange(&a->command, &now.command);
    if (a->command) {
        tsm_s3_account_release(&now);
        rc = tsm_s3_process_keys(cache, a->command, others ? a->keys.key : NULL, stop, &now.keys,
                                 err);
        found = rc == TSM_OK;
    }
    if (found && exchange_keys(&a->keys, &now.keys) && others)
        *others = true;
    tsm_s3_account_release(&now);
    tsm_account_enter(memory);
    return rc;
}

void tsm_s3_account_release(struct tsm_s3_account *a)
{
    tsm_free(a->keys.key);
    tsm_free(a->keys.secret);
    tsm_free(a->keys.token);
    tsm_free(a->region);
    tsm_free(a->endpoint);
    tsm_free(a->paths[0]);
    tsm_free(a->paths[1]);
    tsm_free(a->command);
    tsm_free(a->profile);
    *a = (struct tsm_s3_account){0};
}
