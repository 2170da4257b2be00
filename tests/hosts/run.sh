# What scripts share that run cases on hosts of their own: a folder, the count of cases, and tidying up after each. They read it after
# eng/lib/common.sh; on a machine that cannot make hosts it ends them with a line.

export MOSAIK_RUST_COMPATIBLE=true # the nodes have no key, because their hosts have no way out and some cases have Rust nodes
patience=300 # only what hangs takes so long
dir=$(mktemp -d)
unable=77 # what a case returns that this machine cannot run; it sets the reason
net=m$$ pids=() lines='' passed=0 failed=0 skipped=0
trap 'tidy; rm -rf "$dir"' EXIT

tidy() {
    [ -z "$lines" ] || exec {lines}>&-
    lines=
    [ ${#pids[@]} -eq 0 ] || { kill "${pids[@]}"; wait "${pids[@]}"; } 2>/dev/null
    pids=()
    local each
    for each in $(ip netns list 2>/dev/null | grep -o "^$net-[a-z]*"); do ip netns del "$each"; done
    rm -f "$dir"/{got,lines,*.log}
}

# find_tool CONFIGURATION: sets tool to the command line.
find_tool() {
    tool=("${MOSAIK_TOOL-}")
    [ -z "${MOSAIK_TOOL-}" ] || return 0
    build src/Mosaik.Cli "$1"
    tool=(dotnet "$PWD/artifacts/bin/Mosaik.Cli/${1,,}/Mosaik.Cli.dll")
}

# judge NAME COMMAND...: runs a case on a new switch, and prints its line, with $figure if the case has set it.
judge() {
    figure=
    lan && "${@:2}"
    case $? in
        0) passed=$((passed + 1)) && echo "ok    $1${figure:+ ($figure)}" ;;
        "$unable") skipped=$((skipped + 1)) && echo "skip  $1: $reason" ;;
        *) failed=$((failed + 1)) && echo "FAIL  $1" && tail -n 5 "$dir"/*.log | cut -c1-250 ;;
    esac
    tidy
}

finish() {
    echo "$passed passed, $failed failed, $skipped skipped"
    [ $failed -eq 0 ]
}

. tests/hosts/hosts.sh
[ "$(id -u)" -eq 0 ] && command -v ip >/dev/null && command -v ss >/dev/null || skip 'needs root and iproute2'
{ lan && host probe 10.70.0.1/24 fd70::1/64 && on probe true; } 2>"$dir/probe" \
    || skip "hosts cannot be made on this machine: $(tail -n 1 "$dir/probe")"
tidy
