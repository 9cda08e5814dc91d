# shellcheck shell=sh
# Shell functions for holt's HTTP API. recipes.md describes them. They need a POSIX shell, curl 7.84 or later, and jq.
#
#     H=http://127.0.0.1:7070/v1
#     . /usr/share/holt/recipes.sh
#     put /jobs sweep && take /jobs echo
#
# A PATH is the path of a znode, in which %XX stands for a byte, as in a URL. If a name may contain %, pass the result of
# escape_path. Each function returns 0 only if it has succeeded. POSIX has no local variables, so the functions overwrite
# the variables that they assign.

# request CURL_ARGUMENT... sends a request, and repeats it under one idempotency key for up to five minutes. It sets code,
# etag and body from the response, and error to the code of its problem.
request() {
	(repeatable "$@") || { code=000 etag='' body='' error=bad_arguments; return 1; }
	key=$(od -An -N16 -tx1 /dev/urandom | tr -d ' ') end=$(($(date +%s) + 300)) error=''
	while :; do
		reply=$(curl -sS --path-as-is -m 45 -H "Idempotency-Key: ${key:?}" \
			-w '|%{size_download}|%header{etag}|%{http_code}' "$@") || reply='|0||000'
		code=${reply##*|} reply=${reply%|*}
		etag=${reply##*|} reply=${reply%|*}
		holt_bytes=${reply##*|} body=${reply%|*}
		case $code in
		2?? | 304) return 0 ;;
		000 | 429 | 50[0234]) [ "$(date +%s)" -lt "$end" ] || { error=outcome_unknown; return 1; } ;;
		*) error=$(field .code); return 1 ;;
		esac
		sleep 1
	done
}

# field FILTER applies a filter of jq to the last response.
field() { printf %s "$body" | jq -cr "$1"; }

