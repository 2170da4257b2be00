# The part "nodes" of eng/compat: nodes of released versions run together with those of this one.
# - Every release: discovery, streams and a map both ways, mixed groups, and an upgrade with a rollback.
#   The first release has no data directories, and so no upgrade of durable replicas.
# - The releases with tables also: rolling updates both ways with a table and a queue under load, and their directories and backups.
# - The part "contention": a rolling update and a rollback while transactions contend for hot rows.
# - The last release without Rust 0.4 also: a rolling update and a rollback while a Rust 0.4 node tries to join (eng/scenarios/rust-rollback).
# - The last release without feature levels: it blocks a level, and is refused after the activation.
service=Mosaik.EndToEnd.Service

# use COMMIT: builds today's service against the library of a release, and today's member too if the release can compile it.
use() {
    build_release "$1"
    released=$1 old=$releases/$1/artifacts/bin
    local project projects=()
    [ ! -d "$releases/$1/src/Mosaik.DistributedLock" ] || projects+=("$service")
    [ "$1" != $without_rust_4 ] || projects+=(Mosaik.EndToEnd.Member)
    for project in "${projects[@]}"; do build_against "$1" "$project"; done
}

cli() { [ "$1" = "$new" ] && [ -n "${MOSAIK_PROGRAMS-}" ] && echo "$MOSAIK_PROGRAMS/Mosaik.Cli.dll" || echo "$1/Mosaik.Cli/release/Mosaik.Cli.dll"; }

# until COMMAND...: waits for it to succeed.
until_() {
    local end=$((SECONDS + patience))
    until "$@"; do
        [ $SECONDS -lt $end ] || return 1
        sleep 0.1
    done
}

address() { grep -sEom1 '^[0-9a-f]{64}@[^ ]+' "$1"; }
has_address() { address "$1" >/dev/null; }

# stream FROM TO: a thousand lines from a publisher to a subscriber that it is told of.
stream() {
    seq 1000 >"$dir/lines"
    dotnet "$(cli "$2")" sub -n compat -S lines -c 1000 -l 127.0.0.1:0 >"$dir/sub.out" 2>"$dir/sub.err" &
    pids+=($!)
    until_ has_address "$dir/sub.err" || return 1
    timeout $patience dotnet "$(cli "$1")" pub -n compat -S lines -l 127.0.0.1:0 -p "$(address "$dir/sub.err")" \
        <"$dir/lines" 2>"$dir/pub.err" && until_ cmp -s "$dir/lines" "$dir/sub.out"
}

# discover FIRST OTHERS: a node that knows only the first one is told of a third.
discover() {
    dotnet "$(cli "$1")" bootstrap -n compat-d -l 127.0.0.1:0 2>"$dir/first.err" &
    pids+=($!)
    until_ has_address "$dir/first.err" || return 1
    local first third
    first=$(address "$dir/first.err")
    dotnet "$(cli "$2")" sub -n compat-d -S s -l 127.0.0.1:0 -p "$first" >/dev/null 2>"$dir/third.err" &
    pids+=($!)
    until_ has_address "$dir/third.err" || return 1
    third=$(address "$dir/third.err")
    dotnet "$(cli "$1")" peers -n compat-d -l 127.0.0.1:0 -p "$first" --watch --json >"$dir/peers.out" 2>"$dir/peers.err" &
    pids+=($!)
    until_ grep -sq "${third%%@*}" "$dir/peers.out"
}

# map FIRST OTHER: the first writes to a map that the other watches, and then reads all of it as a late member.
map() {
    dotnet "$(cli "$2")" map watch prices --member --wait ${patience}s -n compat-m -l 127.0.0.1:0 >"$dir/watch.out" 2>"$dir/watch.err" &
    pids+=($!)
    until_ has_address "$dir/watch.err" || return 1
    local there=(--wait ${patience}s -n compat-m -l 127.0.0.1:0 -p "$(address "$dir/watch.err")")
    timeout $patience dotnet "$(cli "$1")" map set prices tea 3 "${there[@]}" 2>"$dir/set.err" \
        && until_ grep -sq 'tea.3' "$dir/watch.out" \
        && [ "$(timeout $patience dotnet "$(cli "$1")" map get prices tea "${there[@]}" 2>"$dir/get.err")" = 3 ]
}

agree() { # three rosters of three, and enough writes on every member
    local i
    for i in 1 2 3; do
        [ "$(grep '^roster ' "$dir/$i.out" | tail -n 1 | wc -w)" -eq 4 ] && [ "$(grep -c '^ack ' "$dir/$i.out")" -ge 50 ] || return 1
    done
}

