/*
 * tests/bench/tsbs.c: data in the shapes of the Time Series Benchmark Suite, on stdout.
 *
 *   tsbs cpu|cpu-csv|devops|iot DEVICES STEPS [SEED]
 *
 * From 2016-01-01 on, every device reports STEPS times, 10 s apart, in the order of time.
 *
 *   cpu      one line a report: ten tags, not sorted, and ten integer fields
 *   cpu-csv  the same points as CSV with a header, time last
 *   devops   nine lines a report, with 101 fields in all
 *   iot      two lines a report of a truck; some are lost, late, or lack a field or a tag
 *
 * The same arguments give the same bytes. More steps of cpu and devops only add lines at the end.
 */
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/banned.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

enum {
    START = 1451606400,
    STEP = 10,
    MOST_DEVICES = 10000000,
    MOST_STEPS = 10000000,
    MOST_FIELDS = 31,
    NORMALS = 1 << 12, /* precomputed steps of the walks */
    NAME_ROOM = 32,
    TAGS_ROOM = 224,
    LINE_ROOM = 2048,
    FLUSH_AT = 1 << 18,
};

struct text {
    char *s;
    size_t n, cap;
};

struct generator {
    uint64_t devices, steps, random;
    bool csv;
    double normal[NORMALS];
    char time[NAME_ROOM]; /* the end of every line of this step */
    size_t time_len;
    struct text out;
};

/* ---- numbers and text ---- */

static uint64_t draw(struct generator *g) /* SplitMix64 */
{
    uint64_t x = g->random += 0x9e3779b97f4a7c15u;
    x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9u;
    x = (x ^ (x >> 27)) * 0x94d049bb133111ebu;
    return x ^ (x >> 31);
}

static unsigned below(struct generator *g, size_t n)
{
    return (unsigned)(draw(g) % n);
}

static double between(struct generator *g, double low, double high) /* both excluded */
{
    return low + (high - low) * ((double)(draw(g) >> 12) + 0.5) / 0x1p52;
}

static double clamp(double v, double low, double high)
{
    return v < low ? low : v > high ? high : v;
}

/* In pairs of both signs, so that a long walk does not drift. */
static void make_normals(struct generator *g)
{
    for (size_t i = 0; i < NORMALS; i += 2) {
        double radius = sqrt(-2 * log(between(g, 0, 1)));
        g->normal[i] = radius * cos(between(g, 0, 2 * M_PI));
        g->normal[i + 1] = -g->normal[i];
    }
}

static void *present(void *p)
{
    if (!p) {
        fputs("tsbs: out of memory\n", stderr);
        exit(1);
    }
    return p;
}

/* The end of the text, with room for n bytes. */
static char *room(struct text *t, size_t n)
{
    if (t->n + n >= t->cap) {
        t->cap = 2 * (t->n + n) + 1;
        t->s = present(realloc(t->s, t->cap));
    }
    return t->s + t->n;
}

static void move_text(struct text *to, struct text *from)
{
    if (from->n)
        memcpy(room(to, from->n), from->s, from->n);
    to->n += from->n;
    from->n = 0;
}

static char *put(char *p, const char *s)
{
    return mempcpy(p, s, strlen(s));
}

static char *put_whole(char *p, uint64_t v)
{
    size_t n = v < 10 ? 1 : 2;
    for (uint64_t rest = v / 100; rest; rest /= 10)
        n++;
    for (size_t i = n; i--; v /= 10)
        p[i] = (char)('0' + v % 10);
    return p + n;
}

/* For v >= 0. Zeros at the end are left out. */
static char *put_decimal(char *p, double v, unsigned scale)
{
    uint64_t scaled = (uint64_t)(v * scale + 0.5), rest = scaled % scale;
    p = put_whole(p, scaled / scale);
    if (rest)
        *p++ = '.';
    for (; rest; rest %= scale) {
        scale /= 10;
        *p++ = (char)('0' + rest / scale);
    }
    return p;
}

static void set_time(struct generator *g, uint64_t step)
{
    g->time_len = (size_t)snprintf(g->time, sizeof g->time, "%c%" PRIu64 "000000000\n",
                                   g->csv ? ',' : ' ', START + step * STEP);
}

static void flush(struct generator *g)
{
    if ((g->out.n && fwrite(g->out.s, 1, g->out.n, stdout) != g->out.n) || fflush(stdout)) {
        perror("tsbs: write");
        exit(1);
    }
    g->out.n = 0;
}

/* ---- cpu and devops ---- */

