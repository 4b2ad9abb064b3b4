/*
 * format/archive_library.h: libarchive, loaded when the first archive or unusual compression comes.
 *
 * It brings ten libraries along, and hardly any run needs it, so no program is linked to it.
 */
#ifndef TSM_FORMAT_ARCHIVE_LIBRARY_H
#define TSM_FORMAT_ARCHIVE_LIBRARY_H

#include <archive.h>
#include <archive_entry.h>
#include <errno.h>

#include "base/err.h"

/* The functions that we call; each is a member without "archive_". */
#define TSM_ARCHIVE_FUNCTIONS(X) \
    X(entry_filetype)            \
    X(entry_free)                \
    X(entry_mtime)               \
    X(entry_new)                 \
    X(entry_pathname)            \
    X(entry_set_filetype)        \
    X(entry_set_mtime)           \
    X(entry_set_pathname)        \
    X(entry_set_perm)            \
    X(entry_set_size)            \
    X(entry_size)                \
    X(error_string)              \
    X(read_data)                 \
    X(read_free)                 \
    X(read_new)                  \
    X(read_next_header)          \
    X(read_open)                 \
    X(read_support_filter_bzip2) \
    X(read_support_filter_xz)    \
    X(read_support_filter_zstd)  \
    X(read_support_format_raw)   \
    X(read_support_format_tar)   \
    X(write_close)               \
    X(write_data)                \
    X(write_free)                \
    X(write_header)              \
    X(write_new)                 \
    X(write_open)                \
    X(write_set_format_gnutar)

struct tsm_archive {
#define X(name) typeof(archive_##name) *name; /* NOLINT(bugprone-macro-parentheses) */
    TSM_ARCHIVE_FUNCTIONS(X)
#undef X
};

/* Loads the library, which then stays until the process ends. TSM_EIO: there is none, or one that
 * is too old. */
int tsm_archive_load(struct tsm_archive *archive, struct tsm_err *err);
/* The code for a read that has just failed. Not all filters report a lack of memory as such. */
#define TSM_ARCHIVE_FAULT (errno == ENOMEM ? TSM_EIO : TSM_ECORRUPT)

#endif
