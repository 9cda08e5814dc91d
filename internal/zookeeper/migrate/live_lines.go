package migrate

import (
	"context"
	"encoding/base64"
	"iter"
	"math"
	"slices"

	"holt/httpapi/wire"
	guard "holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// Live is a session with a running ensemble, for comparing one of its subtrees with holt.
type Live struct {
	// Root is the path of the subtree.
	Root string

	client *client
}

// Dial opens a session with the ensemble at source, which has the form zk://host:port[,host:port...][/path]. Of the options,
// it uses Timeout, User and Password. The session is closed by Close or when ctx ends.
func Dial(ctx context.Context, source string, opt Options) (*Live, error) {
	servers, root, err := parseEnsemble(source)
	if err != nil {
		return nil, err
	}
	c, err := openSession(ctx, servers, root, opt)
	if err != nil {
		return nil, err
	}
	return &Live{Root: root, client: c}, nil
}

// Close closes the session.
func (l *Live) Close() { l.client.close() }

// Lines reads the subtree once and yields it in the form and order of holt's export, without /zookeeper. Unlike Read, it
// includes the znodes and ACL entries that holt cannot store. Containers and znodes with a TTL appear as persistent. An
// error ends the sequence; it is a *MissingError if the root does not exist.
func (l *Live) Lines(ctx context.Context, withData bool) iter.Seq2[*wire.TreeLine, error] {
	return func(yield func(*wire.TreeLine, error) bool) {
		stopped := false
		err := walk(ctx, l.client, l.Root, withData, func(s *liveZnode) (bool, error) {
			if s.path == systemPath {
				return false, nil
			}
			if stopped = !yield(s.line(withData), nil); stopped {
				return false, context.Canceled
			}
			return true, nil
		})
		if err == nil {
			err = l.client.checkSession()
		}
		if err != nil && !stopped {
			yield(nil, err)
		}
	}
}

// line returns the znode as holt's export would show it. Versions lose their sign bit, as they do in an import.
func (s *liveZnode) line(withData bool) *wire.TreeLine {
	stat := s.metadata.stat()
	stat.Czxid, stat.Mzxid, stat.Pzxid = uint64(s.stat.Czxid), uint64(s.stat.Mzxid), uint64(s.stat.Pzxid)
	stat.EphemeralOwner, stat.DataLength = znode.Owner(s.stat.EphemeralOwner).String(), s.size
	stat.Cversion, stat.NumChildren = int64(s.stat.Cversion), int64(s.stat.NumChildren)
	if s.path == "/" { // ZooKeeper counts /zookeeper as a child that was never created.
		stat.Cversion++
		stat.NumChildren--
	}
	stat.Cversion &= math.MaxInt32
	entries := s.acl.canonicalEntries()
	line := &wire.TreeLine{Path: s.path, Mode: s.kind.String(), Created: uint64(s.created), Stat: stat, ACL: &entries}
	if withData {
		data := base64.StdEncoding.EncodeToString(s.data)
		line.Data, line.Encoding = &data, wire.Base64
	}
	return line
}

// canonicalEntries returns all entries of the ACL, and spells those that holt supports as holt does. For example, the
// address 10.0.0.1/32 becomes 10.0.0.1.
func (a *acl) canonicalEntries() (entries []wire.ACLEntry) {
	if all, whole := a.convert(); whole {
		return all
	}
	for _, id := range a.ids {
		one, whole := (&acl{ids: []identity{id}}).convert()
		if !whole {
			entries = append(entries, wire.ACLEntry{Scheme: id.scheme, ID: id.id, Perms: (guard.Perms(id.perms) & guard.All).String()})
		} else if !slices.Contains(entries, one[0]) {
			entries = append(entries, one[0])
		}
	}
	return entries
}
