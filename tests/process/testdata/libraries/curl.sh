# Runs the scenarios of libraries_test.go with curl.
set -eu
api=$1 path=$2
znode=$api/znodes$path
status() { curl -sS -o body -w '%{http_code}' "$@"; }
curl -sSf -o text "$api/znodes/text"

since=$(curl -sSf -X PUT --etag-save first "$znode?parents=true" | jq .stat.mzxid)
swap() { status -X PUT -H "If-Match: $(cat first)" --data-binary @text "$znode"; }
echo "swap $(swap) $(swap)"

id=$(curl -sSf -X POST "$api/sessions?timeout=5min" | jq -r .id)
renew() { status --json '{}' "$api/sessions/$id/keepalive"; }
echo "session $(renew) $(status -d "$id" "$api/keepalive") $(status -X DELETE "$api/sessions/$id") $(renew)"

changed=$(curl -sSf --etag-compare first --etag-save second "$znode?wait=1m")
echo "poll $changed $(status --etag-compare second "$znode?wait=50ms")"

curl -sSfN -H "Last-Event-ID: $since" "$api/watch$path?include=data&once=true" |
	sed -n 's/^data: //p' | jq -r '.events[]? | "stream " + .data'
