package crossing

import (
	"bytes"
	"encoding/json/v2"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/internal/service/login"
	"holt/internal/zookeeper/server"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
	"holt/tests/harness"
	"holt/tests/testutil"
)

const (
	// The users. The password of each is its name. Both rows of a cell act as owner, so that only strangers lack permissions.
	superuser = "root"
	owner     = "ann"
	// ownerOnly is the ACL with which rows protect their znodes.
	ownerOnly = "user:" + owner + ":cdrwa"

	// patience is the timeout of sessions, claims and requests. It outlasts a busy machine, and the time that passes during use.
	patience = 5 * time.Minute
	// pastLinger is just long enough for the reaper to delete a container that has been emptied.
	pastLinger = (znode.ContainerLinger + 1000) * time.Millisecond
)

var binary *harness.Binary

func TestMain(m *testing.M) {
	testutil.ClearSettings()
	var err error
	if binary, err = harness.Build(); err != nil {
		log.Fatal(err)
	}
	defer binary.Close()
	m.Run()
}

// world is one member that serves both protocols on loopback, and its clients.
type world struct {
	t             *testing.T
	node          *apitest.Node
	url           string
	zookeeperAddr string
	passwordFile  string

	http, root, stranger *client.Client
	zk, zkStranger       *zk.Conn
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, node: apitest.NewNode(), passwordFile: filepath.Join(t.TempDir(), "password")}
	t.Cleanup(w.node.Close)
	w.check(os.WriteFile(w.passwordFile, []byte(owner), 0o600))
	w.node.SetTime(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli())
	w.node.SetSettings(znode.Settings{HistoryBytes: 16 << 20})

	logger := slog.New(slog.DiscardHandler)
	cfg := w.node.Config()
	cfg.ServiceConfig.Logger = logger
	cfg.HTTPConfig.Logger = logger
	cfg.Login = login.Config{Super: acl.DigestOf(superuser, superuser).Name, Users: usersFile{}}
	var err error
	cfg.Service, err = service.New(cfg.ServiceConfig)
	w.check(err)

	api, err := httpapi.New(cfg.HTTPConfig)
	w.check(err)
	httpServer := httptest.NewServer(api.Handler())
	t.Cleanup(httpServer.Close)
	t.Cleanup(api.EndStreams)
	w.url = httpServer.URL

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	w.check(err)
	status := func() server.Status { return server.Status{Mode: "standalone", ServerID: 1} }
	zookeeperServer := server.Start(server.Config{Service: cfg.Service, Logger: logger, Status: status}, listener)
	t.Cleanup(func() { zookeeperServer.Close() })
	w.zookeeperAddr = listener.Addr().String()

	w.http = w.connect(owner)
	w.root = w.connect(superuser)
	w.stranger = w.connect("")
	w.connectZooKeeper()
	return w
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) connect(user string) *client.Client {
	c, err := client.New(client.Config{Endpoints: []string{w.url}, User: user, Password: user, Timeout: patience})
	w.check(err)
	w.t.Cleanup(c.Close)
	return c
}

// connectZooKeeper opens new sessions for the owner and for the stranger.
func (w *world) connectZooKeeper() {
	open := func() *zk.Conn {
		conn, _, err := zk.Connect([]string{w.zookeeperAddr}, patience, zk.WithLogger(slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo)))
		w.check(err)
		w.t.Cleanup(conn.Close)
		return conn
	}
	w.zk = open()
	w.zkStranger = open()
	w.check(w.zk.AddAuth("digest", []byte(owner+":"+owner)))
}

// reap lets time pass until everything that can expire has done so. A container's time begins when its last child has gone.
func (w *world) reap() {
	const maxDepth = 5
	w.zk.Close()
	w.zkStranger.Close()
	for range maxDepth {
		w.node.Advance(patience + znode.ContainerGrace*time.Millisecond)
	}
	w.connectZooKeeper()
}

// znode returns the znode at path, or nil. It bypasses all permissions.
func (w *world) znode(path string) *znode.Znode {
	state, err := w.node.State()
	w.check(err)
	return state.Tree.Get(znode.MustPath(path))
}

// readLock returns the queue of a lock, for which the Go client has no call.
func (w *world) readLock(path string) (state wire.Lock, err error) {
	req, err := http.NewRequestWithContext(w.t.Context(), http.MethodGet, w.url+"/v1/locks"+path, nil)
	w.check(err)
	req.SetBasicAuth(owner, owner)
	res, err := http.DefaultClient.Do(req)
	w.check(err)
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return state, fmt.Errorf("reading the lock %s: %s", path, res.Status)
	}
	err = json.UnmarshalRead(res.Body, &state)
	return state, err
}

// holt runs a subcommand as the owner, and returns its standard output.
func (w *world) holt(input string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := binary.Command(w.t.Context(), args...)
	cmd.Env = append(cmd.Env, "HOLT_ENDPOINTS="+w.url, "HOLT_USER="+owner, "HOLT_PASSWORD_FILE="+w.passwordFile)
	cmd.Env = append(cmd.Env, "GOMAXPROCS=1", "GOGC=off") // Hundreds of these short processes run.
	cmd.Stdin = strings.NewReader(input)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("holt %s: %w: %s", args[0], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(out), nil
}

// usersFile has only the owner. Its hash is the password itself.
type usersFile struct{}

func (usersFile) Hash(user string) string {
	if user != owner {
		return ""
	}
	return user
}

func (usersFile) Fits(hash, password string) bool { return hash != "" && hash == password }
