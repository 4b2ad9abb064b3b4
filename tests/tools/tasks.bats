#!/usr/bin/env bats
# tests/tools/tasks.bats: what docs/replication.md tells to do with a group, while writers write (tests/torture/tasks.py).
# shellcheck disable=SC2154 # testbed.bash sets root
load ../lib/testbed

@test "a group under writers: all that an administrator does with it, and a leader that fails in three ways" {
    ONLY="lead grow shrink replace backup restore keys certificates kill freeze hang" python3 "$root/tests/torture/tasks.py"
}

@test "a group of the last release is upgraded under writers, one member after the other" {
    need_last_release
    ONLY="upgrade lead backup restore" OLD=$old/tsm-raftd python3 "$root/tests/torture/tasks.py"
}
