/*
 * tests/bench/house.c: the sensors of a house over years, as line protocol on stdout.
 *
 *   house DAYS
 *
 * The measurements temperature, power and meter have ten sensors each, with the tags room and
 * sensor and the float field value. From 2020-01-01 on, each sensor reports every 120 s plus 0 to
 * 2 s, in microseconds. Five years are 39 million values. Every run prints the same lines.
 */
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/banned.h"

enum { TEMPERATURE, POWER, METER, KINDS };
enum { SENSORS = 10, ROOMS = 5, DAY = 86400, STEP = 120, MOST_DAYS = 36500 };

static const int64_t start_time = 1577836800;

static void print_reading(int kind, int sensor, int64_t second, double *level)
{
    static const char *const names[] = {"temperature", "power", "meter"};
    double wave = sin(2 * M_PI * (double)(second % DAY) / DAY + sensor);
    long hundredths;
    if (kind == TEMPERATURE) {
        *level = fmin(8, fmax(-8, *level + (drand48() - 0.5) / 10));
        hundredths = 10 * lround(10 * (20 + 3 * wave + *level));
    } else if (kind == POWER) {
        hundredths = wave > 0 ? 10 * lround(4000 * drand48()) : 0;
    } else {
        *level += drand48() / 20;
        hundredths = lround(100 * *level);
    }
    printf("%s,room=r%d,sensor=s%d value=%ld.%02ld %" PRId64 "000\n", names[kind], sensor % ROOMS,
           sensor, hundredths / 100, hundredths % 100, second * 1000000 + lrand48() % 2000000);
}

int main(int argc, char **argv)
{
    char *end = NULL;
    int64_t days = argc == 2 ? strtol(argv[1], &end, 10) : 0;
    if (days < 1 || days > MOST_DAYS || *end) {
        fputs("usage: house DAYS\n", stderr);
        return 2;
    }
    double levels[KINDS][SENSORS] = {{0}};
    srand48(1);
    for (int64_t second = start_time; second < start_time + days * DAY; second += STEP)
        for (int kind = 0; kind < KINDS; kind++)
            for (int sensor = 0; sensor < SENSORS; sensor++)
                print_reading(kind, sensor, second, &levels[kind][sensor]);
    if (ferror(stdout) || fclose(stdout)) {
        perror("house: write");
        return 1;
    }
    return 0;
}
