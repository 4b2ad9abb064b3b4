/*
 * influxql/regex_survey.c: splits a pattern into tokens, and adds up what they cost.
 *
 * RE2's time is quadratic in the number of branches that end at one place, as in a?a?a?… or
 * a{0,1000}. The survey assumes that all branches of a group do.
 */
#include "influxql/regex_survey.h"

#include <math.h>
#include <stdlib.h>

#include "base/account.h"
#include "base/banned.h"

enum { NESTING_MAX = 200, REPEAT_MAX = 1000 };
/* Instructions, as RE2 spells out the bytes of UTF-8: for a dot, for \W or [^a], and for \pL. */
enum { DOT_SIZE = 12, CLASS_SIZE = 32, PROPERTY_SIZE = 1400 };
enum { CLASS_STEPS = 128 }; /* However large a class is, a byte meets only so many of them. */
#define DIGITS "0123456789"

struct cost {
    double instructions, branches, work;
    double unmet;   /* of the instructions, those that one byte of a text cannot meet */
    double letters; /* of the longest match, at most */
};

struct walk {
    const char *p, *end;
    struct cost groups[NESTING_MAX + 1]; /* the whole pattern, and the open groups */
    size_t depth;
    struct cost operand; /* what a repetition would repeat */
    bool has_bar, has_non_boundary, in_quote;
};

static void add_operand(struct walk *w, struct cost c)
{
    struct cost *group = &w->groups[w->depth];
    group->instructions += c.instructions;
    group->branches += c.branches;
    group->work += c.work;
    group->unmet += c.unmet;
    group->letters += c.letters;
    w->operand = c;
}

static void close_group(struct walk *w)
{
    struct cost inner = w->groups[w->depth--];
    add_operand(w, inner);
}

/* ---- tokens; one with a fault only has to stay within the pattern ---------------------------- */

static double read_escape(struct walk *w)
{
    char c = w->p[1];
    w->p += w->p + 1 < w->end ? 2 : 1;
    w->has_non_boundary |= c == 'B';
    bool is_property = c == 'p' || c == 'P';
    if ((is_property || c == 'x') && *w->p == '{') {
        w->p += strcspn(w->p, "}");
        w->p += *w->p == '}';
    } else if (is_property && w->p < w->end) {
        w->p++;
    }
    return is_property ? PROPERTY_SIZE : c == 'D' || c == 'S' || c == 'W' ? CLASS_SIZE : 4;
}

static void read_quote(struct walk *w)
{
    const char *text = w->p + 2, *close = memmem(text, (size_t)(w->end - text), "\\E", 2);
    w->in_quote = !close;
    w->p = close ? close + 2 : w->end;
    if (close != text)
        add_operand(w, (struct cost){.instructions = (double)(w->p - text), .letters = INFINITY});
}

static double read_class(struct walk *w)
{
    double instructions = CLASS_SIZE;
    w->p += w->p[1] == '^' ? 2 : 1;
    for (const char *first = w->p; w->p < w->end && (*w->p != ']' || w->p == first);) {
        instructions += 2;
        if (*w->p == '\\') {
            instructions += read_escape(w);
        } else if (strncmp(w->p, "[:", 2) == 0) {
            const char *name_end = w->p + 2 + strspn(w->p + 2, "^abcdefghijklmnopqrstuvwxyz");
            bool is_named = strncmp(name_end, ":]", 2) == 0;
            if (!is_named) /* RE2 searches the rest of the pattern for the end of the name. */
                w->groups[w->depth].work += (double)(w->end - w->p);
            w->p = is_named ? name_end + 2 : w->p + 1;
        } else {
            w->p++;
        }
    }
    w->p += w->p < w->end;
    return instructions;
}

/* Reads {n}, {n,} or {n,m}. False: the brace stands for itself. */
static bool read_repetition(struct walk *w)
{
    const char *least = w->p + 1, *comma = least + strspn(least, DIGITS);
    const char *close = *comma == ',' ? comma + 1 + strspn(comma + 1, DIGITS) : comma;
    if (comma == least || *close != '}')
        return false;
    bool is_range = close > comma + 1;
    unsigned long count = strtoul(is_range ? comma + 1 : least, NULL, 10);
    double copies = count > REPEAT_MAX ? 0 : (double)count; /* RE2 refuses more. */
    struct cost *group = &w->groups[w->depth], one = w->operand;
    group->instructions += copies * (one.instructions + is_range);
    group->unmet += copies * one.unmet;
    group->letters += close == comma + 1 ? INFINITY : copies * one.letters;
    group->branches += is_range ? copies : 1;
    group->work += copies * (one.work + one.branches * one.branches);
    w->p = close + 1;
    return true;
}

