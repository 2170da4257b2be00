# Two hosts behind routers of their own, of each kind, are told a relay and nothing else: a stream works, and a group with
# a third member on the host of the relay.
host relay 10.86.0.9/16 && relay 10.86.0.9 || return
turn=0
for kind in open restricted symmetric; do
    turn=$((turn + 1))
    behind "a$kind" $kind 10.86.$turn.1/16 && behind "b$kind" $kind 10.86.$turn.2/16 || return
    : >"$dir/got"
    start "a$kind" "${tool[@]}" sub -n $kind -S lines -s one --relay "$url" >"$dir/got" 2>"$dir/a.log"
    until_ grep -q "^$one@" "$dir/a.log" || return
    echo hi | on "b$kind" timeout $patience "${tool[@]}" pub -n $kind -S lines -p "$one@$url" --relay "$url" 2>>"$dir/b.log" && until_ got 1 || return
    start "a$kind" "${tool[@]}" map watch things --wait ${patience}s --member -n $kind -p "$one@$url" --relay "$url" >"$dir/map" 2>"$dir/c.log"
    start relay "${tool[@]}" map watch things --wait ${patience}s --member -n $kind -p "$one@$url" --relay "$url" >"$dir/third" 2>"$dir/d.log"
    on "b$kind" timeout $patience "${tool[@]}" map set things color red -n $kind --wait ${patience}s -p "$one@$url" --relay "$url" 2>>"$dir/b.log" \
        && until_ grep -q red "$dir/map" && until_ grep -q red "$dir/third" || return
    on "b$kind" timeout $patience "${tool[@]}" peers -n $kind --wait ${patience}s -p "$one@$url" --relay "$url" >"$dir/peers.log" 2>>"$dir/b.log" || return
    [ $kind != symmetric ] || grep -q 'relayed$' "$dir/peers.log" || return
    # The next turn uses the same identity, of which the relay keeps only one connection.
    kill "${pids[@]: -3}" && wait "${pids[@]: -3}" 2>/dev/null
    pids=("${pids[@]::${#pids[@]}-3}")
done
