package raftfsm

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"

	"github.com/hashicorp/raft"

	"holt/internal/base/dirsync"
	"holt/internal/base/filename"
	"holt/raftfsm/command"
	"holt/raftfsm/guard"
)

// Readdressed describes a member of the latest configuration before and after Readdress.
type Readdressed struct{ Was, Is Member }

// Readdress updates the member addresses in the data directory of a stopped member. Use it when so many members have
// moved at once that they cannot form a quorum. Members that are not in moved keep their addresses.
//
// Addresses are stored in the Raft configurations of the log and the snapshots, and in the initial member list. They
// can be rewritten in place, because Raft relies on names, votes and entry terms, and never compares the contents of
// configurations between members. No acknowledged write is affected, and updated, partly updated and unchanged
// directories are compatible with each other.
func Readdress(dir string, moved []Member) (all []Readdressed, err error) {
	store, err := guard.OpenStore(dir, guard.Identity{})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	if _, err := openSnapshots(store, dir, slog.New(slog.DiscardHandler)); err != nil { // This completes their checksums.
		return nil, err
	}
	logs, err := offlineLog(store)
	if err != nil {
		return nil, err
	}
	r := &readdressing{dir: dir, store: store, logs: logs, moved: make(map[string]Member)}
	for _, m := range moved {
		if err := checkSpec(command.MemberSpec{Name: m.Name, RaftAddr: m.RaftAddr, URL: m.URL}); err != nil {
			return nil, err
		}
		r.moved[m.Name] = m
	}
	if err := r.read(); err != nil {
		return nil, err
	}
	if all, err = r.plan(); err != nil {
		return nil, err
	}
	return all, r.write()
}

// readdressing holds the new addresses and the records of a data directory that must be rewritten.
type readdressing struct {
	dir   string
	store *guard.Store
	logs  *guard.Logs
	moved map[string]Member // by name

	entries []*raft.Log        // the configuration entries
	metas   map[string]*meta   // snapshot metadata, by path
	newest  raft.Configuration // the latest configuration, before the change
	at      uint64             // the log or snapshot index at which newest was found
	members []Member           // the contents of MembersFile, or nil
	join    *Join              // the contents of JoinFile, or nil
}

// meta is the contents of a guard.SnapshotMetaFile.
type meta struct {
	fields        map[string]json.RawMessage
	configuration raft.Configuration
}

// configurationField is the metadata field that Readdress rewrites.
const configurationField = "Configuration"

