/* codec/repeats.c: compares short strings as two numbers, without a call or a loop. */
#include "codec/repeats.h"

#include "base/banned.h"

enum { SHORT = 16, SLOT_BITS = 8, CHUNK = 64, PATIENCE = 32 };

struct sample { /* bytes of a string: all of them, unless it is longer than SHORT */
    uint64_t head, tail;
};

static inline uint64_t four_bytes(const char *p)
{
    uint32_t x;
    memcpy(&x, p, sizeof x);
    return x;
}

static inline struct sample sample_of(struct tsm_str s)
{
    const uint8_t *p = (const uint8_t *)s.p;
    if (s.n < 4)
        return (struct sample){s.n ? p[0] | p[s.n / 2] << 8 | p[s.n - 1] << 16 : 0, 0};
    size_t step = s.n / 8 * 4, last = s.n - 4;
    step -= s.n == SHORT ? 4 : 0;
    return (struct sample){four_bytes(s.p) << 32 | four_bytes(s.p + step),
                           four_bytes(s.p + last) << 32 | four_bytes(s.p + last - step)};
}

/* Whether two strings of the same length are equal, given their samples. */
static inline bool are_equal(struct tsm_str x, struct sample a, struct tsm_str y, struct sample b)
{
    bool alike = ((a.head ^ b.head) | (a.tail ^ b.tail)) == 0;
    return x.n <= SHORT ? alike : alike && (x.p == y.p || memcmp(x.p, y.p, x.n) == 0);
}

void tsm_find_repeats(const struct tsm_str *s, const uint8_t *nulls, size_t n, uint32_t *first)
{
    struct sample samples[1 << SLOT_BITS];
    uint32_t slots[1 << SLOT_BITS] = {0}; /* index + 1 of the last new string with this hash */
    size_t i = 0;
    for (size_t fresh = 0; i < n && fresh < PATIENCE + i / 4 * 3;) {
        struct tsm_str x = s[i];
        if (nulls && nulls[i]) {
            first[i] = (uint32_t)i;
            i++;
            continue;
        }
        struct sample a = sample_of(x);
        uint64_t mixed = (a.head + x.n) * UINT64_C(0x9e3779b97f4a7c15) ^ a.tail;
        size_t at = mixed * UINT64_C(0xbf58476d1ce4e5b9) >> (64 - SLOT_BITS);
        uint32_t known = slots[at] - 1;
        if (!slots[at] || s[known].n != x.n || !are_equal(x, a, s[known], samples[at])) {
            known = (uint32_t)i;
            slots[at] = known + 1;
            samples[at] = a;
            fresh++;
        }
        do /* the decoders give the strings of a run the same bytes */
            first[i++] = known;
        while (i < n && s[i].p == x.p && s[i].n == x.n && !(nulls && nulls[i]));
    }
    for (; i < n; i++) /* nearly all strings differ, as log lines do */
        first[i] = (uint32_t)i;
}

void tsm_find_word(const struct tsm_str *s, size_t n, struct tsm_str word, uint8_t *out)
{
    struct sample wanted = sample_of(word);
    memset(out, 0, n);
    for (size_t some; n; s += some, out += some, n -= some) {
        uint64_t listed = 0; /* by their length: a branch on it could not be predicted */
        some = n < CHUNK ? n : CHUNK;
#pragma GCC unroll 8
        for (size_t i = some; i-- > 0;)
            listed = 2 * listed + (s[i].n == word.n);
        for (; listed; listed &= listed - 1) {
            unsigned i = (unsigned)__builtin_ctzll(listed);
            struct tsm_str x = tsm_str(s[i].p, word.n);
            out[i] = are_equal(x, sample_of(x), word, wanted);
        }
    }
}