# repeatable CURL_ARGUMENT... fails if curl would read a pipe, because a retry would then send an empty value.
repeatable() {
	option=''
	for word; do
		case "$option $word" in
		'--data-raw '*) file='' ;;
		'--data-urlencode '*@* | '-F '*=[@\<]* | '--form '*=[@\<]*) file=${word#*[@<]} ;;
		*' @'* | *' -'*[dH]@*) file=${word#*@} ;;
		*' -'*[TK]?*) file=${word#*[TK]} ;;
		-*[TK]' '* | '--upload-file '* | '--config '*) file=$word ;;
		*) file='' ;;
		esac
		case $file in - | . | /dev/stdin | /dev/fd/*) false ;; *) [ ! -p "$file" ] ;; esac ||
			{ echo 'request: a retry cannot read a pipe again; save the data to a file first' >&2; return 1; }
		option=$word
	done
}

# escape_path TEXT prints the PATH of the znode that has exactly this path. It encodes every special character, including %.
escape_path() {
	case $1 in
	/*[!/0-9A-Za-z._-]*) jq -rn --arg path "$1" '$path | split("/") | map(@uri) | join("/")' ;;
	/*) printf %s "$1" ;;
	*) echo 'a path must start with /' >&2; return 1 ;;
	esac
}

# url_path PATH prints the path as a part of a URL. It keeps each %XX and encodes the rest, or curl would take /c#d for /c.
url_path() {
	set -- "$(escape_path "$1")"
	[ -n "$1" ] && printf '%s\n' "$1" | sed 's/%25\([0-9A-Fa-f][0-9A-Fa-f]\)/%\1/g'
}

# body_is_intact fails if the last response had a zero byte, which a shell variable cannot hold.
body_is_intact() {
	[ "$(printf %s "$body" | wc -c)" -eq "$holt_bytes" ] || { echo 'the value contains a zero byte' >&2; return 1; }
}

# follow PATH COMMAND runs the command with the znode's value, and again after each change. It waits while the znode does
# not exist, and returns only after an error.
follow() {
	holt_followed=$(url_path "$1") || return
	seen=''
	while request -H "If-None-Match: $seen" "$H/znodes$holt_followed?wait=30s&consistency=linearizable" || [ "$error" = no_node ]; do
		case $code in
		404) seen='' ;;
		200)
			[ "${etag:-$seen}" != "$seen" ] || { echo 'a proxy removes ETags' >&2; return 1; }
			body_is_intact || return
			seen=$etag
			"$2" "$body"
			;;
		esac
	done
	return 1
}

# plus A B prints the sum of two integers. It rejects any other text, which $((...)) would evaluate as code.
plus() {
	# shellcheck disable=SC2003
	expr "$1" + "$2" || [ $? = 1 ] # expr exits with 1 if the sum is 0.
}

# add_one PATH increments a counter, and sets n to the new value.
add_one() {
	holt_path=$(url_path "$1") || return
	until request "$H/znodes$holt_path?consistency=linearizable" && body_is_intact && n=$(plus 1 "$(printf %s "$body")") &&
		request -X PUT -H "If-Match: ${etag:?}" -d "$n" "$H/znodes$holt_path"; do
		[ "$error" = bad_version ] || return
	done
}

# add AMOUNT [ZNODE] tries once to add to a counter with the holt command, and returns its status: 4 if another client wrote
# first, and 5 if the outcome is unknown. The value must be no older than the ETag, so its read is linearizable. ZNODE is a
# path without percent-encoding, as for the holt command.
add() {
	holt_path=${2-/visitors}
	stat=$(holt stat "$holt_path") && n=$(holt get --consistency linearizable "$holt_path") && n=$(plus "$1" "$n") &&
		holt set --tag "$(printf '%s\n' "$stat" | awk '$1 == "tag" { print $2 }')" "$holt_path" -- "$n"
}

# increment [ZNODE] increments a counter with the holt command. It tries again if another client wrote first.
increment() {
	until add 1 "$@"; do
		result=$?
		[ "$result" = 4 ] || return "$result"
	done
}

# acquire SESSION PATH DATA waits until the session holds the lock or leads the election. It sets token, and fence to an
# op that lets a transaction succeed only during this hold.
# shellcheck disable=SC2034 # The caller reads fence.
acquire() {
	token='' fence=''
	holt_path=$(url_path "$2") || return
	while request -H "Holt-Session: $1" --data-raw "${3-}" "$H/locks$holt_path?wait=10s" && [ "$code" = 202 ]; do :; done
	[ "$code" = 200 ] && token=$(field .fencing_token) && fence=$(field '{op: "check", path, czxid: .fencing_token}')
}

# release SESSION PATH releases the hold that acquire has last returned.
release() {
	holt_path=$(url_path "$2") && request -X DELETE -H "Holt-Session: $1" "$H/locks$holt_path?fencing_token=$token"
}

# txn OPS applies a transaction. OPS is JSON: the ops, separated by commas.
txn() { request --json "{\"ops\":[$1]}" "$H/txn"; }

# put PATH TEXT adds an item to a queue. PATH may end with ?acl=ENTRIES.
put() {
	holt_path=$(url_path "${1%%\?acl=*}") || return
	request --data-raw "$2" "$H/queues$holt_path${1#"${1%%\?acl=*}"}"
}

# take PATH COMMAND waits up to 30 s for an item, and runs the command with its text. It renews the claim meanwhile, and
# fails unless it has finished an item. A claim lasts for claim_seconds, or 60 s.
take() {
	holt_path=$(url_path "$1") || return
	request "$H/queues$holt_path?wait=30s&consistency=linearizable" && [ "$(field .ready)" = 1 ] || return
	request --data-raw "$(uname -n):$$" "$H/claims$holt_path?ttl=${claim_seconds:=60}s" && [ "$code" = 200 ] || return
	claim="$holt_path/$(field '.path | split("/")[-1] | @uri')?fencing_token=$(field .fencing_token)"
	while sleep $((claim_seconds / 3)) && kill -0 $$ && request -X PUT "$H/claims$claim"; do :; done >/dev/null 2>&1 &
	renewer=$! failure=''
	# The dot protects a final newline from the command substitution.
	if holt_item=$(field 'select(.encoding == "utf8" and all(.data | explode[]; . != 0)) | .data + "."') && [ -n "$holt_item" ]; then
		"$2" "${holt_item%.}" || failure="exit status $?"
	else
		failure='the item is not text'
	fi
	kill "$renewer" 2>/dev/null || :
	[ -z "$failure" ] || { request -X DELETE -d "$failure" "$H/claims$claim&delay=10s"; return 1; }
	request -X DELETE "$H/queues$claim"
}

# pass PATH waits at a barrier. It succeeds only once holt has confirmed that the znode is gone.
pass() {
	holt_path=$(url_path "$1") || return
	while request -H 'If-None-Match: *' "$H/znodes$holt_path?wait=30s&consistency=linearizable" && [ "$code" = 304 ]; do :; done
	[ "$error" = no_node ]
}
