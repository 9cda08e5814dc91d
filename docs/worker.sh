#!/bin/sh
# Runs COMMAND for each task that the master of the subtree ROOT assigns to this worker, with the
# task's text as the last argument. After a failure, a task can run twice, but only one exit status
# is recorded. The script exits with status 1 once its session is lost. master.sh lists the znodes.
set -eu
. "$(dirname "$0")/recipes.sh"
[ $# -ge 2 ] || holt_fail 'usage: worker.sh ROOT COMMAND [ARGUMENT...]'
root=${1:?}
root=${root%/}
shift
command -v "$1" >/dev/null || holt_fail "command not found: $1"

# A list has one name on each line. A name may contain spaces and wildcards, but no newline.
set -f
IFS='
'

# join_workers creates both znodes atomically, so the master never sees one without the other.
join_workers() {
	ops=$(jq -n --arg presence "$presence" --arg inbox "$inbox" '{ops: [
		{op: "create", path: $presence, parents: true, mode: "ephemeral"},
		{op: "create", path: $inbox, parents: true}
	]}')
	request /txn -H "Holt-Session: $holt_session" -H 'Content-Type: application/json' -d "$ops"
}

# copy_acl is a jq filter for the response that has an ACL. master.sh explains it.
# shellcheck disable=SC2016
copy_acl='.may as $may | .acl as $all
	| $all | map(select(.scheme != "digest" or (.id | endswith(":x") | not)))
	| if . == $all or any(.scheme == "world" and ($may / "") - (.perms / "") == []) then .
	  else . + [{scheme: "auth", id: "", perms: $may}] end'

# This filter of jq reports whether an ACL gives every permission to everyone.
is_open='.acl == [{scheme: "world", id: "anyone", perms: "cdrwa"}]'

# record_result TASK STATUS fails if this worker counts as dead, because another may have the task.
# The result gets the ACL of a protected task, unless that is hidden, in which case the task has not run.
# An earlier result of the same name is then deleted, because a put would keep its ACL.
record_result() {
	finish="$(holt_op check "$presence"), $(holt_op delete "$inbox/$1")"
	create_result=$(holt_op create "$root/status/$1" "$2")
	if [ -z "$acl" ] || printf '%s\n' "$acl" | jq -e "$is_open" >/dev/null; then
		holt_allow no_auth txn "$finish, $(holt_op put "$root/status/$1" "$2")" ||
			holt_fail "the result of $1 is not confirmed"
		[ "$error" = no_auth ] || return 0 # An earlier result may be protected.
	else
		create_result=$(printf '%s\n' "$create_result" "$acl" | jq -c '.acl = (input | '"$copy_acl"')')
	fi
	delete_earlier=''
	until holt_allow node_exists txn "$finish, $delete_earlier $create_result" && [ -z "$error" ]; do
		if [ "$error" = node_exists ] && [ -z "$delete_earlier" ]; then
			delete_earlier="$(holt_op delete "$root/status/$1"),"
		elif [ "$error" = no_node ] && [ -n "$delete_earlier" ]; then
			delete_earlier='' # Its reader may have just deleted the earlier result.
		elif [ "$error" = no_auth ] || [ "$error" = not_empty ]; then
			printf 'task %s is stuck, because its result is refused\n' "$1" >&2
			return 0
		else
			holt_fail "the result of $1 is not confirmed"
		fi
	done
}

holt_on_exit holt_close_session
holt_open_session
name=worker-$(field .owner) # The last response has the session's unique public name.
presence=$root/workers/$name
inbox=$root/assign/$name
join_workers

# A task may outlast the session's timeout, so renew it in the background until this script exits.
holt_keep_session >/dev/null 2>&1 &

# Each pass sets a one-shot watch as it reads, so any later assignment causes another pass.
while true; do
	holt_watch_children "$inbox"
	for task in $(field '.children[]'); do
		acl=''
		if request "/acl$(escape_path "$inbox/$task")"; then
			acl=$body
			request "/znodes$(escape_path "$inbox/$task")" || true
		fi
		[ -z "$error" ] || [ "$error" = no_auth ]
		exit_status=0
		if [ -z "$error" ] && body_is_intact; then
			command "$@" "$body" || exit_status=$?
		else
			exit_status=126 # As in a shell, this means that the command could not be run.
		fi
		record_result "$task" "$exit_status"
	done
	holt_await_watch
done
