package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/raftfsm/znode"
)

const (
	sessionTimeout = 30 * time.Second
	// connectTime is the default for Options.Timeout.
	connectTime = 30 * time.Second
	// maxServers limits the number of server addresses.
	maxServers = 64
	// maxResponse limits the size of a response in bytes. The largest responses list the children of a very large
	// directory.
	maxResponse = 256 << 20
	// attempts is the number of times that a request is tried if the connection breaks.
	attempts = 5
)

// parseEnsemble parses host:port[,host:port...][/path]. The default path is "/".
func parseEnsemble(source string) (servers []string, root string, err error) {
	source = strings.TrimPrefix(strings.TrimSpace(source), "zk://")
	list, root := source, "/"
	if i := strings.IndexByte(source, '/'); i >= 0 {
		list, root = source[:i], source[i:]
	}
	if strings.Contains(list, "@") { // The message must not repeat a password.
		return nil, "", errors.New("a list of servers cannot contain a login; use --zookeeper-user")
	}
	for s := range strings.SplitSeq(list, ",") {
		if s = strings.TrimSpace(s); s != "" {
			servers = append(servers, s)
		}
	}
	if len(servers) > maxServers {
		return nil, "", fmt.Errorf("%d servers were given; the limit is %d", len(servers), maxServers)
	}
	if servers == nil {
		return nil, "", fmt.Errorf("%q names no server (host:port,...)", source)
	}
	for _, s := range servers {
		host, port, err := net.SplitHostPort(s)
		if err != nil || host == "" || port == "" {
			return nil, "", fmt.Errorf("%q is not host:port", s)
		}
	}
	if root != "/" {
		root = strings.TrimSuffix(root, "/")
	}
	if root != "/" {
		// The prefix lets the chroot be a path that holt reserves, such as /holt.
		if _, err := znode.ParsePath("/x" + root); err != nil {
			return nil, "", err
		}
	}
	if root == systemPath || strings.HasPrefix(root, systemPath+"/") {
		return nil, "", fmt.Errorf("%s is reserved by ZooKeeper and cannot be imported or compared", root)
	}
	return servers, root, nil
}

// readLive reads a subtree twice: first only the metadata, then the data too. If both passes see the same metadata, the
// second pass is a consistent state of the tree as of the moment between them.
func readLive(ctx context.Context, servers []string, root string, w io.Writer, opt Options) (*Report, error) {
	c, err := openSession(ctx, servers, root, opt)
	if err != nil {
		return nil, err
	}
	defer c.close()
	report, err := c.migrate(ctx, root, w, opt)
	switch {
	case ctx.Err() != nil: // Cancellation takes precedence over the error that it caused.
		return nil, ctx.Err()
	case errors.As(err, new(deniedError)):
		return nil, fmt.Errorf("%w, or read a server's data directory", err)
	}
	return report, err
}

// openSession connects, logs in, and waits until the server has applied all earlier writes. The session is closed when ctx
// ends.
func openSession(ctx context.Context, servers []string, root string, opt Options) (*client, error) {
	c, err := connect(ctx, servers, cmp.Or(opt.Timeout, connectTime))
	if err != nil {
		return nil, err
	}
	c.detach = context.AfterFunc(ctx, c.conn.Close)
	if opt.User != "" { // The library repeats the login whenever it reconnects.
		if err := c.conn.AddAuth("digest", []byte(opt.User+":"+opt.Password)); err != nil {
			c.close()
			return nil, cmp.Or(ctx.Err(), fmt.Errorf("logging in to ZooKeeper as %q: %w", opt.User, err))
		}
	}
	if err := withRetry(ctx, root, func() error { _, err := c.conn.Sync(root); return err }); err != nil && !isMissing(err) {
		c.close()
		return nil, err
	}
	return c, nil
}

func (c *client) close() {
	c.detach()
	c.conn.Close()
}

// checkSession returns an error if the library has replaced the session.
func (c *client) checkSession() error {
	if c.conn.SessionID() != c.session {
		return errors.New("the ZooKeeper session expired while the tree was being read, so the result may be inconsistent; try again")
	}
	return nil
}

