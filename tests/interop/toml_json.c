/* tests/interop/toml_json.c: reads TOML documents that each end with the byte 0xff, and prints a
 * line of JSON for each; null if it is refused. A scalar is a string that begins with its type. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/toml.h"

static void print_text(const char *type, struct tsm_str s)
{
    printf("\"%s", type);
    for (size_t i = 0; i < s.n; i++) {
        unsigned char c = (unsigned char)s.p[i];
        printf(c < ' ' || c == '"' || c == '\\' ? "\\u%04x" : "%c", c);
    }
    putchar('"');
}

static void print_value(const struct tsm_toml *v)
{
    static const char *const types[] = {[TSM_TOML_STRING] = "s",
                                        [TSM_TOML_BOOLEAN] = "b",
                                        [TSM_TOML_FLOAT] = "f",
                                        [TSM_TOML_TIME] = "t"};
    bool table = v->type == TSM_TOML_TABLE;
    if (v->type == TSM_TOML_INTEGER) {
        printf("\"i%" PRId64 "\"", v->integer);
    } else if (types[v->type]) {
        print_text(types[v->type], v->type == TSM_TOML_TIME ? TSM_STR("") : v->text);
    } else {
        putchar(table ? '{' : '[');
        for (const struct tsm_toml *i = v->first; i; i = i->next) {
            if (table) {
                print_text("", i->key);
                putchar(':');
            }
            print_value(i);
            if (i->next)
                putchar(',');
        }
        putchar(table ? '}' : ']');
    }
}

int main(void)
{
    char *text = NULL;
    size_t cap = 0;
    for (ssize_t n; (n = getdelim(&text, &cap, 0xff, stdin)) > 0;) {
        struct tsm_arena a = {0};
        struct tsm_err err;
        const struct tsm_toml *root;
        if (tsm_toml_parse(tsm_str(text, (size_t)n - 1), "input", &a, &root, &err) == TSM_OK)
            print_value(root);
        else
            printf("null");
        putchar('\n');
        tsm_arena_release(&a);
    }
    free(text);
    return ferror(stdin) || fflush(stdout) != 0;
}
