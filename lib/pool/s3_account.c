/* pool/s3_account.c: keys from the environment or from a profile file. */
#include "pool/s3_account.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/account.h"
#include "base/alloc.h"
#include "base/banned.h"

enum { FILE_MAX = 1 << 20 };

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
static void take_line(struct tsm_str line, struct tsm_s3_account *a)
{
    const char *equals = memchr(line.p, '=', line.n);
    if (!equals)
        return;
    struct tsm_str name = trim(tsm_str(line.p, (size_t)(equals - line.p)));
    struct tsm_str value = value_of(tsm_str(equals + 1, line.n - (size_t)(equals + 1 - line.p)));
    if (!value.n)
        return;
    if (is_named(name, "aws_access_key_id"))
        set(&a->key, value);
    else if (is_named(name, "aws_secret_access_key"))
        set(&a->secret, value);
    else if (is_named(name, "aws_session_token"))
        set(&a->token, value);
    else if (is_named(name, "region"))
        set(&a->region, value);
}

static void read_profile(const char *text, struct tsm_str profile, struct tsm_s3_account *a)
{
    bool wanted = false;
    while (*text) {
        size_t n = strcspn(text, "\r\n");
        struct tsm_str line = trim(tsm_str(text, n));
        text += n + (text[n] != '\0');
        if (line.n == 0 || line.p[0] == '#' || line.p[0] == ';')
            continue;
        const char *end = memchr(line.p, ']', line.n);
        if (line.p[0] == '[')
            wanted = end &&
                     tsm_str_eq(trim(tsm_str(line.p + 1, (size_t)(end - line.p - 1))), profile);
        else if (wanted)
            take_line(line, a);
    }
}

/* Reads the profile that `from` names. */
static int read_file(const struct tsm_s3_account *from, struct tsm_s3_account *to,
                     struct tsm_err *err)
{
    struct tsm_buf text = {0};
    int rc = tsm_fs_read_file(from->fs, from->path, FILE_MAX, &text, err);
    if (rc == TSM_OK)
        read_profile(tsm_buf_cstr(&text), tsm_str_of(from->profile), to);
    bool none = rc == TSM_ENOTFOUND || (rc == TSM_OK && (!to->key || !to->secret));
    if (none && strlen(tsm_buf_cstr(&text)) < text.len)
        rc = tsm_err_set(err, TSM_EUSAGE, "%s: is UTF-16 or no text: save it as UTF-8", from->path);
    else if (none)
        rc = tsm_err_set(err, TSM_EUSAGE,
                         "no keys for the pool: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, "
                         "or write them to profile '%s' in %s",
                         from->profile, from->path);
    tsm_buf_release(&text);
    return rc;
}

static char *path_of_file(void)
{
    struct tsm_buf path = {0};
    const char *file = variable("AWS_SHARED_CREDENTIALS_FILE"), *home = variable("HOME");
    if (file)
        tsm_buf_puts(&path, file);
    else
        tsm_buf_printf(&path, "%s/.aws/credentials", home ? home : "");
    return tsm_buf_detach(&path, NULL);
}

int tsm_s3_account_find(const struct tsm_fs *fs, const char *profile, const char *region,
                        struct tsm_s3_account *a, struct tsm_err *err)
{
    *a = (struct tsm_s3_account){0};
    const char *name = profile ? profile : variable("AWS_PROFILE");
    int rc = TSM_OK;
    if (!profile && variable("AWS_ACCESS_KEY_ID") && variable("AWS_SECRET_ACCESS_KEY")) {
        a->key = copy(variable("AWS_ACCESS_KEY_ID"));
        a->secret = copy(variable("AWS_SECRET_ACCESS_KEY"));
        a->token = copy(variable("AWS_SESSION_TOKEN"));
    } else {
        a->fs = fs;
        a->path = path_of_file();
        a->profile = tsm_strdup(name ? name : "default");
        tsm_changed_begin(&a->changed, fs, (const char *[]){a->path}, 1);
        rc = read_file(a, a, err);
    }
    const char *given = region ? region : variable("AWS_REGION");
    given = given ? given : variable("AWS_DEFAULT_REGION");
    if (given || !a->region)
        set(&a->region, tsm_str_of(given ? given : "us-east-1"));
    if (rc != TSM_OK)
        tsm_s3_account_release(a);
    return rc;
}

/* True: they differ. */
static bool exchange(char **a, char **b)
{
    char *old = *a;
    *a = *b;
    *b = old;
    return !tsm_str_eq(tsm_str_of(*a), tsm_str_of(*b));
}

bool tsm_s3_account_renew(struct tsm_s3_account *a, bool refused)
{
    if (!a->path ||
        (!refused && !tsm_changed_look(&a->changed, a->fs, (const char *[]){a->path}, 1)))
        return false;
    struct tsm_account *memory = tsm_account_enter(NULL); /* the keys outlive a query */
    struct tsm_s3_account now = {0};
    bool others = false;
    if (read_file(a, &now, NULL) == TSM_OK) {
        others |= exchange(&a->key, &now.key);
        others |= exchange(&a->secret, &now.secret);
        others |= exchange(&a->token, &now.token);
    }
    tsm_s3_account_release(&now);
    tsm_account_enter(memory);
    return others;
}

void tsm_s3_account_release(struct tsm_s3_account *a)
{
    tsm_free(a->key);
    tsm_free(a->secret);
    tsm_free(a->token);
    tsm_free(a->region);
    tsm_free(a->path);
    tsm_free(a->profile);
    *a = (struct tsm_s3_account){0};
}
