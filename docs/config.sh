#!/bin/sh
# Keeps FILE equal to the data of ZNODE. After an error or a deletion, the last value stays.
set -eu
. "$(dirname "$0")/recipes.sh"
[ $# = 2 ] || holt_fail 'usage: config.sh ZNODE FILE'
# The value arrives as JSON, because a shell variable cannot hold a zero byte.
poll="/znodes$(escape_path "$1")?format=json&wait=10s&consistency=linearizable"
file=$2
[ ! -d "$file" ] || holt_fail "$file is a directory"
new_file=$file.$$
trap 'rm -f -- "$new_file"' EXIT

print_value() {
	case $(field .encoding) in
	utf8)
		field .data --join-output
		;;
	base64)
		encoded=$(field .data)
		echo "$encoded" | base64 -d
		;;
	*) holt_fail 'the response is not a znode' ;;
	esac
}

# After a wipe, an ETag can stand for another value, so never repeat a poll that has failed.
# The next poll goes to the next member, without an ETag.
holt_retry_seconds=0
etag='' # Each request sets this. It is empty after an error.
while true; do
	if holt_allow no_node request "$poll" -H "If-None-Match: $etag" && [ "$code" = 200 ]; then
		print_value >"$new_file"
		mv -- "$new_file" "$file" # A reader sees either the old value or the complete new one.
	fi
	[ "$error" != bad_arguments ] || exit 1 # Any other error may be temporary.
	sleep 1
done
