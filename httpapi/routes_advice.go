package httpapi

import (
	"cmp"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/go-chi/chi/v5"

	"holt/httpapi/wire"
)

// One of these hints follows the detail of an error for a request that seems to be a guess at the API, often by a user
// of ZooKeeper, Consul or etcd.
const (
	// routeAdvice is for a guess whose purpose is not recognized.
	routeAdvice = wire.HTTPAdvice + "the basic routes are GET, PUT and DELETE /v1/znodes/PATH for data, " +
		"GET /v1/children/PATH to list children, GET /v1/documents/PATH for a subtree, GET /v1/watch/PATH to follow changes, " +
		"and POST /v1/sessions to open a session; /ui/ is the web UI, and /openapi.yaml describes every route"

	childrenAdvice   = wire.HTTPAdvice + "list children with GET /v1/children/PATH"
	subtreeAdvice    = wire.HTTPAdvice + "read a subtree with GET /v1/documents/PATH, or list children with GET /v1/children/PATH"
	watchAdvice      = wire.HTTPAdvice + "follow changes with GET /v1/watch/PATH"
	versionAdvice    = wire.HTTPAdvice + "send the expected version or ETag in the header If-Match"
	existsAdvice     = wire.HTTPAdvice + "the header If-Match: * requires that the znode exists, and If-None-Match: * that it does not"
	sessionAdvice    = wire.HTTPAdvice + "send the session's ID in the header Holt-Session"
	ephemeralAdvice  = wire.HTTPAdvice + "create an ephemeral znode with mode=ephemeral and the session's ID in the header Holt-Session"
	sequentialAdvice = wire.HTTPAdvice + "create a sequential znode with POST and mode=persistent_sequential or mode=ephemeral_sequential"
	keepaliveAdvice  = wire.HTTPAdvice + "renew a session with POST /v1/sessions/ID/keepalive"
	leaseAdvice      = wire.HTTPAdvice + "open a session with POST /v1/sessions, renew it with POST /v1/sessions/ID/keepalive, " +
		"and close it with DELETE /v1/sessions/ID"
	lockAdvice = wire.HTTPAdvice + "acquire a lock with POST /v1/locks/PATH and release it with DELETE, " +
		"both with the session's ID in the header Holt-Session"
	healthAdvice  = wire.HTTPAdvice + "GET /readyz reports whether the member can serve requests, and GET /livez whether it is alive"
	txnAdvice     = wire.HTTPAdvice + "apply several ops atomically with POST /v1/txn"
	syncAdvice    = wire.HTTPAdvice + "POST /v1/sync takes no path, and brings the member's whole tree up to date"
	statAdvice    = wire.HTTPAdvice + "HEAD /v1/znodes/PATH reports whether a znode exists, and GET /v1/znodes/PATH?format=json returns its stat"
	clusterAdvice = wire.HTTPAdvice + "GET /v1/cluster reports the members and the leader"
	statusAdvice  = clusterAdvice + ", and GET /readyz whether this member can serve requests"
	pathAdvice    = wire.HTTPAdvice + "the znode's path belongs in the URL, as in /v1/znodes/PATH, and the body is only its data"

	anyVersionAdvice = wire.HTTPAdvice + "If-Match: * accepts any version, as -1 does in ZooKeeper"
)

// wordSeparators removes the separators within a name, so that prev_index and prevIndex are the same guess.
var wordSeparators = strings.NewReplacer("_", "", "-", "")

func guessedWord(name string) string { return wordSeparators.Replace(strings.ToLower(name)) }

// maxGuessedSegments is the number of segments of an unknown route that are examined. Later ones probably name a znode.
const maxGuessedSegments = 4

// clusterGuess matches a path that consists only of words about the cluster. Next to any other word, a word such as leader
// probably refers to an application's election or znode.
var clusterGuess = regexp.MustCompile(`(?i)^(/(api|v\d|cluster|agent|operator|commands))*` +
	`(/(members?|membership|leader|peers|servers|quorum|ensemble|raft))+(/list|/configuration)?/?$`)

