#!/bin/sh
# Adds one to the integer in ZNODE, and prints the result.
set -eu
. "$(dirname "$0")/recipes.sh"
[ $# = 1 ] || holt_fail 'usage: counter.sh ZNODE'
counter="/znodes$(escape_path "$1")"

# If a member fails, request moves to the next one, and its write is still applied only once.
while true; do
	request "$counter?consistency=linearizable"
	body_is_intact           # This fails if the value has a zero byte.
	old=$(printf %s "$body") # This drops a final newline.
	new=$(plus 1 "$old")     # Unlike $((...)), plus never runs stored text as code.
	holt_allow bad_version request "$counter" -X PUT -H "If-Match: ${etag:?}" -d "$new"
	[ "$error" = bad_version ] || break # Start again only if another client wrote first.
done
echo "$new"