// migrate implements readLive on an open session.
func (c *client) migrate(ctx context.Context, root string, w io.Writer, opt Options) (*Report, error) {
	survey, before := newConverter(io.Discard, root, opt), newFingerprint()
	if err := c.readPass(ctx, root, 1, opt, before, survey.surveyACL); err != nil {
		return nil, err
	}
	if err := survey.checkACLs(); err != nil {
		return nil, err
	}
	m, after := newConverter(w, root, opt), newFingerprint()
	if opt.Preserve {
		var err error
		if m.sourceZxid, err = currentZxid(ctx, c.conn.Server()); err != nil {
			return nil, fmt.Errorf("reading the zxid of %s: %w", c.conn.Server(), err)
		}
	}
	if err := c.readPass(ctx, root, 2, opt, after, m.write); err != nil {
		return nil, err
	}
	if err := c.reportSystemTree(ctx, root, m); err != nil {
		return nil, err
	}
	c.quotas(ctx, root, m)
	if err := c.checkSession(); err != nil {
		return nil, err
	}
	var notes notes
	if before.equal(after) {
		notes.add("nothing changed while the live ensemble was read, so this is one consistent state, at zxid %#x or later", after.newest)
	} else {
		notes.add("WARNING: the tree changed while it was read (latest zxid %#x before, %#x after), so the result may be inconsistent: "+
			"stop the writers and try again, or read a server's data directory", before.newest, after.newest)
	}
	notes.add("a live ensemble does not report which znodes are containers or have a TTL, so they become persistent; to preserve them, read a data " +
		"directory or a snapshot")
	m.report.Torn = !before.equal(after)
	return m.finish(after.newest, notes)
}

// readPass performs pass 1 or 2 of readLive, and adds each znode to seen.
func (c *client) readPass(ctx context.Context, root string, pass int, opt Options, seen *fingerprint, visit func(*sourceZnode) (bool, error)) error {
	var znodes int64
	return walk(ctx, c, root, pass == 2, func(s *liveZnode) (bool, error) {
		seen.add(s)
		znodes++
		if opt.Progress != nil {
			opt.Progress(pass, znodes)
		}
		return visit(&s.sourceZnode)
	})
}

// client is a connection to a live ensemble.
type client struct {
	conn    *zk.Conn
	session int64
	detach  func() bool // stops the context from closing conn
}

// silent discards the library's log messages. Failures are returned as errors.
type silent struct{}

func (silent) Printf(string, ...any) {}

// connect opens a session within the given time.
func connect(ctx context.Context, servers []string, within time.Duration) (*client, error) {
	conn, events, err := zk.Connect(servers, sessionTimeout, zk.WithLogger(silent{}), zk.WithLogInfo(false), zk.WithMaxBufferSize(maxResponse))
	if err != nil {
		return nil, err
	}
	deadline := time.NewTimer(within)
	defer deadline.Stop()
	for {
		select {
		case e := <-events:
			if e.State == zk.StateHasSession {
				return &client{conn: conn, session: conn.SessionID()}, nil
			}
		case <-deadline.C:
			conn.Close()
			return nil, fmt.Errorf("could not open a session with %s within %v: check that these are ZooKeeper servers and that you gave their client port",
				strings.Join(servers, ","), within)
		case <-ctx.Done():
			conn.Close()
			return nil, ctx.Err()
		}
	}
}

// withRetry calls f again if the connection breaks. It does not replace an expired session, because another server may
// lag behind the data already read.
func withRetry(ctx context.Context, path string, f func() error) error {
	var err error
	for range attempts {
		err = f()
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if !errors.Is(err, zk.ErrConnectionClosed) && !errors.Is(err, zk.ErrNoServer) {
			break
		}
	}
	switch {
	case errors.Is(err, zk.ErrNoAuth):
		return deniedError(path)
	case err != nil && !errors.Is(err, zk.ErrNoNode):
		return fmt.Errorf("reading %s: %w", path, err)
	}
	return err
}

