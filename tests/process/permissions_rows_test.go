package process

// These are the tables of permissions_test.go. The permissions in each row are those that docs/reference/permissions.md demands.

const (
	// then separates two requests of a row.
	then = "\n---\n"
	// inSession is the header line of a request that belongs to the caller's session.
	inSession = "\nHolt-Session: $SESSION"
	// withKey is the header line of a write with an idempotency key.
	withKey = "\nIdempotency-Key: key-$N"
	// importedLines is an export that changes the data of its target, and adds a child.
	importedLines = `{"path":"/old","data":"imported"}` + "\n" + `{"path":"/old/new","data":"child"}`
	// pipeImportedLines is the start of a shell pipeline that reads importedLines.
	pipeImportedLines = "echo '" + importedLines + "' | "
	// readableACL is the body of a request that sets an ACL or a policy.
	readableACL = "\n\n" + `{"acl":[{"scheme":"world","id":"anyone","perms":"ra"}]}`
)

var routePermissions = []permissionRow{
	{givenLeaf, "r", "GET /v1/znodes$P" + then + "HEAD /v1/znodes$P" + then + "GET /v1/znodes$P?at=$CREATED&format=json", 0},
	{givenLeaf, "r", "GET /v1/znodes$P?wait=10ms\nIf-None-Match: \"1.$CREATED\"", 0},
	{givenNothing, "r", "GET /v1/znodes$P?wait=10ms", isRejected | onlyPolicies},
	{givenLeaf, "w", "PUT /v1/znodes$P\n\nnew" + then + "PUT /v1/znodes$P?parents=true\n\nnewer", 0},
	{givenLeaf, "rw", "PUT /v1/znodes$P\nIf-Match: 1" + withKey + "\n\nnew" + then + "PUT /v1/znodes$P\nIf-Match: 1" + withKey + "\n\nnew", 0},
	{givenLeaf, "rw", "PUT /v1/znodes$P\nIf-Match: 0\n\nnew", isRejected},
	{givenNothing, "r", "PUT /v1/znodes$P/missing/child\nIf-Match: *\n\nnew", isRejected | onlyPolicies},
	{givenNothing, "c", "PUT /v1/znodes$P\nIf-None-Match: *\n\nnew", replacesRoot},
	{givenNothing, "c", "PUT /v1/znodes$P/a/b?parents=true&ttl=1h\n\nnew", replacesRoot},
	{givenNothing, "c", "POST /v1/znodes$P?mode=ephemeral" + inSession, replacesRoot},
	{givenLeaf, "c", "POST /v1/znodes$P/n-?mode=persistent_sequential&acl=world:anyone:r", 0},
	{givenLeaf, "d", "DELETE /v1/znodes$P\nIf-Match: 1", replacesRoot},
	{givenTree, "rd", "DELETE /v1/znodes$P?recursive=true", replacesRoot},
	{givenTree, "r", "GET /v1/children$P?include=stat,data" + then + "HEAD /v1/children$P" + then + "GET /v1/children$P?at=$CREATED", 0},
	{givenTree, "r", "GET /v1/find$P?text=leaf", 0},

	{givenTree, "r", "GET /v1/tree$P?include=data,acl" + then + "HEAD /v1/tree$P" + then + "GET /v1/tree$P?count=true", 0},
	{givenDeleted, "r", "GET /v1/tree$P?at=$CREATED&include=data", 0},
	{givenNothing, "c", "PUT /v1/tree$P\n\n" + importedLines, replacesRoot},
	{givenNothing, "c", "PUT /v1/tree$P?parents=true" + withKey + "\n\n" + importedLines + then + "PUT /v1/tree$P?parents=true" + withKey + "\n\n" + importedLines, replacesRoot},
	{givenTree, "c", "PUT /v1/tree$P/a/missing/new?parents=true\n\n" + importedLines, 0},
	{givenTree, "c", "PUT /v1/tree$P/missing/new\n\n" + importedLines, isRejected},
	{givenTree, "crw", "PUT /v1/tree$P?replace=true\n\n" + importedLines, 0},
	{givenQueue, "rw", "PUT /v1/tree$P?replace=true\n\n" + `{"path":"/old","data":"imported","created":4}`, 0},

	{givenTree, "r", "GET /v1/documents$P" + then + "HEAD /v1/documents$P" + then + "GET /v1/documents$P?at=$CREATED", 0},
	{givenNothing, "rc", "PUT /v1/documents$P" + withKey + "\n\n" + `{"a":{"b":1}}`, replacesRoot},
	{givenTree, "rw", "PUT /v1/documents$P\n\n" + `{".":"new"}`, 0},
	{givenTree, "rcd", "PUT /v1/documents$P?prune=true\n\n" + `{"c":1}`, 0},
	{givenTree, "rw", "PATCH /v1/documents$P\n\n" + `{"base":{"a":{"b":"leaf"}},"document":{"a":{"b":"new"}}}`, 0},

	{givenDeleted, "r", "GET /v1/history$P?recursive=true&include=data", 0},
	{givenTree, "a", "DELETE /v1/history$P", 0},
	{givenDeleted, "a", "DELETE /v1/history$P?recursive=true", 0},
	{givenTree, "rw", "POST /v1/revert$P?to=$CREATED&recursive=true", 0},
	{givenDeleted, "rc", "POST /v1/revert$P?to=$CREATED&recursive=true", replacesRoot},

	{givenLeaf, "r", "GET /v1/acl$P" + then + "HEAD /v1/acl$P", 0},
	{givenLeaf, "a", "PUT /v1/acl$P" + readableACL + then + "GET /v1/acl$P", 0},
	{givenLeaf, "r", "GET /v1/policies$P" + then + "GET /v1/policies$P?all=true", onlyPolicies | variesByCaller},
	{givenLeaf, "a", "PUT /v1/policies$P/a" + readableACL + then + "DELETE /v1/policies$P/a", onlyPolicies},
	{givenQuota, "r", "GET /v1/quotas$P", 0},

	{givenTree, "r", "POST /v1/txn\n\n" + `{"ops":[{"op":"get","path":"$P"},{"op":"children","path":"$P"},{"op":"check","path":"$P","version":1}]}`, 0},
	{givenLeaf, "w", "POST /v1/txn\n\n" + `{"ops":[{"op":"set","path":"$P","data":"new","version":1}]}`, 0},
	{givenLeaf, "cd", "POST /v1/txn\n\n" + `{"ops":[{"op":"delete","path":"$P"},{"op":"create","path":"$P","parents":true}]}`, replacesRoot},
	{givenLeaf, "w", "POST /v1/pipeline\n\n" + `{"op":"set","path":"$P","data":"new","version":1}`, variesByCaller},

	{givenNothing, "c", "POST /v1/locks$P?wait=1s" + inSession, replacesRoot},
	{givenLeaf, "cd", "POST /v1/locks$P" + inSession + then + "DELETE /v1/locks$P?fencing_token=$TOKEN" + inSession, 0},
	{givenLock, "cd", "POST /v1/locks$P?wait=10ms&holder=h" + inSession + withKey + then + "DELETE /v1/locks$P?holder=h" + inSession, 0},
	{givenLock, "r", "GET /v1/locks$P" + then + "HEAD /v1/locks$P" + then + "GET /v1/locks?all=true&path=$P", 0},
	{givenNothing, "c", "POST /v1/queues$P\n\njob", replacesRoot},
	{givenQueue, "r", "GET /v1/queues$P?wait=1s", 0},
	{givenQueue, "crd", "POST /v1/claims$P?ttl=1m" + then + "DELETE /v1/queues$ITEM?fencing_token=$TOKEN", 0},
	{givenQueue, "crd", "POST /v1/claims$P?ttl=1m" + then + "DELETE /v1/queues$ITEM?fencing_token=$TOKEN&to=$P/failed\n\nreason", 0},
	{givenQueue, "crd", "DELETE /v1/queues$ITEM?to=$P/next", 0},
	{givenQueue, "crd", "POST /v1/claims$P" + inSession + withKey + then + "DELETE /v1/claims$ITEM?fencing_token=$TOKEN&delay=1h\n\nwhy", 0},
	{givenQueue, "crdw", "POST /v1/claims$P?ttl=1m" + then + "PUT /v1/claims$ITEM?fencing_token=$TOKEN", 0},

	{givenLeaf, "r", "GET /v1/watch$P?since=$CREATED&once=true" + then + "GET /v1/watch?path=$P&recursive=true&since=$CREATED&once=true", variesByCaller},
	{givenLeaf, "r", "GET /v1/changed$P?since=$CREATED" + then + "GET /v1/changed$P?since=$CREATED&document=true", variesByCaller},
	{givenLeaf, "rw", "POST /v1/sessions/$SESSION/watches\n\n" + `{"path":"$P","mode":"persistent"}` + then +
		"GET /v1/sessions/$SESSION/watches" + then + "GET /v1/watches?path=$P" + then + "PUT /v1/znodes$P" + then +
		"GET /v1/sessions/$SESSION/events?once=true&since=$CREATED" + then + "DELETE /v1/sessions/$SESSION/watches?path=$P&mode=persistent", variesByCaller},
	{givenNothing, "", "POST /v1/sessions" + then + "POST /v1/sessions/$ID/keepalive" + then + "POST /v1/keepalive\n\n[\"$ID\"]" + then +
		"GET /v1/sessions/$ID" + then + "DELETE /v1/sessions/$ID" + then + "GET /v1/sessions" + then + "GET /v1/streams", variesByCaller},
	{givenNothing, "", "GET /v1/users/$USER" + then + "POST /v1/users/$USER/tokens\n\n{}" + then + "DELETE /v1/users/$USER/tokens/$ID" + then +
		"GET /v1/users/$USER/tokens" + then + "GET /v1/whoami?path=$P", variesByCaller},
	{givenNothing, "", "POST /v1/sync" + then + "GET /v1/cluster" + then + "GET /v1/limits" + then + "GET /livez" + then + "GET /readyz" + then +
		"GET /metrics" + then + "GET /openapi.yaml" + then + "GET /ui/" + then + "GET /\nAccept: text/html", variesByCaller},

	{givenNothing, "monitor", "GET /v1/cluster?verbose=true" + then + "GET /v1/cluster/samples" + then + "GET /v1/clients" + then +
		"GET /v1/diagnosis" + then + "GET /v1/diagnosis/timeline" + then + "GET /v1/diagnosis/bundle", variesByCaller},
	{givenNothing, "backup", "GET /v1/snapshot", variesByCaller},
	{givenNothing, "root", "PUT /v1/users/user-$N\n\n{}" + then + "GET /v1/users" + then + "DELETE /v1/users/user-$N", variesByCaller},
	{givenLeaf, "root", "PUT /v1/quotas$P\n\n" + `{"count":10}` + then + "DELETE /v1/quotas$P", 0},
	{givenNothing, "root", "DELETE /v1/sessions?name=absent" + then + "POST /v1/cluster/upgrade" + then + "POST /v1/cluster/init", variesByCaller},
	{givenNothing, "root", "POST /v1/cluster/members\n\n" + `{"id":"$NAME","raft_addr":"$RAFT","url":"$URL"}`, variesByCaller},
	{givenNothing, "root", "DELETE /v1/cluster/members/absent" + then + "POST /v1/cluster/leader\n\n" + `{"id":"absent"}` + then +
		"PUT /v1/snapshot\n\nno backup", isRejected | variesByCaller},
}

