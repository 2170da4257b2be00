#!/usr/bin/env bash
# The servers that benchmarks compare with: Debian packages, unpacked (not installed) beside the build output, on loopback.
#   bench/peers.sh fetch             downloads and unpacks them (apt-get download, dpkg -x; no root needed)
#   bench/peers.sh start [nats|redis|etcd]…   fetches what is missing and starts; no name = all
#   bench/peers.sh status
#   bench/peers.sh postgres sql TEXT|stop|erase|kill|resume   for P6: stops one standby, also erases it, kills all servers, or starts them again
#   bench/peers.sh stop [nats|redis|etcd]…    ends what was started here, by process id
# etcd is a cluster of three: etcd1, etcd2 and etcd3 name one member. A member that was killed starts again with its data.
# etcd-disk is another one, etcd4 to etcd6, with its data on the disk of MOSAIK_BENCH_DISK (/var/tmp); it is started only by its name.
# etcd-defaults is a third, etcd7 to etcd9, on that disk and with the default timeouts of etcd. It too is started only by its name.
# redis-replicated is a primary with two replicas, redis1 to redis3. It is started only by its name.
# postgres is a primary with two standbys on that disk, one of which must confirm each commit. It is started only by its name, and must be installed.
set -euo pipefail
cd "$(dirname "$0")/.."
dir=artifacts/peers
nats_port=7002 redis_port=7001
nats_packages="nats-server"
redis_packages="redis-server redis-tools libjemalloc2 liblua5.1-0 liblzf1 lua-bitop lua-cjson libhiredis0.14"

etcd_packages="etcd-server"
data_of() { if [ "$1" -le 3 ]; then echo "/dev/shm/mosaik-bench-etcd/n$1"; else echo "${MOSAIK_BENCH_DISK:-/var/tmp}/mosaik-bench-etcd-n$1"; fi; }

say() { echo "peers: $*" >&2; }

# packages_of PEER, program_of PEER
packages_of() { case $1 in nats) echo "$nats_packages" ;; redis*) echo "$redis_packages" ;; etcd?) echo "$etcd_packages" ;; *) say "unknown peer $1"; return 1 ;; esac; }
program_of() { case $1 in nats) echo "$dir/usr/sbin/nats-server" ;; redis*) echo "$dir/usr/bin/redis-server" ;; etcd?) echo "$dir/usr/bin/etcd" ;; esac; }

fetch() {
    local peer=$1 program packages
    packages=$(packages_of "$peer")
    program=$(program_of "$peer")
    [ -x "$program" ] && return 0
    command -v apt-get >/dev/null || { say "$peer: no apt-get here; it will be skipped"; return 1; }
    mkdir -p "$dir/deb"
    # The lists may be old; without root they stay as they are.
    [ "$(id -u)" -ne 0 ] || apt-get update >"$dir/apt.log" 2>&1 || true
    # shellcheck disable=SC2086 # a list of names
    (cd "$dir/deb" && apt-get download $packages >>../apt.log 2>&1) \
        || { say "$peer: its packages cannot be downloaded (see $dir/apt.log); it will be skipped"; return 1; }
    for package in $packages; do
        dpkg -x "$dir/deb/$package"_*.deb "$dir"
    done
    # Debian puts some programs elsewhere.
    [ -x "$program" ] || ln -sf "$(cd "$dir" && find "$PWD/usr" -type f -name "$(basename "$program")" | head -n 1)" "$program"
    [ -x "$program" ] || { say "$peer: $program was not in the packages; it will be skipped"; return 1; }
}

# Time-outs from 300 to 600 ms, as on all sides. This version cannot be told not to sync: where it shall not, its data lies on tmpfs.
etcd_options() {
    local i=$1 a=$((($1 - 1) / 3 * 3 + 1))
    local b=$((a + 1)) c=$((a + 2))
    echo --name "n$i" --data-dir "$(data_of "$i")" --initial-cluster-token bench --log-level error \
        --listen-client-urls "http://127.0.0.1:710$i" --advertise-client-urls "http://127.0.0.1:710$i" \
        --listen-peer-urls "http://127.0.0.1:711$i" --initial-advertise-peer-urls "http://127.0.0.1:711$i" \
        --initial-cluster "n$a=http://127.0.0.1:711$a,n$b=http://127.0.0.1:711$b,n$c=http://127.0.0.1:711$c"
    [ "$i" -ge 7 ] || echo --heartbeat-interval 50 --election-timeout 300
}

postgres_data=${MOSAIK_BENCH_DISK:-/var/tmp}/mosaik-bench-postgres

