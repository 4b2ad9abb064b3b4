/* pool/s3_account.c: keys and settings from the environment or from the files of profiles. */
#include "pool/s3_account.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/account.h"
#include "base/alloc.h"
#include "base/banned.h"

enum { FILE_MAX = 1 << 20 };
static const char *const file_variables[] = {"AWS_SHARED_CREDENTIALS_FILE", "AWS_CONFIG_FILE"};

const char *tsm_s3_variable(const char *name)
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

/* A line "name = value". */
struct entry {
    struct tsm_str block; /* NAME, if the line is indented below a line "NAME ="; else empty */
    struct tsm_str name, value;
    struct tsm_str rest; /* the value with its quotes and comment */
};

typedef void take_fn(const struct entry *e, struct tsm_s3_account *a);

static void take_keys(const struct entry *e, struct tsm_s3_account *a)
{
    if (is_named(e->name, "aws_access_key_id"))
        set(&a->keys.key, e->value);
    else if (is_named(e->name, "aws_secret_access_key"))
        set(&a->keys.secret, e->value);
    else if (is_named(e->name, "aws_session_token"))
        set(&a->keys.token, e->value);
    else if (is_named(e->name, "credential_process"))
        set(&a->command, e->rest);
    a->has_role |= is_named(e->name, "role_arn");
}

static void take_s3_endpoint(const struct entry *e, struct tsm_s3_account *a)
{
    if (is_named(e->block, "s3") && is_named(e->name, "endpoint_url"))
        set(&a->settings.s3_endpoint, e->value);
}

static void take_setting(const struct entry *e, struct tsm_s3_account *a)
{
    struct tsm_s3_settings *s = &a->settings;
    if (is_named(e->block, "s3") && is_named(e->name, "addressing_style"))
        set(&s->addressing_style, e->value);
    else if (e->block.n)
        take_s3_endpoint(e, a);
    else if (is_named(e->name, "region"))
        set(&s->region, e->value);
    else if (is_named(e->name, "endpoint_url"))
        set(&s->endpoint, e->value);
    else if (is_named(e->name, "services"))
        set(&s->services, e->value);
    else if (is_named(e->name, "ignore_configured_endpoint_urls"))
        set(&s->ignore_endpoints, e->value);
}

/* Whether the text between the brackets is "KIND NAME". The credentials file has no kinds, and the
 * config file needs none for the profile "default". */
static bool is_section(struct tsm_str s, const char *kind, struct tsm_str name)
{
    if (!kind)
        return tsm_str_eq(s, name);
    size_t n = strlen(kind);
    if (tsm_str_starts(s, tsm_str_of(kind)) && blank_at(tsm_str(s.p + n, s.n - n), false))
        return tsm_str_eq(value_of(tsm_str(s.p + n, s.n - n)), name);
    return strcmp(kind, "profile") == 0 && tsm_str_eq(s, name) && tsm_str_eq(s, TSM_STR("default"));
}

/* Calls take() for each entry of the section that has a value. False: there is no such section. */
static bool read_section(const char *text, const char *kind, const char *name, take_fn *take,
                         struct tsm_s3_account *a)
{
    bool wanted = false, found = false;
    struct entry e = {0};
    size_t block_indent = 0;
    while (*text) {
        size_t n = strcspn(text, "\r\n"), indent = strspn(text, " \t");
        struct tsm_str line = trim(tsm_str(text, n));
        text += n + (text[n] != '\0');
        if (line.n == 0 || line.p[0] == '#' || line.p[0] == ';')
            continue;
        if (indent <= block_indent || line.p[0] == '[')
            e.block = TSM_STR("");
        const char *end = memchr(line.p, ']', line.n), *equals = memchr(line.p, '=', line.n);
        if (line.p[0] == '[') {
            wanted = end && is_section(trim(tsm_str(line.p + 1, (size_t)(end - line.p - 1))), kind,
                                       tsm_str_of(name));
            found = found || wanted;
        } else if (wanted && equals) {
            e.name = trim(tsm_str(line.p, (size_t)(equals - line.p)));
            e.rest = trim(tsm_str(equals + 1, line.n - (size_t)(equals + 1 - line.p)));
            e.value = value_of(e.rest);
            if (e.value.n) {
                take(&e, a);
            } else if (!e.block.n) {
                e.block = e.name;
                block_indent = indent;
            }
        }
    }
    return found;
}