/* A field starts anywhere in 0..start, moves by a normal step around rise, and stays in 0..most. */
struct field {
    const char *name;
    double start, rise, most;
    bool real;
};

// clang-format off
#define PERCENT(name)           {name, 100, 0, 100, false}
#define COUNTER(name, rise)     {name, 0, rise, 1e18, false}
#define WALK(name, rise, most)  {name, 0, rise, most, false}
#define BYTES(name)             {name, 8e9, 50, 16e9, false}
#define SHARE(name)             {name, 100, 0, 100, true}

static const struct measurement {
    const char *name;
    const char *drawn_tag, *fixed_tag; /* the first gets a number below choices */
    unsigned choices;
    struct field fields[MOST_FIELDS];
} measurements[] = {
    {"cpu", NULL, "", 1, {
        PERCENT("usage_user"), PERCENT("usage_system"), PERCENT("usage_idle"),
        PERCENT("usage_nice"), PERCENT("usage_iowait"), PERCENT("usage_irq"),
        PERCENT("usage_softirq"), PERCENT("usage_steal"), PERCENT("usage_guest"),
        PERCENT("usage_guest_nice")}},
    {"diskio", ",serial=", "", 1000000000, {
        COUNTER("reads", 50), COUNTER("writes", 50), COUNTER("read_bytes", 100),
        COUNTER("write_bytes", 100), COUNTER("read_time", 5), COUNTER("write_time", 5),
        COUNTER("io_time", 5)}},
    {"disk", ",path=/dev/sda", ",fstype=ext4", 10, {
        BYTES("total"), BYTES("free"), BYTES("used"), PERCENT("used_percent"),
        COUNTER("inodes_total", 5), COUNTER("inodes_free", 5), COUNTER("inodes_used", 5)}},
    {"kernel", NULL, "", 1, {
        WALK("boot_time", 5, 240), COUNTER("interrupts", 5), COUNTER("context_switches", 5),
        COUNTER("processes_forked", 5), COUNTER("disk_pages_in", 5),
        COUNTER("disk_pages_out", 5)}},
    {"mem", NULL, "", 1, {
        BYTES("total"), BYTES("available"), BYTES("used"), BYTES("free"), BYTES("cached"),
        BYTES("buffered"), SHARE("used_percent"), SHARE("available_percent"),
        SHARE("buffered_percent")}},
    {"net", ",interface=eth", "", 4, {
        COUNTER("bytes_sent", 50), COUNTER("bytes_recv", 50), COUNTER("packets_sent", 50),
        COUNTER("packets_recv", 50), COUNTER("err_in", 5), COUNTER("err_out", 5),
        COUNTER("drop_in", 5), COUNTER("drop_out", 5)}},
    {"nginx", ",server=nginx_", ",port=8080", 100000, {
        COUNTER("accepts", 5), WALK("active", 5, 100), COUNTER("handled", 5),
        WALK("reading", 5, 100), COUNTER("requests", 5), WALK("waiting", 5, 100),
        WALK("writing", 5, 100)}},
    {"postgresl", NULL, "", 1, {
        WALK("numbackends", 5, 1000), COUNTER("xact_commit", 5), COUNTER("xact_rollback", 5),
        COUNTER("blks_read", 5), COUNTER("blks_hit", 5), COUNTER("tup_returned", 5),
        COUNTER("tup_fetched", 5), COUNTER("tup_inserted", 5), COUNTER("tup_updated", 5),
        COUNTER("tup_deleted", 5), WALK("conflicts", 5, 1000), WALK("temp_files", 5, 1000),
        COUNTER("temp_bytes", 100), WALK("deadlocks", 5, 1000), WALK("blk_read_time", 5, 1000),
        WALK("blk_write_time", 5, 1000)}},
    {"redis", ",server=redis_", ",port=6379", 100000, {
        COUNTER("uptime_in_seconds", 5), COUNTER("total_connections_received", 5),
        COUNTER("expired_keys", 50), COUNTER("evicted_keys", 50), COUNTER("keyspace_hits", 50),
        COUNTER("keyspace_misses", 50), PERCENT("instantaneous_ops_per_sec"),
        PERCENT("instantaneous_input_kbps"), PERCENT("instantaneous_output_kbps"),
        WALK("connected_clients", 50, 10000), BYTES("used_memory"), BYTES("used_memory_rss"),
        BYTES("used_memory_peak"), BYTES("used_memory_lua"),
        WALK("rdb_changes_since_last_save", 50, 10000), WALK("sync_full", 5, 1000),
        WALK("sync_partial_ok", 5, 1000), WALK("sync_partial_err", 5, 1000),
        WALK("pubsub_channels", 5, 1000), WALK("pubsub_patterns", 5, 1000),
        WALK("latest_fork_usec", 5, 1000), WALK("connected_slaves", 5, 1000),
        COUNTER("master_repl_offset", 5), WALK("repl_backlog_active", 5, 1000),
        WALK("repl_backlog_size", 5, 1000), WALK("repl_backlog_histlen", 5, 1000),
        PERCENT("mem_fragmentation_ratio"), COUNTER("used_cpu_sys", 5),
        COUNTER("used_cpu_user", 5), COUNTER("used_cpu_sys_children", 5),
        COUNTER("used_cpu_user_children", 5)}},
};
// clang-format on

