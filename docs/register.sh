#!/bin/sh
# Lists ADDRESS below the znode SERVICE for as long as this script runs.
set -eu
. "$(dirname "$0")/recipes.sh"
[ $# = 2 ] || holt_fail 'usage: register.sh SERVICE ADDRESS'
service=$(escape_path "$1")
address=$2

# The name is sequential, so it cannot collide with the znode of an earlier run.
instance="/znodes$service/instance-?mode=ephemeral_sequential&parents=true"

holt_on_exit holt_close_session
while true; do
	holt_open_session
	holt_allow session_expired request "$instance" \
		-H "Holt-Session: $holt_session" --data-raw "$address"
	holt_keep_session # This returns once the session has ended, and the znode with it.
done
