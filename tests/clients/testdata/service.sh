# A service with the default settings, on the command line, which is $HOLT. service_test.go describes it.

root=$1
name=$2
scratch=$(mktemp -d -p .)
trap 'kill -- -$$' EXIT # The test makes this script the leader of a process group.

say() { echo "$(date +%s%6N) $*"; }

hold() {
	trap "say ended $1; exit 1" TERM
	say began "$1"
	sleep 3600 &
	wait
}
export -f say hold

# Restarts a command that has lost its lock, as a service manager would.
repeat() { until "$HOLT" "$@"; do sleep 1; done; }

echo "{{get \"$root/config\"}}" >"$scratch/template"
"$HOLT" register "$root/instances/$name" --keep-running -- sleep 3600 &
"$HOLT" render "$scratch/template" --watch -o "$scratch/value" --reload "echo \$(date +%s%6N) value \$(cat $scratch/value)" &
"$HOLT" queue work "$root/jobs" -- true &
repeat elect "$root/election" -- bash -c 'hold election' &
repeat lock "$root/lock" -- bash -c 'hold lock' &
repeat queue take "$root/claim" -- bash -c 'hold claim' &
cat >/dev/null
