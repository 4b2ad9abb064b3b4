/*
 * table/json/plan.h: lets any thread convert JSON lines that are like an earlier one.
 *
 * A plan records what points.c did with each value of a line that needed no new decision. It
 * serves later lines of the same outline and measurement. A line without a plan, or with a value
 * that may need a message, is left to points.c. Only the thread that settles changes plans.
 */
#ifndef TSM_TABLE_JSON_PLAN_H
#define TSM_TABLE_JSON_PLAN_H

#include "table/json/object.h"
#include "table/table.h"

struct tsm_jsonl_step {
    enum {
        TSM_JSONL_SKIP,
        TSM_JSONL_UNREAD, /* a field that the query does not use */
        TSM_JSONL_FIELD,
        TSM_JSONL_EMPTY, /* an empty string in a field that has no type yet */
        TSM_JSONL_OPEN,  /* the line does not show what to do, so it gives no plan */
    } action;
    struct tsm_str name; /* of the field */
    enum tsm_type type;
    bool given;         /* an option has chosen the type */
    struct tsm_str tag; /* the name of the tag that the value gives, if any */
};

struct tsm_jsonl_plans *tsm_jsonl_plans_new(struct tsm_csv *csv);
/* Records a step for each member of the line's only object, unless the memory is used up. */
void tsm_jsonl_plans_add(struct tsm_jsonl_plans *plans, struct tsm_str text,
                         struct tsm_jsonl_line *line, const struct tsm_jsonl_step *steps);
/* Withdraws the plans and their points, before the table or the use of a name changes. If only
 * a `new_name` is added, this is needed just for TSM_JSONL_EMPTY. */
void tsm_jsonl_plans_forget(struct tsm_jsonl_plans *plans, bool new_name);
/* Makes points of the lines that fit a plan. Any thread may call this, under the read lock. */
void tsm_jsonl_plans_parse(const struct tsm_jsonl_plans *plans, struct tsm_csv_part *part);
/* Begins to settle a part. Its points are set aside, unless they are all that it gives. */
void tsm_jsonl_plans_begin(struct tsm_jsonl_plans *plans, struct tsm_csv_part *part);
/* Takes the lines off part->text up to the next that fits no plan, and appends their points. */
void tsm_jsonl_plans_take(struct tsm_jsonl_plans *plans, struct tsm_csv_part *part);
void tsm_jsonl_plans_free(struct tsm_jsonl_plans *plans);

#endif
