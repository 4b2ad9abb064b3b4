/* meta/level.h: the feature version ("level") from which a group has each feature. */
#ifndef TSM_META_LEVEL_H
#define TSM_META_LEVEL_H

enum {
    TSM_LEVEL_MAP = 2,         /* maps and stores; entries have a time, an id and a map version */
    TSM_LEVEL_SERIES = 2,      /* files have a list of their keys and an index of their series */
    TSM_LEVEL_RUNS = 3,        /* entries `runs` */
    TSM_LEVEL_LIMITS = 3,      /* write limits, and DELETE FROM rp.m */
    TSM_LEVEL_CLUSTER = 3,     /* ids, credentials and ownership are checked; moves copy blocks */
    TSM_LEVEL_DENSE = 4,       /* a group may choose dense files */
    TSM_LEVEL_EXTENSIONS = 4,  /* in continuous queries; rows and fields can be deleted */
    TSM_LEVEL_TYPES = 5,       /* the map has the field types of split measurements */
    TSM_LEVEL_INVENTORY = 5,   /* files change only by edits of the inventory */
    TSM_LEVEL_USED_FIELDS = 5, /* the fields that deletes have used are recorded */
    TSM_LEVEL_DROPS = 5,       /* a dropped name is free when its groups have confirmed the drop */
    TSM_LEVEL_REPLAY = 5,      /* logs follow cluster/replay.h */
    TSM_LEVEL_METERS = 5,      /* increase(), round(x, n) and others in continuous queries */
    TSM_LEVEL_LONG_LOG = 5,    /* with very many keys, more than 512 MiB between two flushes */
    TSM_LEVEL_SPANS = 5,       /* spans of time in exact series can be removed */
};

#endif
