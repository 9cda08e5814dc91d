#!/bin/sh
# Prints the addresses below the znode SERVICE as a JSON array, and again after each change.
set -eu
. "$(dirname "$0")/recipes.sh"
[ $# = 1 ] || holt_fail 'usage: instances.sh SERVICE'
listing="/children$(escape_path "$1")?include=data&consistency=linearizable"

read_listing() {
	if [ -z "$etag" ]; then
		request "$listing"
	else
		request "$listing&wait=10s" -H "If-None-Match: $etag"
	fi
}

holt_allow no_node request "$listing" # Fail at the start if the path or the login is wrong.

# After a wipe, an ETag can stand for another list, so never repeat a poll that has failed.
# The next read goes to the next member, without an ETag.
holt_retry_seconds=0
etag='' # Each request sets this. It is empty after an error.
printed=''
while true; do
	# A service without a znode has no instances. Status 304 means that nothing has changed.
	if holt_allow no_node read_listing && [ "$code" != 304 ]; then
		addresses=$(field '[.children[]? | select(.auxiliary | not).data] | unique')
		[ "$addresses" = "$printed" ] || printf '%s\n' "$addresses"
		printed=$addresses
	fi
	sleep 1
done
