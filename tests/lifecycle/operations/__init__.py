"""The operations, by subject. Importing a module registers its operations (registry.py)."""

from . import (
    backup,
    cluster_backup,
    cluster_clients,
    cluster_continuous,
    cluster_members,
    cluster_moves,
    cluster_spool,
    cluster_subscribers,
    damage,
    data,
    dense,
    influxd,
    interruptions,
    mistakes,
    servers,
    tiering,
)

__all__ = [
    "backup",
    "cluster_backup",
    "cluster_clients",
    "cluster_continuous",
    "cluster_members",
    "cluster_moves",
    "cluster_spool",
    "cluster_subscribers",
    "damage",
    "data",
    "dense",
    "influxd",
    "interruptions",
    "mistakes",
    "servers",
    "tiering",
]
