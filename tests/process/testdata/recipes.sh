# Workloads for recipes_test.go, which combines them with docs/recipes.sh. Each records its results in files, and
# fails if it sees a violation. ID distinguishes the copies: copy 0 uses the holt command, and the others use curl.

until_stopped() {
	round=0
	until [ -e stop ]; do
		round=$((round + 1))
		"$1" || { echo "$1 failed in copy $ID, round $round: $code $body"; exit 1; }
		sleep 0.2
	done
}

open_session() {
	[ -n "$session" ] || { request -X POST "$H/sessions?timeout=10m" && session=$(field .id); }
}

counter() {
	if [ "$ID" = 0 ]; then increment; else add_one /visitors; fi
	case $? in
	0) echo 1 >>incremented ;;
	5) echo 1 >>unknown ;;
	esac
}

# A holder records its token twice, so the file is out of order if two holds overlap.
record_hold='echo $HOLT_FENCING_TOKEN >>$0; sleep 0.3; echo $HOLT_FENCING_TOKEN >>$0'

# holt itself may give up during an outage.
supervise() {
	"$1" sh -c "$record_hold" "$2"
	case $? in 0 | 124 | 125) ;; *) return 1 ;; esac
}

# The update has no version, so only the lock keeps it from being lost.
lock() {
	[ "$ID" != 0 ] || { supervise holt_lock holders; return; }
	open_session && acquire "$session" /backup "$ID" &&
		request "$H/znodes/total?consistency=linearizable" &&
		HOLT_FENCING_TOKEN=$token sh -c "$record_hold" holders &&
		txn "$fence"',{"op":"set","path":"/total","data":"'$((body + 1))'"}' &&
		echo 1 >>fenced && release "$session" /backup && ! txn "$fence"
}

election() {
	[ "$ID" != 0 ] || { supervise holt_elect leaders; return; }
	open_session && acquire "$session" /scheduler "$ID" &&
		HOLT_FENCING_TOKEN=$token sh -c "$record_hold" leaders &&
		request "$H/locks/scheduler?limit=1&consistency=linearizable" && [ "$(field '.holders[0].data')" = "$ID" ] &&
		release "$session" /scheduler
}

barrier() {
	gate=gate-$ID-$round
	request -X POST "$H/znodes/$gate" || return
	(
		# The barrier outlasts several waits, however slow the machine is.
		for _ in 1 2 3; do request -H 'If-None-Match: *' "$H/znodes/$gate?wait=1s"; done
		touch "$gate" && request -X DELETE "$H/znodes/$gate"
	) &
	pass "/$gate" && [ -e "$gate" ] && pass "/$gate" && echo 1 >>passed
}

remember() { job=$1; }
consume() { take /jobs remember && echo "$job" >>completed; }

queue() {
	put /jobs "$round$ID" && echo "$round$ID" >>queued || return
	consume || true
}

configure() {
	[ $((round % 5)) != 0 ] || request -X DELETE "$H/znodes/settings" || return
	request -X PUT -d "$round" "$H/znodes/settings" && echo "$round" >>configured
}

collect() {
	while request "$H/children/jobs?consistency=linearizable" && [ "$(field '.children | length')" != 0 ]; do
		consume || sleep 1
	done
	holt get --consistency linearizable /visitors >visitors && holt get --consistency linearizable /total >total
}

# Once the lock's znode has been deleted, the session's next entry has the same path as its first.
reuse_entry_path() {
	open_session && acquire "$session" /lock me && stale=$fence && release "$session" /lock && holt rm /lock &&
		acquire "$session" /lock me && txn "$fence" && ! txn "$stale" && [ "$error" = bad_version ]
}


# A request for a busy lock fails with either status, and acquire waits. No session's ID is among curl's arguments.
# This curl shortens each wait, and releases the lock before the second request of acquire.
busy_lock() {
	ann=$(holt session open --session-timeout 10m) && bob=$(holt session open --session-timeout 10m) &&
		acquire "$ann" /busy ann || return 1
	for query in '' '?holder=x'; do
		! request "$H/locks/busy$query" -X POST -H "Holt-Session: $bob" && [ "$error" = locked ] || return 1
	done
	curl() {
		echo "$*" >>arguments
		for argument; do
			shift
			set -- "$@" "${argument%'?wait=10s'}"
		done
		[ "$(grep -c wait=10s arguments)" != 2 ] || holt session close "$ann"
		command curl "$@"
	}
	acquire "$bob" /busy bob && [ "$(grep -c wait=10s arguments)" = 2 ] && release "$bob" /busy && ! grep "$bob" arguments
}
