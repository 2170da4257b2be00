#!/usr/bin/env bash
# Runs a command while clusters of three RabbitMQ and three JetStream servers run on loopback, with their data on MOSAIK_BENCH_DISK (/var/tmp).
#   bench/queue-peers.sh dotnet run -c Release --project bench/Mosaik.Bench -- run J1 --no-floors
# rabbitmq-server and epmd must be on the PATH; conda-forge has them. nats-server comes from bench/peers.sh.
set -euo pipefail
cd "$(dirname "$0")/.."
bench/peers.sh fetch nats
data=$(mktemp -d "${MOSAIK_BENCH_DISK:-/var/tmp}/mosaik-bench-queues.XXXXXX")
trap 'kill $(jobs -p); wait; rm -rf "$data"' EXIT

until_open() {
    for _ in {1..600}; do (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null && return; sleep 0.5; done
    tail -n 20 "$data"/*.log >&2
    return 1
}

export ERL_EPMD_ADDRESS=127.0.0.1 ERL_EPMD_PORT=7130
epmd &
until_open $ERL_EPMD_PORT
for i in 1 2 3; do
    artifacts/peers/usr/sbin/nats-server -a 127.0.0.1 -p 715$i -n n$i -js -sd "$data/nats$i" --cluster_name bench --cluster nats://127.0.0.1:716$i \
        --routes nats://127.0.0.1:7161,nats://127.0.0.1:7162,nats://127.0.0.1:7163 >"$data/nats$i.log" 2>&1 &
    printf '%s\n' "listeners.tcp.1 = 127.0.0.1:713$i" "cluster_formation.peer_discovery_backend = classic_config" \
        "cluster_formation.classic_config.nodes.1 = bench1@localhost" >"$data/rabbit$i.conf"
    # Busy waiting is off, because the three servers share the machine's cores.
    HOME=$data RABBITMQ_NODENAME=bench$i@localhost RABBITMQ_DIST_PORT=714$i RABBITMQ_CONFIG_FILE=$data/rabbit$i.conf RABBITMQ_MNESIA_BASE=$data \
        RABBITMQ_LOGS=- RABBITMQ_ENABLED_PLUGINS_FILE=$data/plugins \
        RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS='-kernel inet_dist_use_interface {127,0,0,1} +sbwt none +sbwtdcpu none +sbwtdio none' \
        rabbitmq-server >"$data/rabbit$i.log" 2>&1 &
    until_open 713$i
done
grep -q "rabbit on node bench3@localhost up" "$data/rabbit1.log" || { echo "RabbitMQ has not formed a cluster" >&2; tail "$data/rabbit1.log" >&2; exit 1; }
"$@"