// adviseOnRoute returns the hint for a path that has no route. The first word that it recognizes decides.
func adviseOnRoute(path string) string {
	if clusterGuess.MatchString(path) {
		return clusterAdvice
	}
	segments := strings.SplitN(strings.TrimPrefix(path, "/"), "/", maxGuessedSegments+1)
	sessionHint := "" // After a word for a session, a general word such as status refers to that session.
	for _, segment := range segments[:min(len(segments), maxGuessedSegments)] {
		switch guessedWord(segment) {
		case "kv", "keys", "znode", "znodes", "node", "nodes":
			if !strings.HasSuffix(path, "/kv/txn") { // In any route but this one of etcd, the name of a key follows.
				return routeAdvice
			}
		case "session", "sessions", "lease", "leases":
			sessionHint = leaseAdvice
		case "keepalive", "renew", "heartbeat", "refresh", "touch", "extend":
			return keepaliveAdvice
		case "health", "healthz", "healthy", "healthcheck", "ready", "readyz", "readiness", "live", "livez", "liveness",
			"ping", "ruok":
			return cmp.Or(sessionHint, healthAdvice)
		case "status", "stats", "info", "srvr", "mntr":
			return cmp.Or(sessionHint, statusAdvice)
		case "stat", "exists", "exist", "meta", "metadata":
			if path == "/commands/stat" { // In ZooKeeper's AdminServer, this describes the server.
				return statusAdvice
			}
			return cmp.Or(sessionHint, statAdvice)
		case "txn", "txns", "tx", "multi", "transaction", "transactions", "batch", "bulk":
			return txnAdvice
		case "ls", "list", "children":
			return cmp.Or(sessionHint, childrenAdvice)
		case "sync":
			return syncAdvice
		case "lock", "mutex":
			return lockAdvice
		}
	}
	return cmp.Or(sessionHint, routeAdvice)
}

// adviseOnNearRoute returns the hint for a path that would have a route if its resource were in the singular or in the
// plural, as /v1/znode/x would. Otherwise it returns "".
func (a *API) adviseOnNearRoute(method, path string) string {
	rest, ok := strings.CutPrefix(path, "/v1/")
	if !ok {
		return ""
	}
	resource, _, _ := strings.Cut(rest, "/")
	for _, near := range []string{
		resource + "s", strings.TrimSuffix(resource, "s"), strings.TrimSuffix(resource, "es"),
		strings.TrimSuffix(resource, "y") + "ies", resource + "ren",
	} {
		if route := a.mux.Find(chi.NewRouteContext(), method, "/v1/"+near+rest[len(resource):]); route != "" {
			return wire.HTTPAdvice + "did you mean " + method + " " + routePlaceholders.Replace(route) + "?"
		}
	}
	return ""
}

// routePlaceholders converts a pattern of the router to the notation of the hints.
var routePlaceholders = strings.NewReplacer("*", "PATH", "{id}", "ID", "{name}", "NAME")

// adviseOnMethod returns the hint for a method that a route lacks, or "" if the list of its methods says enough.
func adviseOnMethod(method, path string) string {
	session, isSession := strings.CutPrefix(path, "/v1/sessions/")
	switch {
	case isSession && !strings.Contains(session, "/"):
		return keepaliveAdvice
	case method == "LIST":
		return childrenAdvice
	case strings.HasPrefix(path, "/v1/watch/"):
		return watchAdvice
	case method == http.MethodGet && strings.HasPrefix(path, "/v1/cluster/"):
		return clusterAdvice
	case path == "/":
		return routeAdvice
	}
	return ""
}

