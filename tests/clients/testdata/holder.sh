# The holt command in $HOLT, configured by its environment. certificates_test.go describes the commands, of which lock must be the first.

read -r _ lock
exec "$HOLT" lock "$lock" --timeout=60s --session-timeout=60s -- sh -c '
	echo ok
	while read -r _ path data; do
		"$HOLT" create "$path/n-" "$data" --sequential --timeout=60s >/dev/null && echo ok || echo "failed $?"
	done'
