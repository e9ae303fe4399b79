#!/bin/sh
# A planned failover with sentinels that loses no write. Leases must outlast its pause of about 2 s.
#
#   sh docs/examples/sentinel-failover.sh SENTINEL_HOST SENTINEL_PORT MASTER_NAME
#
# It needs Redis 6.2 or later, or Valkey, and timeout(1). For a login or TLS, add options to `at`.
set -eu

sentinel="$1 $2"
name=$3

# at "HOST PORT" COMMAND...
at() {
    server=$1
    shift
    timeout 5 redis-cli -e --raw -h "${server% *}" -p "${server#* }" "$@"
}

# wait_for SECONDS CHECK...
wait_for() {
    deadline=$(($(date +%s) + $1))
    shift
    until "$@"; do
        if [ "$(date +%s)" -gt "$deadline" ]; then
            echo "gave up waiting for: $*" >&2
            exit 1
        fi
        sleep 0.05
    done
}

primary() { at "$sentinel" SENTINEL GET-MASTER-ADDR-BY-NAME "$name" | paste -s -d ' ' -; }
is_primary() { [ "$(at "$1" ROLE | sed -n 1p)" = master ]; }
is_replaced() { new=$(primary) && [ -n "$new" ] && [ "$new" != "$old" ]; }
has_caught_up() { [ "$(at "$1" ROLE | sed -n 4,5p | paste -s -d ' ' -)" = "connected $(offset)" ]; }
offset() { at "$old" ROLE | sed -n 2p; }
has_saved() {
    info=$(at "$1" INFO persistence) || exit 1
    ! echo "$info" | grep -qE '^aof_rewrite_(in_progress|scheduled):1'
}

old=$(primary)
wait_for 10 is_primary "$old"
replicas=$(at "$sentinel" SENTINEL REPLICAS "$name" | sed -n '/^ip$/{n;p;}; /^port$/{n;p;}')

# A missing replica cannot catch up, but could return and be promoted. Refuse before the pause.
echo "$replicas" | while read -r host && read -r port; do
    if [ "$(at "$host $port" ROLE | sed -n 4p)" != connected ]; then
        echo "nothing changed: the replica $host:$port does not follow the primary" >&2
        echo "repair it, or remove it as docs/doctor.md describes" >&2
        exit 1
    fi
    # Until its append-only file is complete, a crash would bring back the data of its old one.
    if ! has_saved "$host $port"; then
        echo "waiting until the replica $host:$port has written its append-only file" >&2
        wait_for 3600 has_saved "$host $port"
    fi
done

# 1. Stop writes, so that the old primary confirms nothing that its successor lacks.
trap 'at "$old" CLIENT UNPAUSE >/dev/null' EXIT
trap 'exit 1' HUP INT TERM
at "$old" CLIENT PAUSE 30000 WRITE >/dev/null

# 2. The sentinels may choose any replica, so each must have all writes. Leases run out meanwhile.
echo "$replicas" | while read -r host && read -r port; do
    wait_for 3 has_caught_up "$host $port"
done

# 3. Fail over.
at "$sentinel" SENTINEL FAILOVER "$name"
wait_for 20 is_replaced

# 4. Demote the old primary before its pause ends. The sentinels would take ten seconds for that.
at "$old" REPLICAOF "${new% *}" "${new#* }" >/dev/null
at "$old" CONFIG REWRITE >/dev/null 2>&1 || echo "$old could not save its new role" >&2
echo "the primary is $new"
