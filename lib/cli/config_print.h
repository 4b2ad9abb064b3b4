/* cli/config_print.h: a program's options as a configuration file. */
#ifndef TSM_CLI_CONFIG_PRINT_H
#define TSM_CLI_CONFIG_PRINT_H

#include "cli/options.h"

/* Prints YAML on stdout: a line for each option that was given in any way, secrets included, but
 * for the names in `except` ("a b"). TSM_EUSAGE: a value is not UTF-8, and nothing is printed. */
int tsm_config_print(const struct tsm_program *p, const char *except, struct tsm_err *err);

#endif
