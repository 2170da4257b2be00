# The publisher, which the subscriber has dialled, gets another address. The next line arrives: the connection goes on. If it ended
# in silence, the line would be lost with it.
host a 10.72.0.1/24 && host b 10.72.0.2/24 && subscribe 0.0.0.0:4433 && mkfifo "$dir/lines" || return
exec {lines}<>"$dir/lines"
start b "${tool[@]}" pub -n t -S lines -p "$one@10.72.0.1:4433" <"$dir/lines" 2>"$dir/b.log"
echo before >&$lines && until_ got 1 || return
ip -n "$net-b" addr del 10.72.0.2/24 dev eth0 && ip -n "$net-b" addr add 10.72.0.3/24 dev eth0 || return
echo after >&$lines && until_ got 2
