/* api/log_line.h: the log of requests. */
#ifndef TSM_NET_API_LOG_LINE_H
#define TSM_NET_API_LOG_LINE_H

struct tsm_request;

/* For struct tsm_application.completed: logs a line about the request, if the settings say so. */
void tsm_api_log_request(struct tsm_request *r);

#endif
