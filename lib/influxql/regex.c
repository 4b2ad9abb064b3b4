/*
 * influxql/regex.c: chooses how a regular expression is matched. regex_syntax.c rewrites it first.
 *
 * 1. A pattern that is a list of words: a hash table (regex_words.c).
 * 2. Any other pattern: PCRE2. Its compiled code has at most 64 KB, so a larger pattern becomes
 *    several (regex_split.c), and one of them has to match.
 * 3. PCRE2 backtracks, and some patterns make it try more ways than it can ever finish. Then it is
 *    stopped, and regex_states.c gives the answer: usually slower, but its time is bounded. It also
 *    takes what PCRE2 cannot compile.
 */
#define PCRE2_CODE_UNIT_WIDTH 8
#include "influxql/regex.h"

#include <pcre2.h>
#include <stdatomic.h>

#include "base/account.h"
#include "base/alloc.h"
#include "base/buf.h"
#include "base/time.h"
#include "base/utf8.h"
#include "influxql/regex_split.h"
#include "influxql/regex_states.h"
#include "influxql/regex_syntax.h"
#include "influxql/regex_words.h"

#include "base/banned.h"

/*
 * PCRE2 counts steps anew for each place in the text from which it tries to match, and it does not
 * count the steps within a repetition of single characters. So the limit is lower for long texts,
 * and a callout at the start of the pattern also checks the time.
 */
enum { MOST_STEPS = 100000, LEAST_STEPS = 200, ALL_STEPS = 50000000, HEAP_LIMIT_KIB = 1024 };
#define PATIENCE (2 * TSM_MSEC)

/* What a thread needs for matching with PCRE2. */
struct matcher {
    pcre2_match_data *data;
    pcre2_match_context *context;
    unsigned starts;
    int64_t until; /* 0: the time was not checked yet */
};

struct tsm_regex {
    pcre2_general_context *memory;
    struct tsm_regex_words *words; /* NULL: not a list of words */
    pcre2_code **codes;            /* one of them has to match; none: too large for PCRE2 */
    size_t ncodes, capcodes;
    /* An unused matcher. A thread takes it, or makes its own while another thread has it. */
    _Atomic(struct matcher *) spare;
    _Atomic(struct tsm_regex_states *) states; /* made when they are first needed */
    char *pattern;                             /* as it was given, for messages */
    struct tsm_buf rewritten;
};

/* ---- the memory of PCRE2 is charged to the query --------------------------------------------- */

static void *take(PCRE2_SIZE size, void *ctx)
{
    (void)ctx;
    return tsm_alloc_fitting(size);
}

static void give_back(void *p, void *ctx)
{
    (void)ctx;
    tsm_free(p);
}

/* In bytes. PCRE2 keeps the machine code of a pattern in pages of its own. */
static long long machine_code(const pcre2_code *code)
{
    size_t size = 0;
    return pcre2_pattern_info(code, PCRE2_INFO_JITSIZE, &size) == 0 ? (long long)size : 0;
}

/* ---- compiling ------------------------------------------------------------------------------- */

/* NULL: *cause is PCRE2's error. */
static pcre2_code *compile_code(struct tsm_regex *re, struct tsm_str pattern, int *cause)
{
    PCRE2_SIZE offset;
    pcre2_compile_context *cc = pcre2_compile_context_create(re->memory);
    if (cc)
        pcre2_set_newline(cc, PCRE2_NEWLINE_LF);
    struct tsm_buf b = {0};
    tsm_buf_puts(&b, "(?C1)(?:");
    tsm_buf_str(&b, pattern);
    tsm_buf_byte(&b, ')');
    pcre2_code *out = pcre2_compile(b.data, b.len,
                                    PCRE2_UTF | PCRE2_DOLLAR_ENDONLY | PCRE2_ALT_CIRCUMFLEX |
                                        PCRE2_NO_AUTO_CAPTURE | PCRE2_NEVER_BACKSLASH_C,
                                    cause, &offset, cc);
    pcre2_compile_context_free(cc);
    tsm_buf_release(&b);
    if (out) {
        (void)pcre2_jit_compile(out, PCRE2_JIT_COMPLETE); /* without JIT it is only slower */
        tsm_account_add(machine_code(out));
    }
    return out;
}

