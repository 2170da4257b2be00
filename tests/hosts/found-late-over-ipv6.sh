# There is no IPv4, and the cable is plugged in when the search has begun.
host a fd90::1/64 && host b && ip -n "$net-b" link set eth0 down || return
start a "${tool[@]}" sub -n t -S lines --mdns >"$dir/got" 2>"$dir/a.log"
start b "${tool[@]}" pub -n t -S lines --mdns -vv 2>"$dir/b.log" < <(echo hi)
until_ grep -q @ "$dir/a.log" && until_ grep -q 'Started mDNS discovery' "$dir/b.log" || return
ip -n "$net-b" link set eth0 up && ip -n "$net-b" addr add fd90::2/64 dev eth0 nodad && until_ got 1
