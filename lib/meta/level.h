/* meta/level.h: the feature version ("level") from which a group has each feature. */
#ifndef TSM_META_LEVEL_H
#define TSM_META_LEVEL_H

enum {
    TSM_LEVEL_MAP = 2,     /* Maps and stores exist; entries have time, id and map version. */
    TSM_LEVEL_SERIES = 2,  /* Files have a list of their keys and an index of their series. */
    TSM_LEVEL_RUNS = 3,    /* The raft log may contain entries of the kind `runs`. */
    TSM_LEVEL_LIMITS = 3,  /* Write limits and DELETE FROM rp.m are available. */
    TSM_LEVEL_CLUSTER = 3, /* Ids, credentials and ownership are checked; moves copy blocks. */
    TSM_LEVEL_DENSE = 4,   /* A group may choose dense files. */
    /* Continuous queries may use query extensions; rows and fields can be deleted. */
    TSM_LEVEL_EXTENSIONS = 4,
    TSM_LEVEL_TYPES = 5,       /* The cluster map has the field types of split measurements. */
    TSM_LEVEL_INVENTORY = 5,   /* Files change only by edits of the inventory. */
    TSM_LEVEL_USED_FIELDS = 5, /* The fields that deletes have used are recorded. */
    TSM_LEVEL_DROPS = 5,       /* A dropped name is reusable once its groups confirm the drop. */
    TSM_LEVEL_REPLAY = 5,      /* Raft logs follow the replay rules of cluster/replay.h. */
    TSM_LEVEL_METERS = 5,      /* Continuous queries may use increase(), round(x, n) and others. */
    TSM_LEVEL_LONG_LOG = 5,    /* With very many keys, over 512 MiB may be logged per flush. */
    TSM_LEVEL_SPANS = 5,       /* Time ranges can be deleted from exactly named series. */
};

#endif
