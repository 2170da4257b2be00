# Two hosts behind routers of their own, and a relay with a certificate and without STUN, as those of iroh are. They ask it by QUIC where they
# are seen, and soon talk past it.
reason='needs openssl'
command -v openssl >/dev/null || return $unable
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 -subj /CN=10.95.0.9 -addext subjectAltName=IP:10.95.0.9 \
    -keyout "$dir/key.pem" -out "$dir/certificate.pem" 2>"$dir/openssl.log" || return
host relay 10.95.0.9/24 && behind a restricted 10.95.0.1/24 && behind b restricted 10.95.0.2/24 \
    && relay 10.95.0.9 --no-stun --certificate "$dir/certificate.pem" --key "$dir/key.pem" && mkfifo "$dir/lines" || return
exec {lines}<>"$dir/lines"
url=${url/http/https} trusting=(env SSL_CERT_FILE="$dir/certificate.pem" "${tool[@]}")
start a "${trusting[@]}" sub -n t -S lines -s one --relay "$url" >"$dir/got" 2>"$dir/a.log"
until_ grep -q "^$one@" "$dir/a.log" || return
start b "${trusting[@]}" pub -n t -S lines -p "$one@$url" --relay "$url" 2>"$dir/b.log" <"$dir/lines"
echo first >&$lines && sent=1 && until_ got 1 && until_ direct
