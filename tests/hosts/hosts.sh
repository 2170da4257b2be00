# Hosts of one's own (network namespaces on a switch), and the command line on them: what the cases beside this file are made of.
# eng/scenarios/multiple-hosts reads it. A case is a list of commands whose result is its own; 77 ($unable) says that this machine cannot run it.

# lan: a switch that hosts are plugged into.
lan() { ip netns add "$net-lan" && ip -n "$net-lan" link add br0 type bridge && ip -n "$net-lan" link set br0 up; }

# host NAME ADDRESS...: a host on the switch; its name space may be there, with what it has besides.
host() {
    local name=$1 address at_once
    shift
    { [ -e "/run/netns/$net-$name" ] || ip netns add "$net-$name"; } \
        && ip link add eth0 netns "$net-$name" type veth peer name "to-$name" netns "$net-lan" \
        && ip -n "$net-lan" link set dev "to-$name" master br0 up \
        && ip -n "$net-$name" link set lo up && ip -n "$net-$name" link set eth0 up || return
    for address; do
        at_once=() # IPv6 otherwise spends a second on asking whether others have the address
        [[ $address != *:* ]] || at_once=(nodad)
        ip -n "$net-$name" addr add "$address" dev eth0 "${at_once[@]}" || return
    done
}

# on HOST COMMAND...
on() { ip netns exec "$net-$1" "${@:2}"; }

# start HOST COMMAND...: in the background, with this function's input and outputs.
start() {
    ip netns exec "$net-$1" "${@:2}" <&0 &
    pids+=($!)
}

ended() { ! kill -0 "$1" 2>/dev/null; }

# until_ COMMAND...: waits for it to succeed.
until_() {
    local end=$((SECONDS + patience))
    until "$@"; do
        [ $SECONDS -lt $end ] || return 1
        sleep 0.1
    done
}

# subscribe ADDRESS [OPTION...]: the lines that reach host a there go to the file "got".
subscribe() {
    start a "${tool[@]}" sub -n t -S lines -s one -l "$@" >>"$dir/got" 2>"$dir/a.log" && until_ grep -q "^$one@" "$dir/a.log"
}

got() { [ "$(wc -l <"$dir/got")" -eq "$1" ]; }

# publish HOST FROM TO: one line, from an address of the host to one of the subscriber's.
publish() {
    echo hi | on "$1" timeout $patience "${tool[@]}" pub -n t -S lines -l "$2:0" -p "$one@$3:4433" 2>>"$dir/b.log" && return
    echo "nothing gets from $2 to $3" >>"$dir/b.log"
    return 1
}

# meet OPTION...: what host b publishes reaches host a, and neither was told where the other is.
meet() {
    start a "${tool[@]}" sub -n t -S lines "$@" >"$dir/got" 2>"$dir/a.log"
    start b "${tool[@]}" pub -n t -S lines "$@" 2>"$dir/b.log" < <(echo hi)
    until_ got 1
}

# end_socket: the system ends the subscriber's; not every kernel can be asked to.
end_socket() {
    on a ss -Huan 'sport = :4433' | grep -q 4433 || return 1
    reason='this kernel does not end sockets on demand'
    on a ss -HuanK 'sport = :4433' | grep -q 4433 || return $unable
}

# behind NAME KIND ADDRESS: a host, 192.168.1.2, behind a router that has the address on the switch. By KIND the router lets in from
# outside: open, everybody; restricted, whom the host has written to; symmetric, the same, and it uses another port for each of them.
behind() {
    local name=$1 kind=$2 router=r$1 way_out=masquerade way_in=
    [ "$kind" != symmetric ] || way_out='masquerade random'
    [ "$kind" != open ] || way_in='iifname "eth0" meta l4proto udp dnat to 192.168.1.2'
    host "$router" "$3" && ip netns add "$net-$name" \
        && ip link add eth0 netns "$net-$name" type veth peer name inside netns "$net-$router" \
        && ip -n "$net-$name" link set lo up && ip -n "$net-$name" link set eth0 up && ip -n "$net-$router" link set inside up \
        && ip -n "$net-$name" addr add 192.168.1.2/24 dev eth0 && ip -n "$net-$router" addr add 192.168.1.1/24 dev inside \
        && ip -n "$net-$name" route add default via 192.168.1.1 || return
    reason='needs nftables, and a kernel with address translation'
    command -v nft >/dev/null || return $unable
    on "$router" bash -c 'echo 1 >/proc/sys/net/ipv4/ip_forward && nft -f -' 2>"$dir/nft" <<END || return $unable
table ip nat {
    chain out {
        type nat hook postrouting priority srcnat
        oifname "eth0" $way_out
    }
    chain in {
        type nat hook prerouting priority dstnat
        $way_in
    }
}
table ip filter {
    chain in {
        type filter hook input priority filter
        iifname "eth0" ct state new drop
    }
}
END
}

# maps_ports NAME PROGRAM: the router of this host runs miniupnpd.
maps_ports() {
    on "r$1" nft -f - <<END || return
table inet upnp {
    chain miniupnpd {}
    chain prerouting_miniupnpd {}
    chain postrouting_miniupnpd {}
    chain in {
        type nat hook prerouting priority dstnat - 1
        jump prerouting_miniupnpd
    }
}
END
    printf '%s\n' ext_ifname=eth0 listening_ip=inside enable_natpmp=yes enable_upnp=yes secure_mode=yes upnp_table_name=upnp upnp_nat_table_name=upnp \
        uuid=00000000-0000-4000-8000-000000000001 'allow 1024-65535 192.168.1.0/24 1024-65535' >"$dir/miniupnpd.conf"
    start "r$1" "$2" -d -f "$dir/miniupnpd.conf" -P "$dir/miniupnpd.pid" >"$dir/router.log" 2>&1
    until_ grep -q 'Listening for NAT-PMP' "$dir/router.log"
}

# relay ADDRESS [OPTION...]: starts a relay on the host "relay", which has the address.
relay() {
    url=http://$1:3340/
    start relay "${tool[@]}" relay --listen "$1:3340" "${@:2}" 2>"$dir/relay.log"
    until_ grep -q started "$dir/relay.log"
}

# relayed: bytes that have left the relay.
relayed() { on relay cat /sys/class/net/eth0/statistics/tx_bytes; }

# direct: whether what is published goes past the relay. Sends 1 MB on the open pipe "lines".
direct() {
    local before
    before=$(relayed)
    for _ in {1..100}; do printf '%010000d\n' 0 >&$lines; done
    sent=$((sent + 100))
    until_ got $sent && [ $(($(relayed) - before)) -lt 500000 ]
}
