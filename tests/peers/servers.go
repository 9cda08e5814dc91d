package main

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
)

// server describes how to run one kind of cluster. Apart from addresses and limits that the workloads would exceed,
// every server uses its default settings.
type server struct {
	name string
	// program returns the path of the executable or jar, or "" if none was given.
	program func(*options) string
	version func(*options) string
	// configure sets the command line and environment of member i, whose addresses and directory already exist.
	configure func(o *options, members []*member, i int) error
	// initialize, which may be nil, lets the new cluster of a member that has been started serve clients.
	initialize func(program string, m *member) error
}

var holtServer = &server{
	initialize: initHolt,
	name:       "holt",
	program:    func(o *options) string { return o.holt },
	version:    func(o *options) string { return holtVersion(o.holt, o.holtRevision) },
	configure: func(o *options, members []*member, i int) error {
		configureHolt(o.holt, members, i)
		members[i].env = append(members[i].env, o.holtEnv...)
		return nil
	},
}

// noHistoryServer keeps no previous versions, like ZooKeeper.
var noHistoryServer = &server{
	name: "holt-no-history", program: holtServer.program, version: holtServer.version, initialize: initHolt,
	configure: func(o *options, members []*member, i int) error {
		err := holtServer.configure(o, members, i)
		members[i].env = append(members[i].env, "HOLT_HISTORY_BYTES=0")
		return err
	},
}

var baselineServer = &server{
	initialize: initHolt,
	name:       "baseline",
	program:    func(o *options) string { return o.baseline },
	version:    func(o *options) string { return holtVersion(o.baseline, o.baselineRevision) },
	configure: func(o *options, members []*member, i int) error {
		configureHolt(o.baseline, members, i)
		return nil
	},
}

func holtVersion(program, revision string) string {
	if revision == "" {
		return firstLineOf(program, "version")
	}
	return "revision " + revision + ", " + firstLineOf(program, "version")
}

func configureHolt(program string, members []*member, i int) {
	var list []string
	for j, m := range members {
		list = append(list, fmt.Sprintf("m%d=%s=%s://%s", j+1, m.linkAddr, m.scheme(), m.clientAddr))
	}
	m := members[i]
	m.args = []string{program, "serve"}
	m.env = []string{fmt.Sprintf("HOLT_NAME=m%d", i+1), "HOLT_HTTP_ADDR=" + m.clientAddr, "HOLT_RAFT_ADDR=" + m.peerAddr,
		"HOLT_DATA_DIR=" + m.dataDir, "HOLT_CLUSTER=" + strings.Join(list, ","), "HOLT_PEER_SECRET=secret-of-the-benchmark",
		"HOLT_ZOOKEEPER_ADDR=" + m.secondAddr}
	if m.security != nil {
		m.env = append(m.env, m.security.holtEnv(m)...)
	}
}

// initHolt runs 'holt cluster init', unless the program is of a release without that subcommand.
func initHolt(program string, m *member) error {
	const usageStatus = 2
	cmd := exec.Command(program, "cluster", "init", "--timeout=2m")
	cmd.Env = []string{"HOLT_ENDPOINTS=" + m.scheme() + "://" + m.clientAddr}
	if s := m.security; s != nil {
		user, password, _ := strings.Cut(s.superuser, ":")
		cmd.Env = append(cmd.Env, "HOLT_CA="+s.caFile, "HOLT_USER="+user, "HOLT_PASSWORD_FILE=/dev/stdin")
		cmd.Stdin = strings.NewReader(password)
	}
	if out, err := cmd.CombinedOutput(); err != nil && cmd.ProcessState.ExitCode() != usageStatus {
		return fmt.Errorf("holt cluster init: %w: %s", err, out)
	}
	return nil
}

var jvmOptions = []string{"-Xms512m", "-Xmx2g"}

// With a huge tree, ZooKeeper needs a larger heap, and five minutes instead of 20 s for a follower to catch up.
const hugeHeap, hugeZooKeeperConfig = "-Xmx6g", "initLimit=150\n"

// zooKeeperConfig has the timing of ZooKeeper's sample configuration, and no limit on the connections of one host.
const zooKeeperConfig = `tickTime=2000
initLimit=10
syncLimit=5
maxClientCnxns=0
admin.enableServer=false
dataDir=%s
`