// deniedError is the path of a znode that the client may not read.
type deniedError string

func (path deniedError) Error() string {
	return "ZooKeeper denies permission to read " + string(path) + ": log in as a user who may read it (--zookeeper-user)"
}

// isMissing reports whether a request failed because the znode does not exist.
func isMissing(err error) bool { return errors.Is(err, zk.ErrNoNode) }

// liveZnode is a znode as read in one pass.
type liveZnode struct {
	sourceZnode
	names []string // children that have been listed but not yet scheduled
	stat  zk.Stat  // from the last response, so that it reveals a change of any part that was read earlier
}

func (s *liveZnode) setStat(stat *zk.Stat) {
	s.stat = *stat
	s.metadata = metadata{ctime: stat.Ctime, mtime: stat.Mtime, version: stat.Version, aversion: stat.Aversion}
	s.size = int64(stat.DataLength)
	s.created = int64(uint32(stat.Cversion+stat.NumChildren) / 2) // The cversion overflows after 2^30 children.
	if stat.EphemeralOwner != 0 {
		s.kind = ephemeral
	}
}

func (c *client) readACL(ctx context.Context, s *liveZnode) error {
	return withRetry(ctx, s.path, func() error {
		list, stat, err := c.conn.GetACL(s.path)
		if err != nil {
			return err
		}
		ids := make([]identity, len(list))
		for i, a := range list {
			ids[i] = identity{a.Perms, a.Scheme, a.ID}
		}
		s.acl = newACL(ids)
		s.setStat(stat)
		return nil
	})
}

func (c *client) readChildren(ctx context.Context, s *liveZnode) error {
	return withRetry(ctx, s.path, func() error {
		names, stat, err := c.conn.Children(s.path)
		if err != nil {
			return err
		}
		s.names = names
		s.setStat(stat)
		return nil
	})
}

func (c *client) readData(ctx context.Context, s *liveZnode) error {
	return withRetry(ctx, s.path, func() error {
		data, stat, err := c.conn.Get(s.path)
		if err != nil {
			return err
		}
		s.data = data
		s.setStat(stat)
		return nil
	})
}

// reportSystemTree records the users' znodes in /zookeeper as left out, if the whole tree is migrated.
func (c *client) reportSystemTree(ctx context.Context, root string, m *converter) error {
	if root != "/" {
		return nil
	}
	visit := findUsersSystemZnodes(m.skip)
	err := walk(ctx, nameReader{c}, systemPath, false, func(s *liveZnode) (bool, error) { return visit(&s.sourceZnode) })
	if errors.As(err, new(*MissingError)) {
		return nil
	}
	return err
}

// nameReader presents an unreadable znode as a leaf, so that a walk can still name it.
type nameReader struct{ znodeReader }

func (r nameReader) readACL(ctx context.Context, s *liveZnode) error {
	return ignoreDenial(r.znodeReader.readACL(ctx, s))
}

func (r nameReader) readChildren(ctx context.Context, s *liveZnode) error {
	return ignoreDenial(r.znodeReader.readChildren(ctx, s))
}

func ignoreDenial(err error) error {
	if errors.As(err, new(deniedError)) {
		return nil
	}
	return err
}

// quotas adds a note to the report for each quota in the migrated subtree, or a note that the quotas could not be read.
func (c *client) quotas(ctx context.Context, root string, m *converter) {
	err := walk(ctx, c, quotaPath, false, func(s *liveZnode) (bool, error) {
		path := strings.TrimPrefix(s.path, quotaPath)
		if of, ok := strings.CutSuffix(path, "/"+limitName); ok && within(of, root) {
			m.quota("/" + strings.TrimPrefix(of, "/"))
		}
		return true, nil
	})
	if err != nil {
		(*notes)(&m.report.Notes).add("quotas are not imported, and listing them failed: %v", err)
	}
}

func within(path, root string) bool {
	return root == "/" || path == root || strings.HasPrefix(path, root+"/")
}
