package main

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	// Servers listen on ports below those that Linux assigns to outgoing connections.
	firstPort, portCount = 10000, 20000
	// shownLogBytes is how much of a member's log is printed when the member has exited unexpectedly.
	shownLogBytes = 2000
)

// member is one server process of a cluster.
type member struct {
	clientAddr, peerAddr string
	// linkAddr is the address at which the other members reach peerAddr. The two differ only if there is a delay.
	linkAddr string
	// secondAddr is holt's port for ZooKeeper's protocol, or ZooKeeper's port for elections.
	secondAddr       string
	dataDir, logPath string
	args, env        []string
	process          *process
	security         *security // nil unless the cluster is set up as in production
	huge             bool      // see setup
	// tlsSessions holds the TLS sessions of clientAddr and of secondAddr.
	tlsSessions [2]tls.ClientSessionCache
}

// cluster is a set of running members.
type cluster struct {
	launcher *launcher
	dir      string
	members  []*member
	links    []net.Listener
	pools    map[poolKey]*connPool
	aged     bool // see fillHistories
}

// startCluster starts the members of a new cluster. It does not wait until they are ready.
func (b *benchmark) startCluster(s *server, size int, how setup, l *launcher) (*cluster, error) {
	dir, err := os.MkdirTemp(b.dataDir, s.name+"-")
	if err != nil {
		return nil, err
	}
	c := &cluster{launcher: l, dir: dir, pools: map[poolKey]*connPool{}}
	var credentials *security
	if how.secure {
		if credentials, err = newSecurity(dir); err != nil {
			return nil, err
		}
	}
	for i := range size {
		m := &member{dataDir: filepath.Join(dir, fmt.Sprint(i+1)), logPath: filepath.Join(dir, fmt.Sprint(i+1, ".log"))}
		m.huge = how.huge
		m.security, m.tlsSessions = credentials, [2]tls.ClientSessionCache{tls.NewLRUClientSessionCache(1), tls.NewLRUClientSessionCache(1)}
		if err := errors.Join(os.Mkdir(m.dataDir, 0o700), b.assignAddrs(&m.clientAddr, &m.peerAddr, &m.secondAddr)); err != nil {
			return nil, err
		}
		c.members = append(c.members, m)
		if err := b.addLink(c, m, how.roundTrip); err != nil {
			c.stop()
			return nil, err
		}
	}
	for i := range c.members {
		if err = s.configure(b.options, c.members, i); err == nil {
			err = c.startMember(i)
		}
		if err != nil {
			c.stop()
			return nil, err
		}
	}
	if s.initialize != nil {
		if err := s.initialize(s.program(b.options), c.members[0]); err != nil {
			c.stop()
			return nil, err
		}
	}
	return c, nil
}

// addLink sets the member's linkAddr, and starts a link there unless the round trip is zero.
func (b *benchmark) addLink(c *cluster, m *member, roundTrip time.Duration) error {
	if roundTrip == 0 {
		m.linkAddr = m.peerAddr
		return nil
	}
	if err := b.assignAddrs(&m.linkAddr); err != nil {
		return err
	}
	link, err := startLink(m.linkAddr, m.peerAddr, roundTrip)
	if err == nil {
		c.links = append(c.links, link)
	}
	return err
}

// patience returns the limit on the wait for a member to start or for a leader to be elected.
func (c *cluster) patience() time.Duration {
	if c.members[0].huge {
		return hugePatience
	}
	return readyTimeout
}

// assignAddrs sets each address to a free port on loopback that this run has not used yet.
func (b *benchmark) assignAddrs(addrs ...*string) error {
	if b.lastPort == 0 {
		b.lastPort = firstPort + rand.IntN(portCount/2)
	}
	for len(addrs) > 0 {
		if b.lastPort++; b.lastPort >= firstPort+portCount {
			return errors.New("no free port was found")
		}
		if l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", b.lastPort)); err == nil {
			*addrs[0], addrs = l.Addr().String(), addrs[1:]
			l.Close()
		}
	}
	return nil
}

// startMember starts member i. If the member is running, it is killed first.
func (c *cluster) startMember(i int) error {
	m := c.members[i]
	if m.process != nil {
		m.process.killAndWait()
	}
	p, err := c.launcher.start(m.args, m.env, m.logPath)
	if err == nil {
		m.process = p
	}
	return err
}

// stop kills all members and removes their data.
func (c *cluster) stop() {
	for _, m := range c.members {
		if m.process != nil {
			m.process.killAndWait()
		}
	}
	for _, link := range c.links {
		link.Close()
	}
	for _, pool := range c.pools {
		closeAll(pool.conns)
	}
	if err := os.RemoveAll(c.dir); err != nil {
		log.Print(err)
	}
}

// checkRunning fails if a member has exited unexpectedly, and prints the end of that member's log.
func (c *cluster) checkRunning() error {
	for i, m := range c.members {
		if !m.process.running() && c.launcher.ctx.Err() == nil {
			output, _ := os.ReadFile(m.logPath)
			log.Printf("%s ends with:\n%s", m.logPath, output[max(0, len(output)-shownLogBytes):])
			return fmt.Errorf("member %d has exited", i+1)
		}
	}
	return nil
}

// cpuTime returns the CPU time that all members together have used.
func (c *cluster) cpuTime() (total time.Duration) {
	for _, m := range c.members {
		total += cpuTime(m.process.Pid)
	}
	return total
}

// writtenBytes returns how many bytes all members have caused to be written to the disk.
func (c *cluster) writtenBytes() (total int64) {
	for _, m := range c.members {
		var written int64
		counters, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", m.process.Pid)) // A member that has exited counts as 0.
		_, rest, _ := strings.Cut(string(counters), "\nwrite_bytes:")
		_, _ = fmt.Sscan(rest, &written)
		total += written
	}
	return total
}

// cpuPercent waits for the given time, and returns the CPU usage of all members as a percentage of one CPU.
func (c *cluster) cpuPercent(window time.Duration) float64 {
	before, start := c.cpuTime(), time.Now()
	time.Sleep(window)
	return 100 * float64(c.cpuTime()-before) / float64(time.Since(start))
}

// awaitIdle waits up to a limit until the members have finished background work, such as a snapshot or a garbage
// collection, which would otherwise slow down the next measurement.
func (c *cluster) awaitIdle(limit time.Duration) {
	const window, idlePercent = 40 * time.Millisecond, 30
	for deadline := time.Now().Add(limit); c.cpuPercent(window) > idlePercent && time.Now().Before(deadline); {
	}
}

// residentBytes returns the resident memory of all members together.
func (c *cluster) residentBytes() (total float64) {
	for _, m := range c.members {
		resident, _ := memoryBytes(m.process.Pid)
		total += float64(resident)
	}
	return total
}

// privateBytes is like residentBytes, without the executables and the mapped files.
func (c *cluster) privateBytes() (total float64) {
	for _, m := range c.members {
		_, private := memoryBytes(m.process.Pid)
		total += float64(private)
	}
	return total
}