static char *in_home(const char *name)
{
    const char *home = tsm_s3_variable("HOME");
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

/* Takes the keys or the command that one file has for the profile that `from` names. */
static int read_file(const struct tsm_s3_account *from, bool config, struct tsm_s3_account *to,
                     struct tsm_err *err)
{
    const char *path = from->paths[config], *name = file_variables[config];
    struct tsm_buf text = {0};
    struct tsm_s3_account file = {0};
    int rc = tsm_fs_read_file(from->fs, path, FILE_MAX, &text, err);
    if (rc == TSM_OK)
        read_section(tsm_buf_cstr(&text), config ? "profile" : NULL, from->profile, take_keys,
                     &file);
    /* Keys in the credentials file override all other settings. */
    bool applies = config || !has_keys(&file), runs = applies && file.command && !to->command;
    if (rc == TSM_OK && applies && strlen(tsm_buf_cstr(&text)) < text.len)
        rc = tsm_err_set(err, TSM_EUSAGE, "%s: is UTF-16 or no text: save it as UTF-8", path);
    else if (applies && file.has_role)
        rc = tsm_err_set(err, TSM_EUSAGE,
                         "%s: role_arn is not supported: let a credential_process assume the role",
                         path);
    else if (runs && !tsm_s3_variable(name) && home_has_data(from->fs))
        rc = tsm_err_set(err, TSM_EUSAGE,
                         "%s: credential_process is not run from a data directory: name a file of "
                         "your own by %s",
                         path, name);
    else if (runs)
        exchange(&to->command, &file.command);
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

static char *path_of_file(bool config)
{
    const char *file = tsm_s3_variable(file_variables[config]);
    return file ? copy(file) : in_home(config ? ".aws/config" : ".aws/credentials");
}

/* A file that cannot be read has no settings, as keys from elsewhere must work without it. A home
 * that is a data directory must not say where such keys are used. */
static void read_settings(const struct tsm_fs *fs, const char *profile, struct tsm_s3_account *a)
{
    bool keys_of_home = a->profile && !tsm_s3_variable(file_variables[0]);
    struct tsm_s3_settings *s = &a->settings;
    struct tsm_buf texts[2] = {{0}};
    for (int config = 1; config >= 0; config--) { /* the later file wins */
        char *path = path_of_file(config);
        if ((tsm_s3_variable(file_variables[config]) || keys_of_home || !home_has_data(fs)) &&
            tsm_fs_read_file(fs, path, FILE_MAX, &texts[config], NULL) == TSM_OK)
            read_section(tsm_buf_cstr(&texts[config]), config ? "profile" : NULL, profile,
                         take_setting, a);
        if (s->s3_endpoint) /* The profile's own "s3 =" only ranks above its endpoint_url. */
            set(&s->endpoint, tsm_str_of(s->s3_endpoint));
        tsm_free(s->s3_endpoint);
        s->s3_endpoint = NULL;
        tsm_free(path);
    }
    s->has_services = s->services && read_section(tsm_buf_cstr(&texts[1]), "services", s->services,
                                                  take_s3_endpoint, a);
    tsm_buf_release(&texts[0]);
    tsm_buf_release(&texts[1]);
}

int tsm_s3_account_find(const struct tsm_fs *fs, const char *profile, const char *region,
                        struct tsm_s3_account *a, struct tsm_err *err)
{
    *a = (struct tsm_s3_account){0};
    const char *name = profile ? profile : tsm_s3_variable("AWS_PROFILE");
    name = name ? name : "default";
    int rc = TSM_OK;
    if (!profile && tsm_s3_variable("AWS_ACCESS_KEY_ID") &&
        tsm_s3_variable("AWS_SECRET_ACCESS_KEY")) {
        a->keys.key = copy(tsm_s3_variable("AWS_ACCESS_KEY_ID"));
        a->keys.secret = copy(tsm_s3_variable("AWS_SECRET_ACCESS_KEY"));
        a->keys.token = copy(tsm_s3_variable("AWS_SESSION_TOKEN"));
    } else {
        a->fs = fs;
        a->paths[0] = path_of_file(false);
        a->paths[1] = path_of_file(true);
        a->profile = tsm_strdup(name);
        tsm_changed_begin(&a->changed, fs, (const char **)a->paths, 2);
        rc = read_files(a, a, err);
    }
    read_settings(fs, name, a);
    const char *given = region ? region : tsm_s3_variable("AWS_REGION");
    given = given ? given : tsm_s3_variable("AWS_DEFAULT_REGION");
    if (given || !a->settings.region)
        set(&a->settings.region, tsm_str_of(given ? given : "us-east-1"));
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
    tsm_free(a->settings.region);
    tsm_free(a->settings.endpoint);
    tsm_free(a->settings.s3_endpoint);
    tsm_free(a->settings.services);
    tsm_free(a->settings.addressing_style);
    tsm_free(a->settings.ignore_endpoints);
    tsm_free(a->paths[0]);
    tsm_free(a->paths[1]);
    tsm_free(a->command);
    tsm_free(a->profile);
    *a = (struct tsm_s3_account){0};
}