var zooKeeperServer = &server{
	name:    "zookeeper",
	program: func(o *options) string { return o.zooKeeperJar },
	version: func(o *options) string {
		return firstLineOf("java", "-cp", o.zooKeeperJar, "org.apache.zookeeper.version.VersionInfoMain") + ", " +
			firstLineOf("java", "--version") + ", " + strings.Join(jvmOptions, " ")
	},
	configure: func(o *options, members []*member, i int) error {
		m := members[i]
		host, port, _ := strings.Cut(m.clientAddr, ":")
		config := fmt.Appendf(nil, zooKeeperConfig, m.dataDir)
		if m.security == nil {
			config = fmt.Appendf(config, "clientPortAddress=%s\nclientPort=%s\n", host, port)
		} else {
			config = fmt.Appendf(config, "secureClientPortAddress=%s\nsecureClientPort=%s\n%s", host, port, m.security.zooKeeperConfig())
		}
		if len(members) > 1 {
			for j, peer := range members {
				_, electionPort, _ := strings.Cut(peer.secondAddr, ":")
				addr := peer.linkAddr
				if peer == m { // A server listens at the address in its own line.
					addr = m.peerAddr
				}
				config = fmt.Appendf(config, "server.%d=%s:%s\n", j+1, addr, electionPort)
			}
		}
		m.args = append([]string{"java"}, jvmOptions...)
		if m.huge { // Of two values, the JVM and ZooKeeper use the later one.
			m.args, config = append(m.args, hugeHeap), append(config, hugeZooKeeperConfig...)
		}
		path := filepath.Join(m.dataDir, "zoo.cfg")
		m.args = append(m.args, "-cp", zooKeeperClassPath(o.zooKeeperJar),
			"org.apache.zookeeper.server.quorum.QuorumPeerMain", path)
		return errors.Join(os.WriteFile(path, config, 0o600),
			os.WriteFile(filepath.Join(m.dataDir, "myid"), []byte(strconv.Itoa(i+1)), 0o600))
	},
}

// zooKeeperClassPath adds the parts of Netty that TLS needs and that the manifest of Debian's jar omits. Java ignores those
// that do not exist.
func zooKeeperClassPath(jar string) string {
	path := jar
	for _, part := range []string{"codec", "resolver", "transport-native-unix-common"} {
		path += ":" + filepath.Join(filepath.Dir(jar), "netty-"+part+".jar")
	}
	return path
}

var etcdServer = &server{
	name:    "etcd",
	program: func(o *options) string { return o.etcd },
	version: func(o *options) string { return firstLineOf(o.etcd, "--version") },
	configure: func(o *options, members []*member, i int) error {
		var list []string
		for j, m := range members {
			list = append(list, fmt.Sprintf("m%d=%s://%s", j+1, m.scheme(), m.linkAddr))
		}
		m := members[i]
		clientURL, peerURL := m.scheme()+"://"+m.clientAddr, m.scheme()+"://"+m.peerAddr
		m.args = []string{o.etcd, fmt.Sprintf("--name=m%d", i+1), "--data-dir=" + m.dataDir,
			"--listen-client-urls=" + clientURL, "--advertise-client-urls=" + clientURL,
			"--listen-peer-urls=" + peerURL, "--initial-advertise-peer-urls=" + m.scheme() + "://" + m.linkAddr,
			"--initial-cluster=" + strings.Join(list, ","), "--log-level=error", "--quota-backend-bytes=6000000000"}
		if m.security != nil {
			m.args = append(m.args, m.security.etcdArgs()...)
		}
		return nil
	},
}

// bareHTTPServer shows the lowest cost of a read through net/http.
var bareHTTPServer = &server{
	name:    "nethttp",
	program: func(*options) string { return ownExecutable },
	version: func(*options) string { return "a net/http server with a constant response, " + runtime.Version() },
	configure: func(_ *options, members []*member, i int) error {
		members[i].args = []string{ownExecutable, serveHTTPCommand, members[i].clientAddr}
		return nil
	},
}

// serveBareHTTP responds to every request with the same value. It returns only if it cannot listen.
func serveBareHTTP(addr string) error {
	value := randomValue(valueBytes)
	return http.ListenAndServe(addr, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Etag", `"1"`)
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Write(value)
	}))
}