/* The series of one measurement, one for each host. */
struct table {
    const struct measurement *m;
    size_t nfields;
    char label[MOST_FIELDS][NAME_ROOM]; /* what stands before each value */
    size_t label_len[MOST_FIELDS];
    struct text keys;
    size_t *key_end;
    double *values;
};

static void draw_host(struct generator *g, uint64_t host, char tags[TAGS_ROOM])
{
    static const char *const regions[] = {"eu-west-1",      "eu-central-1",   "us-east-1",
                                          "us-west-1",      "us-west-2",      "sa-east-1",
                                          "ap-northeast-1", "ap-southeast-1", "ap-southeast-2"};
    static const char *const systems[] = {"Debian12.10", "Debian13.1", "Ubuntu24.04LTS"};
    static const char *const teams[] = {"web", "db", "ops", "net"};
    static const char *const stages[] = {"production", "staging", "test"};
    unsigned region = below(g, COUNT(regions)), centre = below(g, 2 + region % 3);
    unsigned rack = below(g, 100), system = below(g, COUNT(systems)), arch = below(g, 2);
    unsigned team = below(g, COUNT(teams)), service = below(g, 20), version = below(g, 2);
    unsigned stage = below(g, COUNT(stages));
    snprintf(tags, TAGS_ROOM,
             g->csv ? "host_%" PRIu64 ",%s,%s%c,%u,%s,%s,%s,%u,%u,%s"
                    : ",hostname=host_%" PRIu64 ",region=%s,datacenter=%s%c,rack=%u,os=%s,arch=%s"
                      ",team=%s,service=%u,service_version=%u,service_environment=%s",
             host, regions[region], regions[region], (int)('a' + centre), rack, systems[system],
             arch ? "x64" : "arm", teams[team], service, version, stages[stage]);
}

static void open_table(struct generator *g, struct table *t, const struct measurement *m)
{
    t->m = m;
    for (size_t f = 0; f < MOST_FIELDS && m->fields[f].name; f++, t->nfields++) {
        t->label_len[f] = (size_t)snprintf(
            t->label[f], NAME_ROOM, g->csv ? "," : "%c%s=", f ? ',' : ' ', m->fields[f].name);
    }
    t->keys = (struct text){.s = present(malloc(LINE_ROOM)), .cap = LINE_ROOM};
    t->key_end = present(calloc(g->devices + 1, sizeof *t->key_end));
    t->values = present(calloc(g->devices * t->nfields + 1, sizeof *t->values));
}

static void add_series(struct generator *g, struct table *t, uint64_t host, const char *tags)
{
    const struct measurement *m = t->m;
    char *p = put(put(room(&t->keys, LINE_ROOM), g->csv ? "" : m->name), tags);
    if (m->drawn_tag)
        p = put_whole(put(p, m->drawn_tag), below(g, m->choices));
    t->key_end[host + 1] = t->keys.n = (size_t)(put(p, m->fixed_tag) - t->keys.s);
    for (size_t f = 0; f < t->nfields; f++)
        t->values[host * t->nfields + f] = between(g, 0, m->fields[f].start);
}

static void report_host(struct generator *g, struct table *t, uint64_t host)
{
    double *values = t->values + host * t->nfields;
    char *p = mempcpy(room(&g->out, LINE_ROOM), t->keys.s + t->key_end[host],
                      t->key_end[host + 1] - t->key_end[host]);
    for (size_t f = 0; f < t->nfields; f++) {
        const struct field *field = &t->m->fields[f];
        double v = values[f];
        values[f] = clamp(v + field->rise + g->normal[below(g, NORMALS)], 0, field->most);
        memcpy(p, t->label[f], NAME_ROOM);
        p += t->label_len[f];
        p = field->real ? put_decimal(p, v, 1000000000) : put_whole(p, (uint64_t)(int64_t)v);
        if (!field->real && !g->csv)
            *p++ = 'i';
    }
    memcpy(p, g->time, NAME_ROOM);
    g->out.n = (size_t)(p - g->out.s) + g->time_len;
    if (g->out.n >= FLUSH_AT)
        flush(g);
}