/* Adds the codes of a pattern. TSM_EPARSE: PCRE2 cannot compile it, not even in parts. */
static int add_codes(struct tsm_regex *re, struct tsm_str pattern, struct tsm_err *err)
{
    int cause, rc = tsm_account_check(err); /* one piece takes milliseconds */
    if (rc != TSM_OK)
        return rc;
    pcre2_code *code = compile_code(re, pattern, &cause);
    if (code) {
        TSM_GROW(re->codes, re->ncodes + 1, re->capcodes);
        re->codes[re->ncodes++] = code;
        return TSM_OK;
    }
    if (cause == PCRE2_ERROR_HEAP_FAILED)
        return tsm_account_fits(SIZE_MAX, err);
    struct tsm_buf first = {0}, second = {0};
    rc = tsm_regex_split(pattern, &first, &second) ? TSM_OK : TSM_EPARSE;
    if (rc == TSM_OK)
        rc = add_codes(re, tsm_buf_view(&first), err);
    if (rc == TSM_OK)
        rc = add_codes(re, tsm_buf_view(&second), err);
    tsm_buf_release(&first);
    tsm_buf_release(&second);
    return rc;
}

static void free_codes(struct tsm_regex *re)
{
    for (size_t i = 0; i < re->ncodes; i++) {
        tsm_account_add(-machine_code(re->codes[i]));
        pcre2_code_free(re->codes[i]);
    }
    re->ncodes = 0;
}

/* NULL: there would be too many, or too little memory. */
static struct tsm_regex_states *get_states(struct tsm_regex *re)
{
    struct tsm_regex_states *states = atomic_load(&re->states);
    if (states)
        return states;
    struct tsm_regex_states *made = tsm_regex_states_new(tsm_buf_view(&re->rewritten), re->memory);
    if (atomic_compare_exchange_strong(&re->states, &states, made))
        return made;
    tsm_regex_states_free(made); /* another thread was faster */
    return states;
}

static int compile_rewritten(struct tsm_regex *re, struct tsm_err *err)
{
    struct tsm_str pattern = tsm_buf_view(&re->rewritten);
    re->words = tsm_regex_words_new(pattern);
    if (re->words)
        return TSM_OK;
    int rc = add_codes(re, pattern, err);
    if (rc != TSM_EPARSE)
        return rc;
    free_codes(re);
    if (get_states(re))
        return TSM_OK;
    rc = tsm_account_check(err);
    if (rc != TSM_OK)
        return rc;
    return tsm_err_set(err, TSM_EPARSE, "error parsing regexp: expression too large: `%.700s`",
                       re->pattern);
}

int tsm_regex_compile(struct tsm_str pattern, struct tsm_regex **out, struct tsm_err *err)
{
    struct tsm_regex *re = tsm_calloc(1, sizeof *re);
    re->memory = pcre2_general_context_create(take, give_back, NULL);
    re->pattern = tsm_strndup(pattern.p, pattern.n);
    int rc = re->memory ? tsm_regex_rewrite(pattern, &re->rewritten, err)
                        : tsm_account_fits(SIZE_MAX, err);
    if (rc == TSM_OK)
        rc = compile_rewritten(re, err);
    if (rc == TSM_OK)
        *out = re;
    else
        tsm_regex_free(re);
    return rc;
}

/* PCRE2 calls this each time when it starts to match from another place in the text. */
static int on_start(pcre2_callout_block *block, void *arg)
{
    struct matcher *m = arg;
    (void)block;
    if (++m->starts % 16)
        return 0;
    int64_t now = tsm_monotonic();
    if (!m->until)
        m->until = now + PATIENCE;
    return now < m->until ? 0 : PCRE2_ERROR_MATCHLIMIT;
}

