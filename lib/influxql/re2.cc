/* influxql/re2.cc: calls RE2, and gives its errors the names that they have in Go. */
#include <re2/re2.h>

extern "C" {
#include "influxql/re2.h"
}

struct tsm_re2 : RE2 {
    using RE2::RE2;
};

tsm_re2 *tsm_re2_new(const char *pattern, size_t n, size_t memory)
{
    RE2::Options options;
    options.set_log_errors(false);
    options.set_never_capture(true);
    options.set_max_mem(static_cast<int64_t>(memory));
    return new tsm_re2({pattern, n}, options);
}

void tsm_re2_free(tsm_re2 *re)
{
    delete re;
}

const char *tsm_re2_fault(const tsm_re2 *re, const char **part)
{
    *part = re->error_arg().c_str();
    switch (re->error_code()) {
    case RE2::NoError:
        return nullptr;
    case RE2::ErrorBadEscape:
        return "invalid escape sequence";
    case RE2::ErrorBadCharClass:
    case RE2::ErrorBadCharRange:
        return "invalid character class range";
    case RE2::ErrorMissingBracket:
        return "missing closing ]";
    case RE2::ErrorMissingParen:
        return "missing closing )";
    case RE2::ErrorUnexpectedParen:
        return "unexpected )";
    case RE2::ErrorTrailingBackslash:
        return "trailing backslash at end of expression";
    case RE2::ErrorRepeatArgument:
        return "missing argument to repetition operator";
    case RE2::ErrorRepeatSize:
        return "invalid repeat count";
    case RE2::ErrorRepeatOp:
        return "invalid nested repetition operator";
    case RE2::ErrorBadPerlOp:
        return "invalid or unsupported Perl syntax";
    case RE2::ErrorBadNamedCapture:
        return "invalid named capture";
    default:
        *part = re->pattern().c_str();
        return re->error_code() == RE2::ErrorPatternTooLarge ? "expression too large"
                                                             : "internal error";
    }
}

size_t tsm_re2_size(const tsm_re2 *re)
{
    return re->ProgramSize();
}

bool tsm_re2_search(const tsm_re2 *re, const char *text, size_t n)
{
    return re->Match({text, n}, 0, n, RE2::UNANCHORED, nullptr, 0);
}