static void run_hosts(struct generator *g, size_t ntables)
{
    struct table tables[COUNT(measurements)] = {{0}};
    for (size_t i = 0; i < ntables; i++)
        open_table(g, &tables[i], &measurements[i]);
    for (uint64_t host = 0; host < g->devices; host++) {
        char tags[TAGS_ROOM];
        draw_host(g, host, tags);
        for (size_t i = 0; i < ntables; i++)
            add_series(g, &tables[i], host, tags);
    }
    if (g->csv) {
        fputs("hostname,region,datacenter,rack,os,arch,team,service,service_version,"
              "service_environment",
              stdout);
        for (size_t f = 0; f < tables[0].nfields; f++)
            printf(",%s", measurements[0].fields[f].name);
        puts(",time");
    }
    for (uint64_t step = 0; step < g->steps; step++) {
        set_time(g, step);
        for (size_t i = 0; i < ntables; i++)
            for (uint64_t host = 0; host < g->devices; host++)
                report_host(g, &tables[i], host);
    }
    for (size_t i = 0; i < ntables; i++) {
        free(tables[i].keys.s);
        free(tables[i].key_end);
        free(tables[i].values);
    }
}

/* ---- iot ---- */

enum { TRUCK_TAGS = 5, CONSTANTS = 3, READINGS = 7, DIAGNOSTICS = 3, GROUP = 10, DELAYS = 4 };
enum { FUEL = CONSTANTS + READINGS, LOAD, STATUS, GAUGES };

/* A gauge stays in 0..most, moves by up to ±step, and is printed in parts of 1/scale. */
static const struct gauge {
    const char *name;
    double most, step;
    unsigned scale;
} gauges[GAUGES] = {
    {"load_capacity", 5000, 0, 1},
    {"fuel_capacity", 300, 0, 1},
    {"nominal_fuel_consumption", 20, 0, 1},
    {"latitude", 90, 0.005, 100000},
    {"longitude", 180, 0.005, 100000},
    {"elevation", 5000, 10, 1},
    {"velocity", 100, 10, 1},
    {"heading", 360, 5, 1},
    {"grade", 100, 5, 1},
    {"fuel_consumption", 50, 5, 10},
    {"fuel_state", 1, 0, 10},
    {"current_load", 5000, 0, 1},
    {"status", 5, 1, 1},
};

struct truck {
    char tags[TRUCK_TAGS][NAME_ROOM];
    double values[GAUGES];
};

/* Lines on their way. A late line waits for some groups, a late group for some steps. */
struct road {
    struct text group, late_lines[DELAYS], late_groups[DELAYS];
    uint64_t lines, step;
};

static void draw_truck(struct generator *g, struct truck *t, uint64_t number)
{
    static const char *const fleets[] = {"East", "West", "North", "South"};
    static const double models[][CONSTANTS] = {{1500, 150, 12}, {2000, 200, 15}, {5000, 300, 19}};
    unsigned model = below(g, COUNT(models));
    snprintf(t->tags[0], NAME_ROOM, ",name=truck_%u", (unsigned)number);
    snprintf(t->tags[1], NAME_ROOM, ",fleet=%s", fleets[below(g, COUNT(fleets))]);
    snprintf(t->tags[2], NAME_ROOM, ",driver=crew_%u", below(g, 6));
    snprintf(t->tags[3], NAME_ROOM, ",model=T-%u", model);
    snprintf(t->tags[4], NAME_ROOM, ",device_version=v1.%u", below(g, 4));
    for (size_t i = 0; i < GAUGES; i++)
        t->values[i] = i < CONSTANTS ? models[model][i] : between(g, 0, gauges[i].most);
}

static void drive(struct generator *g, struct truck *t)
{
    double *v = t->values;
    for (size_t i = CONSTANTS; i < GAUGES; i++)
        v[i] = clamp(v[i] + between(g, -gauges[i].step, gauges[i].step), 0, gauges[i].most);
    v[FUEL] -= between(g, 0, 0.001);
    if (v[FUEL] < 0)
        v[FUEL] = 1;
    if (below(g, 100) < 5)
        v[LOAD] = between(g, 0, gauges[LOAD].most);
}

