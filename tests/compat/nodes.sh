# The parts of eng/compat in which the release's own builds of its programs run together with today's. The word "old" or "new" selects a build.

# The commands serve on loopback without a network key. Releases up to 0.3 ignore this variable.
export MOSAIK_RUST_COMPATIBLE=true

cli() { [ "$1" = new ] && [ -n "${MOSAIK_PROGRAMS-}" ] && echo "$MOSAIK_PROGRAMS/Mosaik.Cli.dll" || program "$1" Mosaik.Cli; }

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

# group BUILD BUILD BUILD: three replicas write and read; in the end all of them hold the same log.
group() {
    local i contact=()
    for i in 1 2 3; do
        mkfifo "$dir/$i.in"
        dotnet "$(program "${!i}" Mosaik.EndToEnd.Member)" compat-g 3 "member $i" "${contact[@]}" \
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

# start_contender NUMBER BUILD: starts or restarts one of three replicas.
start_contender() {
    local peers
    peers=$(sed -n 's/^address //p' "$dir"/[123].out)
    dotnet "$(program "$2" Mosaik.EndToEnd.Member)" contend "$1" "$dir/shop/$1" $peers >"$dir/$1.out" 2>>"$dir/$1.err" &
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
    local version i
    rm -rf "$dir/shop" && mkdir "$dir/shop" && touch "$dir"/{1,2,3}.out
    for i in 1 2 3; do start_contender $i old || return 1; done
    for version in new old; do
        for i in 1 2 3; do all_sell && stop_contender $i && start_contender $i $version || return 1; done
    done
    all_sell && touch "$dir/shop/stop" || return 1
    for i in 1 2 3; do until_ grep -q '^stopped' "$dir/$i.out" || return 1; done
    sed -n 's/^ack //p' "$dir"/{all,1,2,3}.out | sort -n | awk '$1 != NR { exit 1 }'
}

mix_nodes() {
    stream old new; verdict 'streams: released -> this' $?
    stream new old; verdict 'streams: this -> released' $?
    discover old new; verdict 'discovery: through a released node' $?
    discover new old; verdict 'discovery: through a node of this version' $?
    map old new; verdict 'a map: released writes, this keeps it' $?
    map new old; verdict 'a map: this writes, released keeps it' $?
    group old new old; verdict 'a group of released, this, released' $?
    group new old new; verdict 'a group of this, released, this' $?
}

# deploy NAME METHOD: runs a test of DeploymentTests, which operates durable replicas.
deploy() {
    MOSAIK_RELEASED_SERVICE=$(program old Mosaik.EndToEnd.Service) run_tests "$1" dotnet "$(program new Mosaik.EndToEnd.Tests)" -method "*.$2"
}
