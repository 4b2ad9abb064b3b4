/* pool/s3_answer.h: the XML that an S3-compatible store answers: a list of objects, or an error. */
#ifndef TSM_POOL_S3_ANSWER_H
#define TSM_POOL_S3_ANSWER_H

#include "pool/pool.h"

/* The text of the first element with this name in xml, decoded. False: there is none. */
bool tsm_s3_element(struct tsm_str xml, const char *name, struct tsm_buf *text);

/* Whether the XML is an error. It may come with status 200. */
bool tsm_s3_is_error(struct tsm_str xml);
/* Whether it is an error after which the same request may succeed, whatever its status is. */
bool tsm_s3_error_is_passing(struct tsm_str xml);
/* Whether a listing with status 200 lacks its end or some of its objects, or is a passing error. */
bool tsm_s3_list_is_cut(struct tsm_str xml);

/* Adds the objects of an answer to ListObjectsV2, with names as they are in the bucket. more has
 * the continuation token of the request, and gets the next one; it is empty for the last answer.
 * TSM_ECORRUPT: this is no such answer, or only a part of one. */
int tsm_s3_read_list(struct tsm_str xml, struct tsm_pool_entries *out, struct tsm_buf *more,
                     struct tsm_err *err);

#endif
