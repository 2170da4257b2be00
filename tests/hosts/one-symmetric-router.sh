# One host is behind a router that gives each destination another port, the other behind one that lets in whom its host has written to.
# They guess a port, and soon talk past the relay.
host relay 10.96.0.9/24 && behind a symmetric 10.96.0.1/24 && behind b restricted 10.96.0.2/24 && relay 10.96.0.9 && mkfifo "$dir/lines" || return
exec {lines}<>"$dir/lines"
start a "${tool[@]}" sub -n t -S lines -s one --relay "$url" >"$dir/got" 2>"$dir/a.log"
until_ grep -q "^$one@" "$dir/a.log" || return
start b "${tool[@]}" pub -n t -S lines -p "$one@$url" --relay "$url" 2>"$dir/b.log" <"$dir/lines"
echo first >&$lines && sent=1 && until_ got 1 && until_ direct