/* Returns a fault, or NULL. RE2 has \C and, since 2023, (?<name>. influxd has neither, and all
 * members of a group must read a statement alike. */
static const char *read_token(struct walk *w, struct tsm_str *part)
{
    const char *p = w->p;
    if (strncmp(p, "\\C", 2) == 0) {
        *part = tsm_str(p, 2);
        return "invalid escape sequence";
    }
    if (strncmp(p, "(?<", 3) == 0) {
        *part = tsm_str(p, 3);
        return "invalid or unsupported Perl syntax";
    }
    if (*p == '(') {
        w->p += p[1] == '?' ? 2 + strspn(p + 2, "imsU-") : 1;
        if (p[1] == '?' && *w->p == ')') /* flags, without a group */
            w->p++;
        else if (w->depth == NESTING_MAX)
            return "expression nests too deeply";
        else
            w->groups[++w->depth] = (struct cost){.instructions = 1};
    } else if (*p == ')' && w->depth) {
        w->p++;
        close_group(w);
    } else if (*p == '|' || *p == '?' || *p == '*' || *p == '+') {
        w->p++;
        w->has_bar |= *p == '|';
        w->groups[w->depth].instructions += 2;
        w->groups[w->depth].branches++;
        if (*p == '|' ? !w->depth : *p != '?') /* In ^a|b only a has the anchor. */
            w->groups[w->depth].letters = INFINITY;
    } else if (strncmp(p, "\\Q", 2) == 0) {
        read_quote(w);
    } else if (*p == '\\' || *p == '[') {
        const double size = *p == '[' ? read_class(w) : read_escape(w);
        add_operand(
            w, (struct cost){.instructions = size, .unmet = fdim(size, CLASS_STEPS), .letters = 1});
    } else if (*p != '{' || !read_repetition(w)) {
        w->p++;
        add_operand(w, (struct cost){.instructions = *p == '.'   ? DOT_SIZE
                                                     : *p & 0x80 ? 4
                                                                 : 1,
                                     .letters = 1});
    }
    return NULL;
}

/*
 * Two corrections:
 * - RE2 of 2022 merges the alternatives of a|[aA] into a class that lacks the A. An empty group
 *   before each bar keeps them apart.
 * - RE2 tries a match at each byte, and so finds \B inside a character. Go tries each character.
 */
const char *tsm_regex_survey(struct tsm_str pattern, struct tsm_regex_survey *out,
                             struct tsm_str *part)
{
    struct walk w = {.p = pattern.p, .end = pattern.p + pattern.n};
    struct tsm_buf apart = {0};
    const char *fault = NULL;
    *part = pattern;
    while (w.p < w.end && !fault && tsm_account_step(NULL) == TSM_OK) {
        const char *token = w.p;
        fault = read_token(&w, part);
        if (*token == '|')
            tsm_buf_puts(&apart, "(?:)");
        tsm_buf_add(&apart, token, (size_t)(w.p - token));
    }
    while (w.depth)
        close_group(&w);
    struct cost all = w.groups[0];
    bool anchored = pattern.p[0] == '^' && pattern.p[1] != '?' && pattern.p[1] != '{';
    *out = (struct tsm_regex_survey){.instructions = all.instructions,
                                     .reach = anchored ? 4 * all.letters : INFINITY,
                                     .steps = all.instructions - all.unmet,
                                     .work = all.work + all.branches * all.branches};
    if (w.has_bar || w.has_non_boundary) {
        tsm_buf_puts(&out->corrected, w.has_non_boundary ? "^(?s:.)*?(?:" : "(?:");
        tsm_buf_str(&out->corrected, tsm_buf_view(&apart));
        tsm_buf_puts(&out->corrected, w.in_quote ? "\\E)" : ")");
    }
    tsm_buf_release(&apart);
    return fault;
}
