# Drives nodes of Rust mosaik (tests/interop/README.md) on the hosts of run.sh. $url names their relay.
declare -A words address

# rust NAME HOST BIND [BOOTSTRAP...]: starts a node. Its answers are in NAME.log, its address is ${address[NAME]}.
rust() {
    local pipe=$dir/$1.words in
    rm -f "$pipe" && mkfifo "$pipe" && exec {in}<>"$pipe" || return
    words[$1]=$in
    start "$2" env RELAY="$url" BIND="$3" LOG="${RUST_LOG:-warn,iroh::address_lookup=off}" "$MOSAIK_RUST_NODE" t "${@:4}" <"$pipe" >"$dir/$1.log" 2>"$dir/$1.errors.log"
    hears "$1" '^address ' && address[$1]=$(sed -n 's/^address \([^,]*\).*/\1/p' "$dir/$1.log")
}

# tell NAME WORDS..., hears NAME PATTERN; ask NAME WORDS... waits until that is done.
tell() { echo "${*:2}" >&"${words[$1]}"; }
hears() { until_ grep -qE -- "$2" "$dir/$1.log"; }
ask() {
    local said=${*:2} # answers repeat the beginning
    tell "$@" && hears "$1" "^(done|failed) ${said:0:60}" && grep -q "^done ${said:0:60}" "$dir/$1.log"
}

# has_functions NAME: the node is one of 0.4. A node of 0.3 does not know the word "entry".
has_functions() { ask "$1" entry && grep -q '^entry ' "$dir/$1.log"; }

# rust_relay HOST: starts iroh's relay on the host's loopback interface.
rust_relay() {
    url=http://127.0.0.1:3340/
    start "$1" "$MOSAIK_RUST_NODE" relay 127.0.0.1:3340 >"$dir/relay.log" 2>&1 </dev/null
    until_ on "$1" bash -c ': >/dev/tcp/127.0.0.1/3340' 2>/dev/null
}