// adviseOnParameter returns the hint for an unknown parameter, or "" if the list of the known ones says enough.
func (req *request) adviseOnParameter(name string) string {
	word := guessedWord(name)
	switch {
	case slices.Contains([]string{"session", "sessionid", "sid", "holtsession", "lease", "leaseid"}, word):
		return sessionAdvice
	case req.endpoint.route == znodeRoute && word == "path":
		return pathAdvice
	case !req.isRead():
		return req.adviseOnWriteParameter(word)
	case req.endpoint.route == znodeRoute && isStatWord(word):
		return statAdvice
	case req.endpoint.route == znodeRoute:
		return cmp.Or(adviseOnReadParameter(word), routeAdvice)
	case req.endpoint.route == "/v1/children/*", req.endpoint.route == "/v1/documents/*", req.endpoint.route == "/v1/tree/*":
		return adviseOnReadParameter(word)
	}
	return ""
}

func adviseOnReadParameter(word string) string {
	switch word {
	case "children", "keys", "list", "ls":
		return childrenAdvice
	case "recurse", "recursive":
		return subtreeAdvice
	case "watch", "stream", "follow", "subscribe", "index", "waitindex":
		return watchAdvice
	}
	return ""
}

// adviseOnWriteParameter names only headers that the endpoint accepts.
func (req *request) adviseOnWriteParameter(word string) string {
	isVersion := strings.HasSuffix(word, "version") || strings.HasSuffix(word, "revision") || strings.HasSuffix(word, "index") ||
		slices.Contains([]string{"cas", "v", "rev", "etag", "tag", "ifmatch", "prevvalue"}, word)
	isExistence := strings.Contains(word, "exist") || word == "ifnonematch"
	switch {
	case isVersion && slices.Contains(req.endpoint.preconditions, "If-Match"):
		return versionAdvice
	case isExistence && slices.Contains(req.endpoint.preconditions, "If-None-Match"):
		return existsAdvice
	case req.endpoint.route != znodeRoute:
		return ""
	case isVersion:
		return versionAdvice + " of a PUT"
	case word == "ephemeral":
		return ephemeralAdvice
	case word == "sequential", word == "sequence", word == "seq":
		return sequentialAdvice
	case word == "acquire", word == "release":
		return lockAdvice
	}
	return ""
}

func isStatWord(word string) bool { return word == "stat" || word == "exists" }

// adviseOnGuess adds a hint to the error of a request that has a route, but seems to follow the conventions of another API.
func (req *request) adviseOnGuess(p *problem) {
	switch {
	case strings.Contains(p.Detail, wire.HTTPAdvice):
	case req.failedOnAnyVersion(p):
		p.Detail += anyVersionAdvice
	case req.endpoint.route != znodeRoute:
	case req.isRead():
		req.suggestRoutes(p)
	case p.Code == wire.NodeExists && p.Path == "/":
		p.Detail += pathAdvice
	}
}

// failedOnAnyVersion reports whether the cause of p may be ZooKeeper's version -1 in If-Match.
func (req *request) failedOnAnyVersion(p *problem) bool {
	return (p.Code == wire.BadArguments || p.Code == wire.BadVersion) &&
		slices.Contains(req.endpoint.preconditions, "If-Match") && strings.Trim(req.r.Header.Get("If-Match"), `"`) == "-1"
}

// suggestRoutes adds a hint to the error of a read of a znode that seems to be meant for another route: one whose path
// ends like a request for the children or the stat, or that asks to wait as etcd's watches do.
func (req *request) suggestRoutes(p *problem) {
	lastName := req.path[strings.LastIndexByte(req.path, '/')+1:]
	wait, waits := req.query.get("wait")
	switch {
	case p.Code == wire.NoNode && slices.Contains([]string{"children", "*", "%2A"}, lastName):
		p.Detail += childrenAdvice
	case p.Code == wire.NoNode && isStatWord(lastName):
		p.Detail += statAdvice
	case p.Code != wire.BadArguments:
	case lastName == "" && req.path != "/":
		p.Detail += childrenAdvice
	case waits && (wait == "" || strings.EqualFold(wait, "true")):
		p.Detail += watchAdvice
	}
}
