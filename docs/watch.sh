#!/bin/sh
# Prints every change at or below ZNODE. It keeps its position in FILE, and resumes from there.
set -eu
. "$(dirname "$0")/recipes.sh"
[ $# = 2 ] || holt_fail 'usage: watch.sh ZNODE FILE'
stream="/watch$(escape_path "$1")?recursive=true"
file=$2
[ ! -d "$file" ] || holt_fail "$file is a directory"

unset position lineage
if [ -e "$file" ]; then
	read -r position lineage <"$file" || true
fi
position=${position-} # The ID of the last message, which is a zxid.
lineage=${lineage-}   # The cluster to which that position belongs.

# holt responds with a reset to a position that is not a zxid.
ask_for_reset() {
	position=invalid
	lineage=''
}

# A member that lags may send no lineage.
is_another_cluster() {
	[ -n "$lineage" ] && [ -n "$holt_lineage" ] && [ "$lineage" != "$holt_lineage" ]
}

print_messages() {
	while holt_read_message; do
		case $holt_event in
		change | reset) printf '%s %s\n' "$holt_event" "$holt_data" ;;
		esac
		position=$holt_id
		lineage=${holt_lineage:-$lineage}
		echo "$position $lineage" >"$file.new"
		mv -- "$file.new" "$file"
	done
}

follow_one_stream() {
	# A sync finds a member that has caught up. Only a wiped cluster is then behind the position.
	request /sync -X POST || return 0
	if [ "$position" != invalid ] && holt_is_later "${position:-0}" "$holt_zxid"; then
		ask_for_reset
	fi

	holt_open_stream "$stream" -H "Last-Event-ID: $position" || return 0
	if is_another_cluster; then
		ask_for_reset # The cluster was wiped, and has already passed the position.
	else
		print_messages
	fi
	holt_close_stream
}

holt_on_exit holt_close_stream
while true; do
	follow_one_stream
	[ "$error" != bad_arguments ] || exit 1 # Any other error may be temporary.
	sleep 1
done