var subcommandsWithoutRows = []string{
	// These send no request to the caller's cluster.
	"serve", "check", "recover", "readdress", "demo master-worker", "snapshot ls", "snapshot verify", "snapshot inspect",
	"digest", "certs", "completion", "man", "help", "version",
	// This needs the pods of a StatefulSet, and uses the routes of the other subcommands of "cluster".
	"cluster resize",
}

var subcommandPermissions = []permissionRow{
	{givenTree, "r", `holt get $P; holt get --at $CREATED $P; holt get --wait 1m $P; holt get --document $P`, 0},
	{givenTree, "r", `holt stat $P; holt ls -l $P; holt ls -R $P; holt find leaf $P`, 0},
	{givenNothing, "c", `holt create --parents --acl world:anyone:cdrwa $P/a/b new`, replacesRoot},
	{givenNothing, "c", `holt set --parents $P/a new`, replacesRoot},
	{givenNothing, "c", `holt set --acl world:anyone:r $P new`, replacesRoot | inSample},
	{givenLeaf, "w", `holt set $P new`, 0},
	{givenLeaf, "wa", `holt set --acl world:anyone:rw $P new`, 0},
	{givenLeaf, "rw", `holt set --version 1 $P new; holt set --tag 2.$CREATED $P newer; holt set --existing $P newest`, 0},
	{givenLeaf, "rw", `echo 'echo edited >"$1"' >editor; EDITOR='sh editor' holt edit $P`, inSample},
	{givenLeaf, "d", `holt rm --version 1 $P`, replacesRoot},
	{givenTree, "rd", `holt rm -r $P`, replacesRoot},
	{givenTree, "rd", `holt rm -r --batch $P`, replacesRoot},
	{givenTree, "rc", `holt cp $P/a $P/c`, 0},
	{givenTree, "rcd", `holt mv --parents $P/a $P/c/d`, 0},
	{givenQueue, "rc", `holt cp --force $P $Q`, replacesRoot},
	{givenQueue, "rcd", `holt mv --force $P $Q`, replacesRoot | inSample},
	{givenLeaf, "w", `holt txn '[{"op":"set","path":"'$P'","data":"new","version":1}]'`, 0},
	{givenLeaf, "w", `echo '{"op":"set","path":"'$P'","data":"new"}' | holt pipeline`, 0},
	{givenTree, "r", `printf 'ls %s\nget %s\n' $P $P | holt shell`, 0},

	{givenNothing, "rc", `echo 'item-0000000007: job' | holt apply $P - >/dev/null 2>&1; holt queue put $P next`, replacesRoot | inSample},
	{givenTree, "rw", `echo 'a: {b: new}' | holt apply $P - --diff`, 0},
	{givenTree, "rcd", `echo 'c: new' | holt apply $P - --prune`, 0},
	{givenTree, "r", `holt export $P -o export; holt diff @export $P; holt export $P --format yaml`, 0},
	{givenNothing, "c", pipeImportedLines + `holt import $P --parents`, replacesRoot | inSample},
	{givenNothing, "r", pipeImportedLines + `holt import $P --dry-run`, onlyPolicies | inSample},
	{givenTree, "crw", pipeImportedLines + `holt import $P --replace`, 0},
	{givenDeleted, "r", `holt history list -R --diff $P`, 0},
	{givenTree, "a", `holt history erase -R $P`, 0},
	{givenTree, "rw", `holt revert $P --to $CREATED`, 0},
	{givenDeleted, "rc", `holt revert -R $P --to $CREATED`, replacesRoot},
	{givenLeaf, "r", `holt watch $P --since $CREATED --once --data`, 0},
	{givenTree, "r", `echo '{{get "'$P'"}} {{exists "'$P'/absent"}} {{tree "'$P'"}}' | holt render -`, 0},

	{givenNothing, "crd", `holt lock $P -- echo held`, replacesRoot},
	{givenLock, "crd", `holt lock $P --wait 0s --conflict-exit-code 0 -- echo held`, 0},
	{givenLeaf, "crd", `holt elect $P --data me -- echo elected`, 0},
	{givenLock, "r", `holt locks $P`, variesByCaller},
	{givenNothing, "crw", `holt once $P --every 1h -- echo first; holt once $P --every 1h -- echo second`, replacesRoot | inSample},
	{givenLeaf, "cd", `holt register $P/one --data up -- holt get --wait 1m $P/one --user root --password-file root-password`, 0},
	{givenNothing, "c", `holt queue put $P job`, replacesRoot},
	{givenQueue, "r", `holt queue status $P`, 0},
	{givenQueue, "crd", `holt queue take $P`, 0},
	{givenQueue, "crdw", `holt queue work $P --wait 0s -- cat`, 0},
	{givenQueue, "crdw", `holt queue take $P --dead-letter $Q --max-attempts 1 -- false`, replacesRoot | isRejected},
	{givenQueue, "crd", `holt create $P/next; holt queue retry $ITEM $P/next`, 0},
	{givenNothing, "cd", `holt barrier raise $P; holt barrier lift $P`, replacesRoot},
	{givenDeleted, "r", `holt barrier wait $P`, 0},
	{givenNothing, "crdw", `holt barrier together $P 1 -- echo together`, replacesRoot},

	{givenLeaf, "a", `holt acl get $P; holt acl set $P world:anyone:r`, 0},
	{givenTree, "ra", `holt acl set -R $P world:anyone:ra`, 0},
	{givenLeaf, "r", `holt policy get $P; holt policy ls $P; holt whoami $P`, onlyPolicies | variesByCaller},
	{givenLeaf, "a", `holt policy set $P/a world:anyone:a; holt policy rm $P/a`, onlyPolicies | variesByCaller},
	{givenQuota, "r", `holt quota get $P; holt quota ls $P`, 0},
	{givenNothing, "", `s=$(holt session open); holt session keepalive $s; holt session show $s; holt session ls; holt session close $s`, variesByCaller},
	{givenNothing, "", `holt token create $USER; holt token revoke $USER $(holt token ls $USER | awk 'END {print $1}')`, variesByCaller},
	{givenNothing, "", `holt user passwd $USER --new-password-file password; holt cluster status; holt health $URL`, variesByCaller},

	{givenNothing, "monitor", `holt status; holt top; holt doctor || [ $? = 11 ]`, variesByCaller},
	{givenNothing, "backup", `holt snapshot save backup`, variesByCaller},
	{givenNothing, "root", `holt user add user-$N --no-password; holt user groups user-$N group; holt user ls; holt user rm user-$N`, variesByCaller},
	{givenNothing, "root", `holt access export >access.yaml; holt access apply access.yaml`, variesByCaller},
	{givenLeaf, "root", `holt quota set $P --count 10; holt quota rm $P`, 0},
	{givenNothing, "root", `holt session kill $(holt session show $(holt session open) --json | grep -o 's[0-9]\{7,\}' | head -1)`, variesByCaller},
	{givenNothing, "root", `holt cluster add $NAME $RAFT $URL; holt cluster promote $NAME; holt cluster upgrade; holt cluster init`, variesByCaller},
	{givenNothing, "root", `holt cluster remove absent || holt cluster demote absent || holt cluster transfer absent`, isRejected},
	{givenNothing, "root", `holt snapshot save backup >/dev/null 2>&1; holt snapshot restore backup`, isRejected | variesByCaller},
	{givenNothing, "root", `holt bench --work read --clients 1 --keys 1 --duration 50ms --warmup 10ms`, variesByCaller},
}
