// Package ensemble runs real ZooKeeper servers, alone or as a Quorum, for tests that compare holt with ZooKeeper or migrate a tree
// between them. It requires Java and the jar from Debian's zookeeper package, which tests/scripts/install installs. Without them,
// the test is skipped (see package needs). The server stores its files in the test's temporary directory, listens on
// loopback and is killed when the test ends.
package ensemble

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/tests/needs"
)

// Jar is the path of Debian's ZooKeeper jar. Its manifest lists the jars that it depends on.
const Jar = "/usr/share/java/zookeeper.jar"

// loggerJar makes ZooKeeper log to standard error. Without it, Debian's server logs nothing.
const loggerJar = "/usr/share/java/slf4j-simple.jar"

const (
	// readyTime limits how long the server may take to become ready. It is generous because Java can start slowly on a
	// busy machine.
	readyTime = 5 * time.Minute
	// probeTimeout is the timeout of one readiness probe, and probeInterval is the time between probes.
	probeTimeout, probeInterval = 2 * time.Second, 100 * time.Millisecond
	// endTime limits how long the server may take to exit after it is killed.
	endTime = time.Minute
	// sessionTimeout is long enough for the tests' sessions to survive a restart, even if their clients do not
	// reconnect.
	sessionTimeout = readyTime
	shownLog       = 8 << 10
)

// Server is a ZooKeeper server that can be killed and restarted.
type Server struct {
	Addr string // host:port
	Dir  string // ZooKeeper's dataDir; the files are in its version-2 subdirectory
	// Config is the path of the server's zoo.cfg, which is written at each start.
	Config string
	// ClassPath selects the version of ZooKeeper for the next start. The default is Debian's.
	ClassPath string
	// JavaFlags are passed to Java at the next start. The default suits small trees.
	JavaFlags []string

	t          testing.TB
	id         int    // the server's myid in a Quorum; 0 for a standalone server
	peers      string // the lines of zoo.cfg that describe the Quorum
	properties []string
	log        string // path of the log file
	cmd        *exec.Cmd
	done       chan struct{} // closed when cmd has exited
}

// Start starts a server with the given Java properties, each in the form name=value, and waits until it is ready. TTL
// znodes are enabled.
func Start(t testing.TB, properties ...string) *Server {
	t.Helper()
	s := New(t, properties...)
	s.Restart()
	return s
}

// New is like Start, but leaves it to Restart to start the server. Dir does not exist yet.
func New(t testing.TB, properties ...string) *Server {
	t.Helper()
	dir := t.TempDir()
	s := &Server{Addr: freeAddr(t), Dir: filepath.Join(dir, "data"), t: t, log: filepath.Join(dir, "log"),
		Config: filepath.Join(dir, "zoo.cfg"), ClassPath: Jar + ":" + loggerJar,
		JavaFlags: []string{"-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"},
		properties: append([]string{"zookeeper.extendedTypesEnabled=true", "zookeeper.admin.enableServer=false",
			"zookeeper.forceSync=no"}, properties...)} // The tests never crash the machine.
	t.Cleanup(func() {
		s.Kill()
		if t.Failed() {
			output, _ := os.ReadFile(s.log)
			t.Logf("the end of ZooKeeper's log:\n%s", output[max(0, len(output)-shownLog):])
		}
	})
	return s
}

// Log returns everything that the server has logged.
func (s *Server) Log() string {
	text, _ := os.ReadFile(s.log) // There is no log before the first start.
	return string(text)
}