/* A line with the constants and n gauges from first on. */
static void put_truck(struct generator *g, struct text *to, const struct truck *t, const char *name,
                      size_t first, size_t n)
{
    size_t no_tag = below(g, 100) < 1 ? below(g, TRUCK_TAGS) : SIZE_MAX;
    size_t no_field = below(g, 100) < 10 ? below(g, CONSTANTS + n) : SIZE_MAX;
    char *p = put(room(to, LINE_ROOM), name), separator = ' ';
    for (size_t i = 0; i < TRUCK_TAGS; i++)
        if (i != no_tag)
            p = put(p, t->tags[i]);
    for (size_t i = 0; i < CONSTANTS + n; i++) {
        size_t which = i < CONSTANTS ? i : first + i - CONSTANTS;
        if (i == no_field)
            continue;
        *p++ = separator;
        separator = ',';
        p = put_decimal(put(put(p, gauges[which].name), "="), t->values[which],
                        gauges[which].scale);
        if (which == STATUS)
            *p++ = 'i';
    }
    to->n = (size_t)(put(p, g->time) - to->s);
}

static void end_group(struct generator *g, struct road *r)
{
    unsigned fate = below(g, 100);
    if (fate < 1)
        r->group.n = 0;
    else if (fate < 6)
        move_text(&r->late_groups[(r->step + 1 + below(g, DELAYS - 1)) % DELAYS], &r->group);
    move_text(&g->out, &r->group);
    move_text(&g->out, &r->late_lines[r->lines / GROUP % DELAYS]);
    if (g->out.n >= FLUSH_AT)
        flush(g);
}

static void report_truck(struct generator *g, struct road *r, const struct truck *t,
                         const char *name, size_t first, size_t n)
{
    unsigned fate = below(g, 100);
    if (fate >= 40)
        put_truck(g, &r->group, t, name, first, n);
    else if (fate >= 10)
        put_truck(g, &r->late_lines[below(g, DELAYS)], t, name, first, n);
    if (++r->lines % GROUP == 0)
        end_group(g, r);
}

static void run_trucks(struct generator *g)
{
    struct truck *trucks = present(calloc(g->devices, sizeof *trucks));
    struct road road = {0};
    for (uint64_t i = 0; i < g->devices; i++)
        draw_truck(g, &trucks[i], i);
    for (; road.step < g->steps; road.step++) {
        set_time(g, road.step);
        for (uint64_t i = 0; i < g->devices; i++) {
            report_truck(g, &road, &trucks[i], "readings", CONSTANTS, READINGS);
            report_truck(g, &road, &trucks[i], "diagnostics", FUEL, DIAGNOSTICS);
            drive(g, &trucks[i]);
        }
        move_text(&g->out, &road.late_groups[road.step % DELAYS]);
    }
    move_text(&g->out, &road.group);
    for (size_t i = 0; i < DELAYS; i++) {
        move_text(&g->out, &road.late_lines[i]);
        move_text(&g->out, &road.late_groups[i]);
        free(road.late_lines[i].s);
        free(road.late_groups[i].s);
    }
    free(road.group.s);
    free(trucks);
}

/* ---- the command ---- */

[[noreturn]] static void usage(void)
{
    fputs("usage: tsbs cpu|cpu-csv|devops|iot DEVICES STEPS [SEED]\n", stderr);
    exit(2);
}

static uint64_t number(const char *s, uint64_t most)
{
    char *end;
    unsigned long long v = strtoull(s, &end, 10);
    if (*end || v == 0 || v > most)
        usage();
    return v;
}

int main(int argc, char **argv)
{
    if (argc != 4 && argc != 5)
        usage();
    struct generator g = {.devices = number(argv[2], MOST_DEVICES),
                          .steps = number(argv[3], MOST_STEPS),
                          .random = argc == 5 ? number(argv[4], UINT32_MAX) : 1,
                          .csv = strcmp(argv[1], "cpu-csv") == 0};
    make_normals(&g);
    if (g.csv || strcmp(argv[1], "cpu") == 0)
        run_hosts(&g, 1);
    else if (strcmp(argv[1], "devops") == 0)
        run_hosts(&g, COUNT(measurements));
    else if (strcmp(argv[1], "iot") == 0)
        run_trucks(&g);
    else
        usage();
    flush(&g);
    free(g.out.s);
    return 0;
}
