"""The operations, by subject. Importing a module registers its operations (registry.py)."""

from . import backup, damage, data, influxd, interruptions, mistakes, servers, tiering

__all__ = ["backup", "damage", "data", "influxd", "interruptions", "mistakes", "servers", "tiering"]