# PostgreSQL refuses to run as root.
run_postgres() (
    PATH=$PATH$(printf ':%s' /usr/lib/postgresql/*/bin)
    [ "$(id -u)" != 0 ] || { chown nobody "$postgres_data" && set -- setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups "$@"; }
    cd "$postgres_data" && "$@"
) >>"$dir/postgres.log" 2>&1

# Starts a server unless it runs, and copies the primary if the server has no data. The data of P4 outgrows the default buffers of 128 MB.
resume_postgres() {
    local options="-k '$postgres_data' -h 127.0.0.1 -p 740$1 -c shared_buffers=1GB -c wal_keep_size=2GB"
    [ ! -f "$postgres_data/$1/postmaster.pid" ] || return 0
    [ "$1" != 1 ] || options+=" -c synchronous_standby_names='ANY 1 (*)'"
    [ -d "$postgres_data/$1" ] || run_postgres pg_basebackup -D "$1" -h 127.0.0.1 -p 7401 -U postgres -R -c fast || return 1
    run_postgres pg_ctl start -t 600 -D "$1" -o "$options" || return 1
    [ "$1" != 1 ] || head -n 1 "$postgres_data/1/postmaster.pid" >"$dir/postgres.pid"
}

start_postgres() {
    mkdir -p "$dir" && mkdir "$postgres_data" && run_postgres initdb -D 1 --no-sync --auth trust --username postgres || return 1
    resume_postgres 1 && resume_postgres 2 && resume_postgres 3
}

control_postgres() {
    local i jobs=()
    case $1 in
        sql) run_postgres psql -h 127.0.0.1 -p 7401 -U postgres -c "$2" ;;
        stop) run_postgres pg_ctl stop -t 600 -D 3 ;;
        erase) run_postgres pg_ctl stop -D 3 -m immediate && rm -rf "$postgres_data/3" ;;
        kill) for i in 3 2 1; do run_postgres pg_ctl stop -D $i -m immediate; done ;;
        resume)
            for i in 1 2 3; do resume_postgres $i & jobs+=($!); done
            for i in "${jobs[@]}"; do wait "$i"; done ;;
        *) return 64 ;;
    esac
}

stop_postgres() {
    [ -d "$postgres_data" ] || return 0
    for i in 3 2 1; do run_postgres pg_ctl stop -D $i -m immediate; done
    rm -rf "$postgres_data" "$dir/postgres.pid"
    say "postgres stopped"
}

is_running() { [ -f "$dir/$1.pid" ] && kill -0 "$(cat "$dir/$1.pid")" 2>/dev/null; }

start() {
    local peer=$1
    is_running "$peer" && { say "$peer runs already"; return 0; }
    if [ "$peer" = postgres ]; then
        if start_postgres; then say "postgres started"; else say "postgres did not start (apt-get install postgresql; see $dir/postgres.log)"; fi
        return 0
    fi
    fetch "$peer" || return 0
    export LD_LIBRARY_PATH="$PWD/$dir/usr/lib/$(uname -m)-linux-gnu"
    case $peer in
        nats) setsid "$(program_of nats)" -a 127.0.0.1 -p $nats_port -js -sd "$dir/nats-data" >"$dir/nats.log" 2>&1 </dev/null & ;;
        redis) setsid "$(program_of redis)" --bind 127.0.0.1 --port $redis_port --save "" --appendonly no >"$dir/redis.log" 2>&1 </dev/null & ;;
        redis?) setsid "$(program_of redis)" --bind 127.0.0.1 --port "701${peer#redis}" --save "" --appendonly no --dir "$dir" --dbfilename "$peer.rdb" \
            --repl-diskless-sync-delay 0 $([ "$peer" = redis1 ] || echo --replicaof 127.0.0.1 7011) >"$dir/$peer.log" 2>&1 </dev/null & ;;
        etcd?) setsid "$(program_of "$peer")" $(etcd_options "${peer#etcd}") >"$dir/$peer.log" 2>&1 </dev/null & ;;
    esac
    echo $! >"$dir/$peer.pid"
    sleep 1
    if is_running "$peer"; then say "$peer started"; else say "$peer did not start (see $dir/$peer.log); it will be skipped"; fi
}

stop() {
    local peer=$1
    [ "$peer" != postgres ] || { stop_postgres; return 0; }
    is_running "$peer" || { rm -f "$dir/$peer.pid"; return 0; }
    kill "$(cat "$dir/$peer.pid")"
    # A server that is still stopping holds its ports, so the next start would fail.
    local deadline=$((SECONDS + 10))
    while is_running "$peer" && [ $SECONDS -lt $deadline ]; do sleep 0.1; done
    ! is_running "$peer" || kill -KILL "$(cat "$dir/$peer.pid")"
    rm -f "$dir/$peer.pid"
    case $peer in etcd?) rm -rf "$(data_of "${peer#etcd}")" ;; esac
    say "$peer stopped"
}

status() { if is_running "$1"; then say "$1 runs ($(cat "$dir/$1.pid"))"; else say "$1 does not run"; fi; }

command=${1:-}
shift || true
[ "$command" != postgres ] || { control_postgres "$@"; exit; }
[ $# -gt 0 ] || set -- nats redis etcd
names=()
for peer in "$@"; do
    case $peer in
        redis-replicated) names+=(redis1 redis2 redis3) ;;
        etcd) names+=(etcd1 etcd2 etcd3) ;;
        etcd-disk) names+=(etcd4 etcd5 etcd6) ;;
        etcd-defaults) names+=(etcd7 etcd8 etcd9) ;;
        *) names+=("$peer") ;;
    esac
done
set -- "${names[@]}"
case $command in
    fetch | start | stop | status) for peer in "$@"; do "$command" "$peer" || true; done ;;
    *) sed -n '2,12p' "$0"; exit 64 ;;
esac
