/*
 * tests/bench/aging.c: any period of a long history, as line protocol on stdout.
 *
 *   aging fleet|home|pairs|ranks SERIES FROM TO STEP
 *
 * Each series reports every STEP seconds, from second FROM to before second TO. Second 0 is Monday,
 * 2010-01-04, where a shard begins.
 *
 *   fleet  pods with ten metrics each, as from Prometheus; 1 % are replaced every ten minutes
 *   home   a measurement for each series, with a float and an integer
 *   pairs  one measurement with the floats v and w
 *   ranks  one measurement whose N values are 0.00 to (N - 1) / 100, out of order
 *
 * Except in ranks, a line depends only on its series and time, so periods fit together.
 */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/banned.h"

enum { START = 1262563200, METRICS = 10, NAMESPACES = 37, ROOMS = 12, ROUND = 600, LIFE = 100 };
enum { LONGEST_LINE = 512, BUFFER = 1 << 16 };

static const uint64_t prime = 2654435761; /* above the number of lines */

struct place {
    uint64_t series, nseries, second, line, nlines;
};

typedef char *shape_fn(char *p, const struct place *at);

static uint64_t noise(uint64_t a, uint64_t b)
{
    uint64_t x = (a << 32) + b + 1;
    for (int i = 0; i < 3; i++) {
        x *= 0x9e3779b97f4a7c15;
        x ^= x >> 29;
    }
    return x;
}

/* printf() would cost more than a server needs to store the line. */
static inline char *put(char *p, const char *before, uint64_t n)
{
    char digits[20];
    int count = 0;
    p = stpcpy(p, before);
    do {
        digits[count++] = (char)('0' + n % 10);
        n /= 10;
    } while (n);
    while (count)
        *p++ = digits[--count];
    return p;
}

static char *put_hundredths(char *p, const char *before, uint64_t n)
{
    return put(put(p, before, n / 100), n % 100 < 10 ? ".0" : ".", n % 100);
}

/* Even metrics are counters, odd ones gauges. aged_queries.py numbers the pods alike. */
static char *fleet(char *p, const struct place *at)
{
    uint64_t metric = at->series % METRICS, slot = at->series / METRICS;
    uint64_t clock = at->second + slot % LIFE * ROUND, life = (uint64_t)LIFE * ROUND;
    uint64_t pod = clock / life * (at->nseries / METRICS) + slot;
    uint64_t level = 100 + noise(pod, metric) % 9000, jitter = noise(at->series, at->second) % 100;
    p = put(p, "container_metric_", metric);
    p = put(p, ",cluster=production-north,id=/kubepods/burstable/pod", noise(pod, METRICS));
    p = put(p, ",image=registry.example/shop/service:1.", slot % NAMESPACES);
    p = put(p, ",instance=worker-", slot / 50);
    p = put(p, ":10250,job=kubelet,namespace=team-", slot % NAMESPACES);
    p = put(p, ",pod=service-", pod);
    return put_hundredths(p, " value=", (metric % 2 ? level : clock % life * level) + jitter);
}

static char *home(char *p, const struct place *at)
{
    uint64_t hour = at->second / 3600 % 24, wave = hour < 12 ? hour : 24 - hour;
    p = put(p, "sensor_", at->series);
    p = put(p, ",entity=e", at->series);
    p = put(p, ",room=r", at->series % ROOMS);
    p = put(p, " battery=", 100 - (at->second / 604800 + at->series) % 100);
    return put_hundredths(p, "i,value=", 1500 + 50 * wave + noise(at->series, at->second) % 9 * 10);
}

static char *pairs(char *p, const struct place *at)
{
    uint64_t x = noise(at->series, at->second);
    p = put(p, "m,h=", at->series);
    return put_hundredths(put_hundredths(p, " v=", x % 100000), ",w=", (x >> 32) % 1000);
}

static char *ranks(char *p, const struct place *at)
{
    return put_hundredths(put(p, "m,h=", at->series), " v=", at->line * prime % at->nlines);
}

[[noreturn]] static void usage(void)
{
    fputs("usage: aging fleet|home|pairs|ranks SERIES FROM TO STEP\n", stderr);
    exit(2);
}

static uint64_t number(const char *text, uint64_t least)
{
    char *end;
    uint64_t n = strtoull(text, &end, 10);
    if (end == text || *end || n < least || n > INT32_MAX)
        usage();
    return n;
}

static shape_fn *shape_named(const char *name)
{
    static const struct {
        const char *name;
        shape_fn *put;
    } shapes[] = {{"fleet", fleet}, {"home", home}, {"pairs", pairs}, {"ranks", ranks}};
    for (size_t i = 0; i < sizeof shapes / sizeof *shapes; i++)
        if (strcmp(name, shapes[i].name) == 0)
            return shapes[i].put;
    usage();
}

int main(int argc, char **argv)
{
    if (argc != 6)
        usage();
    shape_fn *shape = shape_named(argv[1]);
    struct place at = {.nseries = number(argv[2], 1), .second = number(argv[3], 0)};
    uint64_t to = number(argv[4], at.second + 1), step = number(argv[5], 1);
    at.nlines = (to - at.second + step - 1) / step * at.nseries;
    if (at.nlines >= prime)
        usage();
    char buffer[BUFFER + LONGEST_LINE], *p = buffer;
    for (; at.second < to && !ferror(stdout); at.second += step) {
        char stamp[32];
        stpcpy(put(stamp, " ", START + at.second), "000000000\n");
        for (at.series = 0; at.series < at.nseries; at.series++) {
            p = stpcpy(shape(p, &at), stamp);
            if (++at.line == at.nlines || p - buffer >= BUFFER) {
                (void)fwrite(buffer, 1, (size_t)(p - buffer), stdout); /* ferror() tells */
                p = buffer;
            }
        }
    }
    if (ferror(stdout) || fclose(stdout)) {
        perror("aging: write");
        return 1;
    }
    return 0;
}
