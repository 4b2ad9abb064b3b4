/* sys/map_budget.c: decides which files are copied instead of mapped, and when to refuse more. */
#include "sys/map_budget.h"

#include "base/account.h"
#include "base/alloc.h"
#include "base/banned.h"

struct tsm_map_budget tsm_process_map_budget;

static size_t percent_mapped(const struct tsm_fs *fs)
{
    const struct tsm_map_budget *b = fs->map_budget;
    return b && b->max_mappings ? atomic_load(&b->mappings) * 100 / b->max_mappings : 0;
}

/* Small files give way early, since large ones may follow. */
static size_t largest_copy(const struct tsm_fs *fs)
{
    size_t percent = percent_mapped(fs);
    return percent >= 90 ? 4 << 20 : percent >= 50 ? 32 << 10 : percent >= 10 ? 4 << 10 : 0;
}

bool tsm_mappings_are_scarce(const struct tsm_fs *fs)
{
    return percent_mapped(fs) >= 80;
}

int tsm_map_refuse(const struct tsm_fs *fs, const char *path, struct tsm_err *err)
{
    return tsm_err_set(err, TSM_EBUSY,
                       "map %s: too many files are in use at once; raise the kernel's setting "
                       "vm.max_map_count (%zu) and restart the program",
                       path, fs->map_budget->max_mappings);
}

int tsm_map_may_keep(const struct tsm_map_file *m, const char *path, struct tsm_err *err)
{
    return m->copied || percent_mapped(m->fs) < 93 ? TSM_OK : tsm_map_refuse(m->fs, path, err);
}

/* Copies count in the budget and in no account: readers share them, as they share mappings. */
bool tsm_map_copy(const struct tsm_fs *fs, int fd, size_t size, struct tsm_map_file *m)
{
    struct tsm_map_budget *b = fs->map_budget;
    if (size == 0 || size > largest_copy(fs))
        return false;
    if (atomic_fetch_add(&b->copied, size) + size > b->max_copied) {
        atomic_fetch_sub(&b->copied, size);
        return false;
    }
    struct tsm_account *account = tsm_account_enter(NULL);
    uint8_t *data = tsm_alloc(size);
    tsm_account_enter(account);
    struct tsm_map_file copy = {.fs = fs, .data = data, .size = size, .copied = true};
    size_t at = 0;
    for (ssize_t n; at < size && (n = fs->pread(fs->ctx, fd, data + at, size - at, (off_t)at)) > 0;)
        at += (size_t)n;
    if (at == size)
        *m = copy;
    else
        tsm_map_free_copy(&copy);
    return at == size;
}

void tsm_map_free_copy(const struct tsm_map_file *m)
{
    struct tsm_account *account = tsm_account_enter(NULL);
    tsm_free((void *)m->data);
    tsm_account_enter(account);
    atomic_fetch_sub(&m->fs->map_budget->copied, m->size);
}
