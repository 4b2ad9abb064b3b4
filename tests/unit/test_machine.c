/* tests/unit/test_machine.c: the limits of cgroups, in folders as Linux shows them, and affinity. */
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "sys/fs.h"
#include "sys/machine.h"
#include "temp_dir.h"

#define NONE UINT64_MAX
#define OTHERS "22 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw\n"
#define V2 OTHERS "30 22 0:26 / /cg rw,nosuid shared:4 master:2 - cgroup2 cgroup2 rw,nsdelegate\n"

static void put(const char *name, const char *text)
{
    char *folder = in_temp(name);
    *strrchr(folder, '/') = '\0';
    assert_int_equal(tsm_fs_make_dirs(&tsm_fs_posix, folder, NULL), TSM_OK);
    assert_int_equal(tsm_fs_write_file(&tsm_fs_posix, in_temp(name), tsm_str_of(text), NULL),
                     TSM_OK);
}

static void place(const char *groups, const char *mounts)
{
    put("proc/self/cgroup", groups);
    put("proc/self/mountinfo", mounts);
}

#define EXPECT(cpus, memory)                                   \
    do {                                                       \
        assert_int_equal(tsm_cgroup_cpus(temp_dir), cpus);     \
        assert_int_equal(tsm_cgroup_memory(temp_dir), memory); \
    } while (0)

static void test_no_limit(void **state)
{
    (void)state;
    EXPECT(NONE, NONE);
    place("0::/a\n", V2);
    EXPECT(NONE, NONE);
    static const char *const texts[] = {"max 100000\n", "max\n", "", "0 0\n", "-1\n", "much\n"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        put("cg/a/cpu.max", texts[i]);
        put("cg/a/memory.max", texts[i]);
        EXPECT(NONE, NONE);
    }
    put("cg/a/cpu.max", "50000 0\n");
    EXPECT(NONE, NONE);
}

static void test_quota_is_rounded_up(void **state)
{
    (void)state;
    place("0::/\n", V2);
    put("cg/cpu.max", "1000 100000\n");
    EXPECT(1, NONE);
    put("cg/cpu.max", "200000 100000\n");
    EXPECT(2, NONE);
    put("cg/cpu.max", "100001 50000\n");
    EXPECT(3, NONE);
}

static void test_least_of_nested_groups(void **state)
{
    (void)state;
    place("0::/pods/a:b/own\n", V2);
    put("cg/pods/a:b/own/cpu.max", "800000 100000\n");
    put("cg/pods/a:b/own/memory.max", "9000\n");
    EXPECT(8, 9000);
    put("cg/pods/cpu.max", "400000 100000\n");
    put("cg/pods/a:b/memory.max", "7000\n");
    put("cg/pods/memory.max", "8000\n");
    EXPECT(4, 7000);
    put("cg/pods/memory.high", "6000\n");
    put("cg/pods/other/memory.max", "1\n");
    put("cg/pods/a:b/own/child/memory.max", "1\n");
    EXPECT(4, 6000);
}

static void test_version_1(void **state)
{
    (void)state;
    place("5:cpuset:/s\n4:memory:/m/n\n3:cpuacct,cpu:/c\n1:name=systemd:/s\n0::/s\n",
          V2 "31 22 0:27 / /set rw - cgroup cgroup rw,cpuset\n"
             "32 22 0:28 / /cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct\n"
             "33 22 0:29 / /memory rw - cgroup cgroup rw,memory\n");
    put("set/c/cpu.cfs_quota_us", "1\n");
    put("set/c/cpu.cfs_period_us", "1\n");
    put("cpu,cpuacct/c/cpu.cfs_quota_us", "-1\n");
    put("cpu,cpuacct/c/cpu.cfs_period_us", "100000\n");
    put("memory/m/n/memory.limit_in_bytes", "9223372036854771712\n");
    EXPECT(NONE, NONE);
    put("cpu,cpuacct/c/cpu.cfs_quota_us", "250000\n");
    put("memory/m/memory.limit_in_bytes", "268435456\n");
    EXPECT(3, 268435456);
}

/* As Docker without a cgroup namespace mounts it. */
static void test_only_a_part_is_mounted(void **state)
{
    (void)state;
    const char *mount = "30 22 0:26 /docker/a\\134x2db /c\\040g ro - cgroup2 none rw\n";
    put("c g/memory.max", "5000\n");
    put("c g/inner/memory.max", "4000\n");
    place("0::/docker/a\\x2db\n", mount);
    EXPECT(NONE, 5000);
    place("0::/docker/a\\x2db/inner\n", mount);
    EXPECT(NONE, 4000);
    place("0::/docker/a\\x2dbc\n", mount);
    EXPECT(NONE, NONE);
}

static void test_outside_the_namespace(void **state)
{
    (void)state;
    put("cg/memory.max", "5000\n");
    place("0::/../other\n", V2);
    EXPECT(NONE, NONE);
}

static void test_affinity(void **state)
{
    (void)state;
    cpu_set_t all, one;
    assert_int_equal(sched_getaffinity(0, sizeof all, &all), 0);
    uint64_t cpus = (uint64_t)CPU_COUNT(&all), quota = tsm_cgroup_cpus("");
    assert_int_equal(tsm_cpu_count(), cpus < quota ? cpus : quota);
    CPU_ZERO(&one);
    CPU_SET(sched_getcpu(), &one);
    assert_int_equal(sched_setaffinity(0, sizeof one, &one), 0);
    assert_int_equal(tsm_cpu_count(), 1);
    assert_int_equal(sched_setaffinity(0, sizeof all, &all), 0);
}

#define IN_TEMP(test) cmocka_unit_test_setup_teardown(test, make_temp, remove_temp)

int main(void)
{
    const struct CMUnitTest tests[] = {
        IN_TEMP(test_no_limit),
        IN_TEMP(test_quota_is_rounded_up),
        IN_TEMP(test_least_of_nested_groups),
        IN_TEMP(test_version_1),
        IN_TEMP(test_only_a_part_is_mounted),
        IN_TEMP(test_outside_the_namespace),
        cmocka_unit_test(test_affinity),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
