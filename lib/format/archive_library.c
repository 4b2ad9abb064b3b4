/* format/archive_library.c: finding libarchive and its functions. */
#include "format/archive_library.h"

#include "sys/dlopen_note.h"
#include "sys/functions.h"
#include "base/banned.h"

#define SONAME "libarchive.so.13"
TSM_DLOPEN_NOTE("archive", "backups of influxd, .zst, .xz, .bz2", SONAME);

int tsm_archive_load(struct tsm_archive *archive, struct tsm_err *err)
{
#define X(name) "archive_" #name,
    static const char *const names[] = {TSM_ARCHIVE_FUNCTIONS(X)};
#undef X
    return tsm_functions_load(SONAME, names, sizeof names / sizeof *names, archive,
                              "this needs libarchive", err);
}
