# Containers start together, and the name of one exists only when it runs: the first does not end, and finds the second.
host a 10.92.0.1/24 && host b 10.92.0.2/24 && : >"$dir/names" && echo 'hosts: files' >"$dir/nsswitch" || return
start a sh -c 'mount --bind "$0/names" /etc/hosts && mount --bind "$0/nsswitch" /etc/nsswitch.conf && exec "$@"' "$dir" \
    "${tool[@]}" sub -n t -S lines -p "$one@second:7001" >"$dir/got" 2>"$dir/a.log"
until_ grep -q "Cannot resolve the host 'second' of peer" "$dir/a.log" && echo '10.92.0.2 second' >>"$dir/names" && echo first >"$dir/lines" || return
start b "${tool[@]}" pub -n t -S lines -s one -l 10.92.0.2:7001 2>"$dir/b.log" <"$dir/lines"
until_ got 1