static void matcher_free(struct matcher *m)
{
    if (!m)
        return;
    pcre2_match_data_free(m->data);
    pcre2_match_context_free(m->context);
    tsm_free(m);
}

static struct matcher *matcher_take(struct tsm_regex *re)
{
    struct matcher *m = atomic_exchange(&re->spare, NULL);
    if (m)
        return m;
    m = tsm_calloc(1, sizeof *m);
    m->data = pcre2_match_data_create(1, re->memory);
    m->context = pcre2_match_context_create(re->memory);
    if (!m->data || !m->context) {
        matcher_free(m);
        return NULL;
    }
    pcre2_set_heap_limit(m->context, HEAP_LIMIT_KIB);
    pcre2_set_callout(m->context, on_start, m);
    return m;
}

static int match_states(struct tsm_regex *re, struct tsm_str s, struct tsm_err *err)
{
    struct tsm_regex_states *states = get_states(re);
    int rc = states ? tsm_regex_states_match(states, s) : TSM_ELIMIT;
    if (rc >= 0)
        return rc;
    return tsm_err_set(err, rc, "regular expression /%.600s/ takes too long on a text of %zu bytes",
                       re->pattern, s.n);
}

static int match_utf8(struct tsm_regex *re, struct tsm_str s, struct tsm_err *err)
{
    if (re->words)
        return tsm_regex_words_match(re->words, s.n ? s : tsm_str("", 0));
    if (!re->ncodes)
        return match_states(re, s, err);
    struct matcher *m = matcher_take(re);
    if (!m)
        return tsm_err_set(err, TSM_ELIMIT, "regular expression /%.600s/: out of memory",
                           re->pattern);
    size_t steps = ALL_STEPS / (s.n + 1);
    steps = steps > MOST_STEPS ? MOST_STEPS : steps < LEAST_STEPS ? LEAST_STEPS : steps;
    pcre2_set_match_limit(m->context, (uint32_t)steps);
    m->starts = 0;
    m->until = 0;
    PCRE2_SPTR text = (PCRE2_SPTR)(s.n ? s.p : "");
    int rc = PCRE2_ERROR_NOMATCH;
    for (size_t i = 0; i < re->ncodes && rc == PCRE2_ERROR_NOMATCH; i++)
        rc = pcre2_match(re->codes[i], text, s.n, 0, PCRE2_NO_UTF_CHECK, m->data, m->context);
    matcher_free(atomic_exchange(&re->spare, m));
    return rc >= 0 ? 1 : rc == PCRE2_ERROR_NOMATCH ? 0 : match_states(re, s, err);
}

const struct tsm_str *tsm_regex_whole_words(const struct tsm_regex *re, size_t *n)
{
    *n = 0;
    return re->words ? tsm_regex_words_whole(re->words, n) : NULL;
}

/* PCRE2 has an option for text that is not UTF-8, but gives wrong answers with it (10.42, JIT).
 * So each invalid byte is replaced by U+FFFD first, which is also how Go reads it. */
int tsm_regex_match(const struct tsm_regex *cre, struct tsm_str s, struct tsm_err *err)
{
    struct tsm_regex *re = (struct tsm_regex *)cre; /* spare and states change */
    if (tsm_utf8_valid(s))
        return match_utf8(re, s, err);
    struct tsm_buf clean = {0};
    tsm_utf8_clean(&clean, s);
    int rc = match_utf8(re, tsm_buf_view(&clean), err);
    tsm_buf_release(&clean);
    return rc;
}

void tsm_regex_free(struct tsm_regex *re)
{
    if (!re)
        return;
    matcher_free(atomic_load(&re->spare));
    tsm_regex_states_free(atomic_load(&re->states));
    free_codes(re);
    tsm_free(re->codes);
    pcre2_general_context_free(re->memory);
    tsm_regex_words_free(re->words);
    tsm_buf_release(&re->rewritten);
    tsm_free(re->pattern);
    tsm_free(re);
}