# group TREE TREE TREE: three replicas write and read; in the end all of them hold the same log.
group() {
    local i contact=()
    for i in 1 2 3; do
        mkfifo "$dir/$i.in"
        dotnet "${!i}/Mosaik.EndToEnd.Member/release/Mosaik.EndToEnd.Member.dll" compat-g 3 "member $i" "${contact[@]}" \
            <"$dir/$i.in" >"$dir/$i.out" 2>"$dir/$i.err" &
        pids+=($!)
        eval "exec $((i + 3))>\"$dir/$i.in\""
        until_ grep -sq '^address ' "$dir/$i.out" || return 1
        contact=("$(sed -n '1s/^address //p' "$dir/1.out")")
    done
    until_ agree || return 1
    for i in 4 5 6; do echo stop >&$i; done
    for i in 1 2 3; do until_ grep -sq '^stopped' "$dir/$i.out" || return 1; done
    for i in 4 5 6; do echo all >&$i; done
    for i in 1 2 3; do until_ grep -sq '^all ' "$dir/$i.out" || return 1; done
    [ "$(grep -h '^all ' "$dir"/[123].out | sort -u | wc -l)" -eq 1 ]
}

has_sold() { [ "$(grep -c '^ack ' "$dir/$1.out")" -ge "$2" ]; }

# start_contender NUMBER DIRECTORY: starts or restarts one of three replicas, with the program in that directory.
start_contender() {
    local peers
    peers=$(sed -n 's/^address //p' "$dir"/[123].out)
    dotnet "$2/Mosaik.EndToEnd.Member.dll" contend "$1" "$dir/shop/$1" $peers >"$dir/$1.out" 2>>"$dir/$1.err" &
    pids[$1]=$!
    until_ grep -q '^address ' "$dir/$1.out"
}

stop_contender() { kill "${pids[$1]}" && wait "${pids[$1]}" && cat "$dir/$1.out" >>"$dir/all.out" && : >"$dir/$1.out"; }

all_sell() {
    local i
    for i in 1 2 3; do until_ has_sold $i $(($(grep -c '^ack ' "$dir/$i.out") + 400)) || return 1; done
}

# Three replicas roll to this version and back. Each must progress in every mix, and the acknowledged ids must have no gap or duplicate.
contend() {
    local current=$new/Mosaik.EndToEnd.Member/release former=$old/Mosaik.EndToEnd.Member/release program i
    rm -rf "$dir/shop" && mkdir "$dir/shop" && touch "$dir"/{1,2,3}.out
    for i in 1 2 3; do start_contender $i "$former" || return 1; done
    for program in "$current" "$former"; do
        for i in 1 2 3; do all_sell && stop_contender $i && start_contender $i "$program" || return 1; done
    done
    all_sell && touch "$dir/shop/stop" || return 1
    for i in 1 2 3; do until_ grep -q '^stopped' "$dir/$i.out" || return 1; done
    sed -n 's/^ack //p' "$dir"/{all,1,2,3}.out | sort -n | awk '$1 != NR { exit 1 }'
}

streams() {
    stream "$old" "$new"; verdict 'streams: released -> this' $?
    stream "$new" "$old"; verdict 'streams: this -> released' $?
}

members() {
    discover "$old" "$new"; verdict 'discovery: through a released node' $?
    discover "$new" "$old"; verdict 'discovery: through a node of this version' $?
    map "$old" "$new"; verdict 'a map: released writes, this keeps it' $?
    map "$new" "$old"; verdict 'a map: this writes, released keeps it' $?
    group "$old" "$new" "$old"; verdict 'a group of released, this, released' $?
    group "$new" "$old" "$new"; verdict 'a group of this, released, this' $?
}

has_tables() { git merge-base --is-ancestor $without_levels "$released"; }

# run_test NAME DIRECTORY ARGUMENT...: runs the selected end-to-end tests, of which there must be at least one.
run_test() {
    dotnet "$2/Mosaik.EndToEnd.Tests.dll" -noLogo -noColor "${@:3}" >"$dir/test.log" 2>&1 \
        && grep -q 'Total: [1-9]' "$dir/test.log" || { cat "$dir/test.log" && false; }
    verdict "$1" $?
    list_skips "$dir/test.log"
}

# deployed NAME METHOD: runs a test of DeploymentTests, which operates three durable replicas.
deployed() {
    ! has_tables || local -x MOSAIK_RELEASED_CLI=$(cli "$old")
    MOSAIK_RELEASED_SERVICE=$old/$service/release/$service.dll run_test "$1" "$new/Mosaik.EndToEnd.Tests/release" -method "*.$2"
}

beside_rust() {
    local member=Mosaik.EndToEnd.Member/release/Mosaik.EndToEnd.Member.dll code=0
    eng/scenarios/rust-rollback "$old/$member" "$new/$member" >"$dir/rust.log" 2>&1 || { code=1 && cat "$dir/rust.log"; }
    { [ $code -eq 0 ] && grep '^skip  ' "$dir/rust.log"; } || verdict 'upgrade and rollback beside Rust 0.4' $code
}

feature_levels() { deployed 'a feature level and a late learner' Released_members_block_a_feature_level_and_are_refused_after_it; }

# run_nodes COMMIT
run_nodes() {
    use "$1"
    streams
    members
    [ "$1" != $without_rust_4 ] || beside_rust
    [ ! -d "$old/$service" ] || deployed 'durable replicas: upgrade and rollback' An_upgrade_and_a_rollback_lose_no_write
    ! has_tables || deployed 'directories and backups' Released_directories_and_backups_open_whole
}
