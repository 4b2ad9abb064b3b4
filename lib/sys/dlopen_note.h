/*
 * sys/dlopen_note.h: tells packages that the program can use a library, as no linker does:
 * https://systemd.io/ELF_DLOPEN_METADATA (readelf -p .note.dlopen; dh_dlopenlibdeps makes a
 * dependency of it).
 */
#ifndef TSM_SYS_DLOPEN_NOTE_H
#define TSM_SYS_DLOPEN_NOTE_H

#include <stdint.h>

/* Once in a file. All three are string literals: a word for the feature, what it is, and the name
 * of the library. */
#define TSM_DLOPEN_NOTE(feature, description, soname)                               \
    static const struct {                                                           \
        uint32_t name_size, text_size, type;                                        \
        char name[4];                                                               \
        alignas(4) char text[sizeof TSM_DLOPEN_TEXT(feature, description, soname)]; \
    } note __attribute__((used, section(".note.dlopen"))) = {                       \
        4, sizeof TSM_DLOPEN_TEXT(feature, description, soname), 0x407c0c0a, "FDO", \
        TSM_DLOPEN_TEXT(feature, description, soname)}
#define TSM_DLOPEN_TEXT(feature, description, soname)              \
    "[{\"feature\":\"" feature "\",\"description\":\"" description \
    "\",\"priority\":\"recommended\",\"soname\":[\"" soname "\"]}]"

#endif
