# Drives the command line, which is $HOLT. driver_test.go describes the commands.

export HOLT_ENDPOINTS=$1
timeout=--timeout=$2ms
session=--session-timeout=$3ms
scratch=$(mktemp -d -p .)
set -o pipefail
trap 'kill -- -$$' EXIT # The test makes this script the leader of a process group.

events() {
	"$HOLT" watch "$1" "$timeout" --recursive --data --initial | while read -r zxid type path data; do
		data=${data//\"/}
		[ "$type" = State ] || [ "$zxid" != "${reset-}" ] || continue # A reset lists the changes that it can derive.
		case $type in
		State) [ "$path" != "$1" ] || echo subscribed ;;
		NodeCreated) echo "event $zxid created $path ${data:-?}" ;;
		NodeDataChanged) echo "event $zxid changed $path ${data:-?}" ;;
		NodeDeleted) echo "event $zxid deleted $path ?" ;;
		reset) reset=$zxid && echo "event $zxid reset" ;;
		esac
	done
}

render() {
	echo "$2" >"$scratch/$1.tmpl"
	"$HOLT" render "$scratch/$1.tmpl" "$timeout" --watch -o "$scratch/$1" --reload "cat $scratch/$1"
}

live() { render live "value {{get \"$1\"}} current"; }

members() { render members "members{{range ls \"$1\"}} {{.Name}}={{.Data}}{{end}}"; }

leader() {
	"$HOLT" elect "$1" "$timeout" --observe --json | sed -uE 's/.*"data": ?"([^"]*)".*"fencing_token": ?([0-9]+).*/leader \2 \1/'
}

register() { "$HOLT" register "$1" "$timeout" "$session" --keep-running -- sh -c 'echo registered; exec sleep 3600'; }

elect() {
	local work='start=$(date +%s%6N); sleep 0.05; echo "elected $HOLT_FENCING_TOKEN $start $(date +%s%6N)"'
	"$HOLT" elect "$1" "$timeout" "$session" --data command -- sh -c "$work"
}

take() { "$HOLT" queue take "$1" "$timeout" "$session" -- echo took; }

lock() {
	local work='echo "held $HOLT_FENCING_TOKEN"; exec sleep 3600'
	{ "$HOLT" lock "$1" "$timeout" "$session" -- sh -c "$work" 2>&1 >&3 | tee "$scratch/lock" >&2; } 3>&1
	echo "lost $(date +%s%6N) $(tr '\n' ' ' <"$scratch/lock")"
}

get() { data=$("$HOLT" get "$1" "$timeout") && echo "got $data"; }

append() { path=$("$HOLT" create "$1/n-" "$timeout" --sequential) && echo "appended $path"; }

submit() {
	local flags=() message status=0
	[ "$1" = new ] || flags=(--idempotency-key "$1")
	message=$("$HOLT" create /submitted/n- "$timeout" --sequential "${flags[@]}" 2>&1) || status=$?
	case $status in
	0) echo submitted ;;
	5) echo "unsettled ${message##* }" ;;
	*) return $status ;;
	esac
}

handle() { "$HOLT" watch "$1" "$timeout" --data --since 0 --exec 'echo "handled $HOLT_DATA"'; }

while read -r name path; do
	{ "$name" "$path" || echo "failed $name $?"; } </dev/null &
done
