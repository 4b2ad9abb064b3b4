/* base/base64.c: three bytes are four characters. */
#include "base/base64.h"

#include "base/banned.h"

void tsm_base64_encode(struct tsm_buf *out, struct tsm_str bytes)
{
    static const uint8_t digits[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    for (size_t i = 0; i < bytes.n; i += 3) {
        uint32_t bits = 0;
        for (size_t k = i; k < i + 3; k++)
            bits = bits << 8 | (k < bytes.n ? (uint8_t)bytes.p[k] : 0);
        for (size_t k = 0; k < 4; k++)
            tsm_buf_byte(out, i + k <= bytes.n ? digits[bits >> (18 - 6 * k) & 63] : '=');
    }
}

bool tsm_base64_decode(struct tsm_str s, struct tsm_arena *a, struct tsm_str *out)
{
    uint32_t bits = 0;
    unsigned have = 0;
    char *w = tsm_arena_bytes(a, s.n + 1);
    size_t n = 0;
    while (s.n && s.p[s.n - 1] == '=')
        s.n--;
    for (size_t i = 0; i < s.n; i++) {
        char c = s.p[i];
        int v = c >= 'A' && c <= 'Z'   ? c - 'A'
                : c >= 'a' && c <= 'z' ? c - 'a' + 26
                : c >= '0' && c <= '9' ? c - '0' + 52
                : c == '+' || c == '-' ? 62
                : c == '/' || c == '_' ? 63
                                       : -1;
        if (v < 0)
            return false;
        bits = bits << 6 | (uint32_t)v;
        have += 6;
        if (have >= 8) {
            have -= 8;
            w[n++] = (char)(bits >> have);
        }
    }
    w[n] = '\0';
    *out = tsm_str(w, n);
    return true;
}
