# A host behind a symmetric router with miniupnpd, which hears one protocol after the other. The node has it forward a port, is reached there
# without the relay, and gives the port back. MOSAIK_MINIUPNPD names the program. It takes no private addresses for public ones.
reason='needs miniupnpd, built for nftables'
daemon=${MOSAIK_MINIUPNPD:-$(command -v miniupnpd)} || return $unable
host relay 11.97.0.9/24 && behind a symmetric 11.97.0.1/24 && relay 11.97.0.9 && maps_ports a "$daemon" || return
forwarded() { on ra nft list table inet upnp | grep -q 'dnat.*192.168.1.2'; }
sent=0
# What it does not hear: nothing; version 2, which is PCP; all at the port of both.
for turn in 'PCP:udp dport 9' 'NAT-PMP:udp dport 5351 @th,64,8 2' 'UPnP:udp dport 5351'; do
    on ra nft add rule ip filter in "${turn#*:}" drop || return
    start a env MOSAIK_LOG=info "${tool[@]}" sub -n t -S lines -s one -l 0.0.0.0:4433 --relay "$url" >>"$dir/got" 2>"$dir/a.log"
    until_ grep -q "forwards 11.97.0.1:4433 to this node (${turn%%:*})" "$dir/a.log" && forwarded || return
    publish relay 11.97.0.9 11.97.0.1 && until_ got $((++sent)) || return
    kill "${pids[-1]}" && wait "${pids[-1]}" && ! forwarded || return
done