// freeAddr returns an unused address on a random loopback IP. It avoids 127.0.0.1, where outgoing connections could
// take the port.
func freeAddr(t testing.TB) string {
	l, err := net.Listen("tcp", fmt.Sprintf("127.%d.%d.%d:0", 1+rand.IntN(63), rand.IntN(256), 1+rand.IntN(254)))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// Restart kills the server if it is running, and starts it again with the same data directory.
func (s *Server) Restart() {
	s.t.Helper()
	s.launch()
	s.awaitServing()
}

// launch kills the server if it is running, and starts a new process.
func (s *Server) launch() {
	s.t.Helper()
	s.Kill()
	needs.Program(s.t, "java")
	if _, err := os.Stat(Jar); err != nil {
		needs.Missing(s.t, "ZooKeeper (tests/scripts/install installs it)")
	}
	host, port, _ := net.SplitHostPort(s.Addr)
	text := fmt.Sprintf("dataDir=%s\nclientPort=%s\nclientPortAddress=%s\ntickTime=1000\nmaxClientCnxns=0\nmaxSessionTimeout=%d\n",
		s.Dir, port, host, sessionTimeout.Milliseconds())
	mainClass := "org.apache.zookeeper.server.ZooKeeperServerMain"
	if s.id != 0 {
		mainClass = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
		s.writeID()
	}
	if err := os.WriteFile(s.Config, []byte(text+s.peers), 0o600); err != nil {
		s.t.Fatal(err)
	}
	out, err := os.OpenFile(s.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		s.t.Fatal(err)
	}
	defer out.Close()
	args := slices.Clone(s.JavaFlags)
	for _, p := range s.properties {
		args = append(args, "-D"+p)
	}
	s.cmd = exec.Command("java", append(args, "-cp", s.ClassPath, mainClass, s.Config)...)
	s.cmd.Stdout, s.cmd.Stderr = out, out
	if err := s.cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	cmd, done := s.cmd, make(chan struct{})
	s.done = done
	go func() {
		_ = cmd.Wait() // The server is expected to be killed.
		close(done)
	}()
}

// awaitServing waits until the server opens sessions.
func (s *Server) awaitServing() {
	s.t.Helper()
	for deadline := time.Now().Add(readyTime); s.Mode() == ""; {
		select {
		case <-s.done:
			s.t.Fatal("ZooKeeper exited before it was ready")
		case <-time.After(probeInterval):
		}
		if time.Now().After(deadline) {
			s.t.Fatalf("ZooKeeper was not ready within %v", readyTime)
		}
	}
	s.Client().Close()
}

// Mode returns "standalone", "leader" or "follower", or "" if the server is not ready. It uses the srvr command, because a
// server that is still starting may accept a client connection and never respond. The client library would then wait for
// minutes, during which other sessions could expire.
func (s *Server) Mode() string {
	c, err := net.DialTimeout("tcp", s.Addr, probeTimeout)
	if err != nil {
		return ""
	}
	defer c.Close()
	if c.SetDeadline(time.Now().Add(probeTimeout)) != nil {
		return ""
	}
	if _, err := io.WriteString(c, "srvr"); err != nil {
		return ""
	}
	output, err := io.ReadAll(c)
	if err != nil {
		return ""
	}
	_, rest, _ := strings.Cut(string(output), "Mode: ")
	mode, _, _ := strings.Cut(rest, "\n")
	return mode
}

// Kill sends SIGKILL to the server and waits for it to exit.
func (s *Server) Kill() {
	s.t.Helper()
	if s.cmd == nil {
		return
	}
	_ = s.cmd.Process.Kill() // The server may have exited already.
	select {
	case <-s.done:
		s.cmd = nil
	case <-time.After(endTime):
		s.t.Fatalf("ZooKeeper (process %d) did not exit after SIGKILL", s.cmd.Process.Pid)
	}
}

// Client returns a client with an established session. The client is closed when the test ends.
func (s *Server) Client() *zk.Conn {
	s.t.Helper()
	c, events, err := zk.Connect([]string{s.Addr}, sessionTimeout, zk.WithLogger(silent{}), zk.WithLogInfo(false))
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(c.Close)
	deadline := time.After(readyTime)
	for {
		select {
		case e := <-events:
			if e.State == zk.StateHasSession {
				return c
			}
		case <-s.done:
			output, _ := os.ReadFile(s.log)
			s.t.Fatalf("ZooKeeper exited before it opened a session:\n%s", output[max(0, len(output)-shownLog):])
		case <-deadline:
			s.t.Fatalf("ZooKeeper opened no session within %v", readyTime)
		}
	}
}

// Copy copies the server's current files to a new directory and returns its path.
func (s *Server) Copy() string {
	s.t.Helper()
	to := filepath.Join(s.t.TempDir(), "copy")
	if err := os.CopyFS(to, os.DirFS(s.Dir)); err != nil {
		s.t.Fatal(err)
	}
	return to
}

// Snapshots returns the paths of the server's snapshot files, sorted by name. Each name ends in a hexadecimal zxid.
func (s *Server) Snapshots() []string {
	s.t.Helper()
	files, err := os.ReadDir(filepath.Join(s.Dir, "version-2"))
	if err != nil {
		s.t.Fatal(err)
	}
	var out []string
	for _, f := range files {
		if strings.HasPrefix(f.Name(), "snapshot.") {
			out = append(out, filepath.Join(s.Dir, "version-2", f.Name()))
		}
	}
	return out
}

// silent is a logger that discards the client library's output.
type silent struct{}

func (silent) Printf(string, ...any) {}
