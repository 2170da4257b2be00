# The server that knows names is silent, and looking one up takes long: that holds up nobody who leaves.
host a 10.91.0.1/24 && ip -n "$net-a" neigh add 10.91.0.9 lladdr 02:00:00:00:00:09 dev eth0 && echo 'nameserver 10.91.0.9' >"$dir/resolv" || return
start a sh -c 'mount --bind "$0" /etc/resolv.conf && exec "$@"' "$dir/resolv" \
    "${tool[@]}" sub -n t -S lines --dht nodes.example.org:6881 >"$dir/got" 2>"$dir/a.log"
until_ grep -q @ "$dir/a.log" && kill "${pids[0]}" && until_ ended "${pids[0]}" && ! grep -q 'Shutdown took longer\|\[1007\]' "$dir/a.log"