func (r *readdressing) read() error {
	if err := r.readSnapshots(); err != nil {
		return err
	}
	first, err1 := r.store.FirstIndex()
	last, err2 := r.store.LastIndex()
	if err := errors.Join(err1, err2); err != nil {
		return fmt.Errorf("reading the log: %w", err)
	}
	for i := first; i <= last && last > 0; i++ {
		var l raft.Log
		switch err := r.logs.GetLog(i, &l); {
		case errors.Is(err, raft.ErrLogNotFound):
			continue // replaced by a snapshot
		case err != nil:
			return fmt.Errorf("reading entry %d: %w", i, err)
		}
		if l.Type != raft.LogConfiguration {
			continue
		}
		r.entries = append(r.entries, &l)
		if i > r.at {
			r.at, r.newest = i, raft.DecodeConfiguration(l.Data)
		}
	}
	if err := readJSON(r.store, filename.Join(r.dir, MembersFile), &r.members); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := readJSON(r.store, filename.Join(r.dir, JoinFile), &r.join); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

func (r *readdressing) readSnapshots() error {
	dir := filename.Join(r.dir, guard.SnapshotDir)
	names, err := snapshotNames(dir)
	if err != nil {
		return err
	}
	r.metas = make(map[string]*meta)
	for _, n := range names {
		path := filename.Join(dir, n.name, guard.SnapshotMetaFile)
		m := &meta{}
		if err := readJSON(r.store, path, &m.fields); err != nil {
			return err
		}
		if err := json.Unmarshal(m.fields[configurationField], &m.configuration); err != nil {
			return fmt.Errorf("%s: the configuration: %w", path, err)
		}
		r.metas[path] = m
		if n.index >= r.at {
			r.at, r.newest = n.index, m.configuration
		}
	}
	return nil
}

// plan computes and validates the new addresses of the members in the latest configuration.
func (r *readdressing) plan() ([]Readdressed, error) {
	urls := make(map[string]string)
	for _, m := range r.members {
		urls[m.Name] = m.URL
	}
	servers := r.newest.Servers
	if len(servers) == 0 && r.join != nil { // the member joined but never received a configuration
		for _, m := range r.join.Members {
			servers = append(servers, raft.Server{ID: raft.ServerID(m.Name), Address: address{m.RaftAddr, m.URL, m.Observer}.encode()})
		}
	}
	var all []Readdressed
	var is []Member
	left := maps.Clone(r.moved)
	for _, s := range servers {
		was := memberOf(s, urls[string(s.ID)])
		now := memberOf(r.server(s), was.URL)
		all, is = append(all, Readdressed{was, now}), append(is, now)
		delete(left, was.Name)
	}
	for name := range left {
		return nil, fmt.Errorf("there is no member %q in this data directory's cluster", name)
	}
	if err := ValidateMembers(is); err != nil {
		return nil, fmt.Errorf("after this change: %w", err)
	}
	return all, nil
}

// server returns s with its new address, if it has moved.
func (r *readdressing) server(s raft.Server) raft.Server {
	if m, ok := r.moved[string(s.ID)]; ok {
		s.Address = address{m.RaftAddr, m.URL, parseAddress(s.Address).Observer}.encode()
	}
	return s
}

func (r *readdressing) configuration(c raft.Configuration) raft.Configuration {
	c = c.Clone()
	for i, s := range c.Servers {
		c.Servers[i] = r.server(s)
	}
	return c
}

// listed reports whether a member stays in the stored member list. Removed members are dropped, because their addresses
// may have been reused.
func (r *readdressing) listed(name string) bool {
	return len(r.newest.Servers) == 0 || name == r.store.Identity.Name ||
		slices.ContainsFunc(r.newest.Servers, func(s raft.Server) bool { return string(s.ID) == name })
}

func (r *readdressing) write() error {
	for _, l := range r.entries {
		l.Data = raft.EncodeConfiguration(r.configuration(raft.DecodeConfiguration(l.Data)))
	}
	if err := r.logs.StoreLogs(r.entries); err != nil {
		return fmt.Errorf("writing the log: %w", err)
	}
	for path, m := range r.metas {
		b, err := json.Marshal(r.configuration(m.configuration))
		if err != nil {
			return err
		}
		m.fields[configurationField] = b
		if err := errors.Join(guard.WriteJSON(path, m.fields), dirsync.Sync(filename.Dir(path))); err != nil {
			return err
		}
	}
	if err := r.writeLists(); err != nil {
		return err
	}
	return dirsync.Sync(r.dir)
}

func (r *readdressing) writeLists() error {
	if r.members != nil {
		var list []Member
		for _, m := range r.members {
			if now, ok := r.moved[m.Name]; ok {
				m = now
			}
			if r.listed(m.Name) {
				list = append(list, m)
			}
		}
		if err := guard.WriteJSON(filename.Join(r.dir, MembersFile), list); err != nil {
			return err
		}
	}
	if r.join == nil {
		return nil
	}
	var list []MemberStatus
	for _, m := range r.join.Members {
		if now, ok := r.moved[m.Name]; ok {
			m.Member = now
		}
		if r.listed(m.Name) {
			list = append(list, m)
		}
	}
	if len(list) > 0 { // otherwise all listed members were removed, and the old list is harmless
		r.join.Members = list
	}
	return guard.WriteJSON(filename.Join(r.dir, JoinFile), r.join)
}
