package crossing

import (
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/go-zookeeper/zk"

	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
	"holt/httpapi/wire"
)

// feature is a row of the table.
type feature struct {
	name string
	// start uses the feature at the actor's path, and adds the steps of the later phases. An error is a refusal.
	start func(*actor) error
	// lingers means that the feature's znode stays for a while after its use. Every row is also started during that time.
	lingers bool
	// isLock means that the row is also started at the inner paths of other rows.
	isLock bool
	// inner lists the paths below the feature's own to which it gives a meaning.
	inner []string
	// runsHolt means that the row starts a process; see cell.isExpensive.
	runsHolt bool
}

var (
	itemPaths     = []string{"/item-0000000000"}
	documentPaths = []string{"/key", "/section", "/section/other"}
)

var features = []feature{
	{name: "lock", start: lock(client.LockOptions{}), isLock: true, lingers: true},
	{name: "semaphore", start: lock(client.LockOptions{Limit: 2})},
	{name: "election", start: election},
	{name: "lock with ACL", start: lock(client.LockOptions{ACL: ownerOnly}), isLock: true},
	{name: "Curator lock", start: curatorLock, isLock: true, lingers: true},
	{name: "kazoo lock", start: kazooLock},

	{name: "group member", start: groupMember},
	{name: "curl instance", start: curlInstance},
	{name: "ZooKeeper instance", start: zookeeperInstance},
	{name: "barrier", start: barrier},
	{name: "double barrier", start: doubleBarrier},
	{name: "queue", start: queue},
	{name: "waiting item", start: waitingItem, inner: itemPaths},
	{name: "queue with ACL", start: queueWithACL},
	{name: "once", start: once, runsHolt: true},
	{name: "counter", start: counter},

	{name: "document", start: document(putDocument), inner: documentPaths},
	{name: "closed document", start: closedDocument(putDocument), inner: documentPaths},
	{name: "closed apply", start: closedDocument(applyDocument), inner: documentPaths, runsHolt: true},
	{name: "document with ACL", start: documentWithACL(putDocument), inner: documentPaths},
	{name: "apply with ACL", start: documentWithACL(applyDocument), inner: documentPaths, runsHolt: true},
	{name: "policy", start: policy},
	{name: "quota", start: quota},

	{name: "value", start: value("7")},
	{name: "empty value", start: value("")},
	{name: "typed value", start: typedValue},
	{name: "ZooKeeper value", start: zookeeperValue},
	{name: "import", start: importedValue},
	{name: "ACL", start: setACL},
	{name: "ZooKeeper ACL", start: zookeeperACL},
	{name: "sequence", start: sequence},
	{name: "ZooKeeper sequence", start: zookeeperSequence},
	{name: "container", start: container, lingers: true},
	{name: "ZooKeeper container", start: zookeeperContainer, lingers: true},
	{name: "TTL", start: ttl},
}

var (
	withParents = client.Making{Parents: true}
	zkOpen      = zk.WorldACL(zk.PermAll)
)

// Locks

func lock(how client.LockOptions) func(*actor) error {
	how.Try = true
	return func(a *actor) error {
		isNew := a.znode(a.path) == nil
		held, err := a.openSession().Lock(a.ctx, a.path, how)
		if err != nil {
			return err
		}
		a.promiseHolding(held.Path)
		if isNew {
			a.at(reaped, func() error {
				if a.needed[a.path] {
					return nil
				}
				return a.checkRemoval()
			})
		}
		if how.ACL != "" {
			a.protected = true
			a.at(inUse, func() error { return a.checkClosed(a.path) })
		}
		a.at(usedAgain, func() error {
			return a.withSession(func(s *client.Session) error {
				next, err := s.Lock(a.ctx, a.path, how)
				if err == nil && next.Token <= held.Token {
					return fmt.Errorf("%w: the fencing token %d follows %d", repeated, next.Token, held.Token)
				}
				return err
			})
		})
		return nil
	}
}

// promiseHolding promises that an entry holds the lock during its use. The check only reads, because a rival's request could itself
// change the lifetime of the lock's znode. The cells with two locks show that a holder excludes others.
func (a *actor) promiseHolding(entry string) {
	a.ofLocks[a.path] = true
	a.ofLocks[entry] = true
	a.at(inUse, func() error {
		state, err := a.readLock(a.path)
		if err == nil && !slices.ContainsFunc(state.Holders, func(p wire.LockPlace) bool { return p.Path == entry }) {
			return fmt.Errorf("%w: %s is not among the holders %+v", lapsed, entry, state.Holders)
		}
		return err
	})
}

func election(a *actor) error {
	const candidate = "10.0.0.9"
	if err := lock(client.LockOptions{Data: []byte(candidate)})(a); err != nil {
		return err
	}
	a.at(inUse, func() error {
		for leader, err := range a.http.Leaders(a.ctx, a.path) {
			if err == nil && string(leader.Data) != candidate {
				return fmt.Errorf("%w: an observer takes %q for the leader", confused, leader.Path)
			}
			return err
		}
		return a.ctx.Err()
	})
	return nil
}

// curatorLock creates its missing parents as containers at each use, as InterProcessMutex does.
func curatorLock(a *actor) error {
	if err := a.ensurePath(a.path, zk.FlagContainer); err != nil {
		return err
	}
	return a.zookeeperLock("_c_6f1c2a9e-0b7d-4c35-9a58-3e2d7f104b6a-lock-")
}

// kazooLock creates its path only before its first use.
func kazooLock(a *actor) error {
	const prefix = "6f1c2a9e0b7d4c359a583e2d7f104b6a__lock__"
	if err := a.ensurePath(a.path, zk.FlagPersistent); err != nil {
		return err
	}
	a.needed[a.path] = true // This also holds for a client that has only waited.
	if err := a.zookeeperLock(prefix); err != nil {
		return err
	}
	a.at(usedAgain, func() error {
		entry, err := a.zk.Create(a.path+"/"+prefix, nil, zk.FlagEphemeralSequential, zkOpen)
		if err != nil {
			return err
		}
		return a.zk.Delete(entry, -1)
	})
	return nil
}

// zookeeperLock takes a lock by ZooKeeper's recipe, unless it would have to wait.
func (a *actor) zookeeperLock(prefix string) error {
	entry, err := a.zk.Create(a.path+"/"+prefix, nil, zk.FlagEphemeralSequential, zkOpen)
	if err != nil {
		return err
	}
	children, _, err := a.zk.Children(a.path)
	isRival := func(name string) bool {
		return name != path.Base(entry) && (strings.Contains(name, "-lock-") || strings.Contains(name, "__lock__"))
	}
	if err == nil && slices.ContainsFunc(children, isRival) {
		err = client.Locked
	}
	if err != nil {
		return errors.Join(err, a.zk.Delete(entry, -1))
	}
	a.promiseHolding(entry)
	a.at(stopping, func() error { return a.zk.Delete(entry, -1) })
	return nil
}

// ensurePath creates p and its ancestors over ZooKeeper's protocol, where they are missing.
func (a *actor) ensurePath(p string, mode int32) error {
	if exists, _, err := a.zk.Exists(p); exists || err != nil {
		return err
	}
	if err := a.ensurePath(path.Dir(p), mode); err != nil {
		return err
	}
	create := a.zk.Create
	if mode == zk.FlagContainer {
		create = a.zk.CreateContainer
	}
	_, err := create(p, nil, mode, zkOpen)
	return err
}

// Service discovery

const address = "10.0.0.1:80"

func groupMember(a *actor) error {
	if err := recipes.Join(a.ctx, a.openSession(), a.path, recipes.Member{Name: "web-1", Data: []byte(address)}); err != nil {
		return err
	}
	a.promiseListing("web-1")
	return nil
}

// curlInstance sends the request of docs/register.sh.
func curlInstance(a *actor) error {
	how := client.Making{Mode: client.EphemeralSequential, Parents: true}
	written, err := a.openSession().Client().CreateAs(a.ctx, a.path+"/instance-", []byte(address), how)
	if err != nil {
		return err
	}
	a.promiseListing(path.Base(written.Path))
	return nil
}

func zookeeperInstance(a *actor) error {
	if err := a.ensurePath(a.path, zk.FlagPersistent); err != nil {
		return err
	}
	instance, err := a.zk.Create(a.path+"/web-2", []byte(address), zk.FlagEphemeral, zkOpen)
	if err != nil {
		return err
	}
	a.promiseListing("web-2")
	a.at(stopping, func() error { return a.zk.Delete(instance, -1) })
	return nil
}

// promiseListing promises that the list of the service's instances has the given one, and nothing that belongs to a lock.
func (a *actor) promiseListing(name string) {
	a.at(inUse, func() error {
		members, err := recipes.FollowMembers(a.ctx, a.http, a.path)
		if err != nil {
			return err
		}
		defer members.Close()
		list := members.List()
		if !slices.ContainsFunc(list, func(m recipes.Member) bool { return m.Name == name && string(m.Data) == address }) {
			return fmt.Errorf("%w: %s is not among %q", vanished, name, list)
		}
		if slices.ContainsFunc(list, func(m recipes.Member) bool { return a.ofLocks[a.path+"/"+m.Name] }) {
			return fmt.Errorf("%w: a lock is among the instances %q", confused, list)
		}
		return nil
	})
}

// Barriers

func barrier(a *actor) error {
	if err := recipes.NewBarrier(a.http, a.path).Raise(a.ctx); err != nil {
		return err
	}
	a.promiseZnode(a.path)
	return nil
}

func doubleBarrier(a *actor) error {
	enter := func(s *client.Session, size int) (*recipes.DoubleBarrier, error) {
		b := recipes.NewDoubleBarrier(s, a.path, size)
		b.Try = true
		return b, b.Enter(a.ctx)
	}
	err := a.withSession(func(s *client.Session) error {
		b, err := enter(s, 1)
		if err != nil {
			return err
		}
		return b.Leave(a.ctx)
	})
	if err != nil {
		return err
	}
	a.at(inUse, func() error {
		return a.withSession(func(s *client.Session) error {
			if _, err := enter(s, 2); !errors.Is(err, recipes.ErrIncomplete) {
				return fmt.Errorf("%w: one of two participants got %v, want %v", confused, err, recipes.ErrIncomplete)
			}
			return nil
		})
	})
	return nil
}

// Queues

const job = "job"

func (a *actor) enqueue(acl string) (string, error) {
	item, err := recipes.PutWithACL(a.ctx, a.http, a.path, []byte(job), acl)
	if err == nil {
		a.items[item] = true
	}
	return item, err
}

// work finishes every item of the queue. It must get each item that was put exactly once, as a first attempt, and nothing else.
func (a *actor) work(s *client.Session) error {
	q := recipes.NewQueue(s, a.path)
	q.Try = true
	for {
		item, err := q.Take(a.ctx, patience)
		if errors.Is(err, recipes.ErrEmpty) {
			break
		}
		if err != nil {
			return err
		}
		if !a.items[item.Path] || string(item.Data) != job || item.Attempt != 1 {
			return fmt.Errorf("%w: a worker got %s with the data %q as attempt %d", confused, item.Path, item.Data, item.Attempt)
		}
		delete(a.items, item.Path)
		if err := item.Done(a.ctx); err != nil {
			return err
		}
	}
	for item := range a.items {
		if path.Dir(item) == a.path {
			return fmt.Errorf("%w: no worker got %s", vanished, item)
		}
	}
	return nil
}

// queue is empty by the time that the reaper runs.
func queue(a *actor) error {
	a.at(inUse, func() error { return a.withSession(a.work) })
	return a.promiseNumbers(func() (string, error) { return a.enqueue("") })
}

// waitingItem finds no worker until the end.
func waitingItem(a *actor) error {
	a.needed[a.path] = true
	a.at(usedAgain, func() error { return a.withSession(a.work) })
	_, err := a.enqueue("")
	return err
}

// queueWithACL protects the queue at its first put. A later item inherits that protection.
func queueWithACL(a *actor) error {
	item, err := a.enqueue(ownerOnly)
	if err != nil {
		return err
	}
	a.protected = true
	a.at(bothStarted, func() error { return a.checkSecrecy(item) })
	a.at(usedAgain, func() error {
		item, err := a.enqueue("")
		if err != nil {
			return err
		}
		return errors.Join(a.checkSecrecy(item), a.checkClosed(a.path))
	})
	return nil
}

// Documents

// documentWriter writes a document with the keys /key and /section/key at the actor's path.
type documentWriter func(a *actor, acl string) error

const secret = "secret"

func putDocument(a *actor, acl string) error {
	content := map[string]any{"key": secret, "section": map[string]string{"key": secret}}
	_, err := a.http.PutDocument(a.ctx, a.path, content, client.DocumentOptions{ACL: acl})
	return err
}

// applyDocument runs holt apply, which makes its own plan.
func applyDocument(a *actor, acl string) error {
	args := []string{"apply", a.path, "-"}
	if acl != "" {
		args = append(args, "--acl", acl)
	}
	_, err := a.holt(fmt.Sprintf("key: %s\nsection:\n  key: %[1]s\n", secret), args...)
	return err
}

func (a *actor) documentKeys() []string { return []string{a.path + "/key", a.path + "/section/key"} }

func document(write documentWriter) func(*actor) error {
	return func(a *actor) error {
		if err := write(a, ""); err != nil {
			return err
		}
		for _, key := range a.documentKeys() {
			a.promiseValue(key, secret)
		}
		return nil
	}
}

// closedDocument closes the mapping first. It adds the keys, which inherit that ACL, once the other row has started.
func closedDocument(write documentWriter) func(*actor) error {
	return func(a *actor) error {
		a.at(bothStarted, func() error { return a.writeSecrets(write, "") })
		a.protected = true
		_, err := a.http.CreateAs(a.ctx, a.path, nil, client.Making{Parents: true, ACL: ownerOnly})
		if errors.Is(err, client.NodeExists) {
			err = a.closeZnode()
		}
		return err
	}
}

func documentWithACL(write documentWriter) func(*actor) error {
	return func(a *actor) error {
		a.at(usedAgain, func() error { return errors.Join(a.checkClosed(a.path), a.checkClosed(a.path+"/section")) })
		return a.writeSecrets(write, ownerOnly)
	}
}

func (a *actor) writeSecrets(write documentWriter, acl string) error {
	if err := write(a, acl); err != nil {
		return err
	}
	for _, key := range a.documentKeys() {
		a.promiseValue(key, secret)
		a.promiseSecrecy(key)
	}
	return nil
}

// Protections

func ownerEntries() []wire.ACLEntry {
	entries, _ := client.ParseACL(ownerOnly) // A constant always parses.
	return entries
}

func policy(a *actor) error {
	if _, err := a.root.SetPolicy(a.ctx, a.path, ownerEntries()); err != nil {
		return err
	}
	a.promiseSecrecy(a.path)
	return nil
}

func quota(a *actor) error {
	const limit = 1000
	if _, err := a.root.SetQuota(a.ctx, a.path, wire.QuotaLimits{Bytes: new(int64(limit)), Hard: true}); err != nil {
		return err
	}
	a.at(usedAgain, func() error {
		_, err := a.http.CreateAs(a.ctx, a.path+"/large", make([]byte, limit+1), withParents)
		if !errors.Is(err, client.QuotaExceeded) {
			return fmt.Errorf("%w: a write beyond the quota returned %v, want %v", lapsed, err, client.QuotaExceeded)
		}
		return nil
	})
	return nil
}

func (a *actor) closeZnode() error {
	_, err := a.http.SetACL(a.ctx, a.path, ownerEntries(), client.Any())
	return err
}

func setACL(a *actor) error {
	if _, err := a.http.CreateAs(a.ctx, a.path, nil, withParents); err != nil && !errors.Is(err, client.NodeExists) {
		return err
	}
	if err := a.closeZnode(); err != nil {
		return err
	}
	a.promiseZnode(a.path)
	a.promiseSecrecy(a.path)
	return nil
}

func zookeeperACL(a *actor) error {
	if err := a.ensurePath(a.path, zk.FlagPersistent); err != nil {
		return err
	}
	if _, err := a.zk.SetACL(a.path, zk.AuthACL(zk.PermAll), -1); err != nil {
		return err
	}
	a.promiseZnode(a.path)
	a.promiseSecrecy(a.path)
	return nil
}

// Values

func value(data string) func(*actor) error {
	return func(a *actor) error { return a.put(data, withParents) }
}

func (a *actor) put(data string, how client.Making) error {
	if _, err := a.http.PutAs(a.ctx, a.path, []byte(data), client.Any(), how); err != nil {
		return err
	}
	a.promiseValue(a.path, data)
	return nil
}

func typedValue(a *actor) error {
	a.at(usedAgain, func() error {
		if _, err := a.zk.Set(a.path, []byte("text"), -1); !errors.Is(err, zk.ErrBadArguments) {
			return fmt.Errorf("%w: a write of text over a number returned %v, want %v", lapsed, err, zk.ErrBadArguments)
		}
		return nil
	})
	return a.put("8", client.Making{Parents: true, Type: "number"})
}

func zookeeperValue(a *actor) error {
	if err := a.ensurePath(a.path, zk.FlagPersistent); err != nil {
		return err
	}
	if _, err := a.zk.Set(a.path, []byte("9"), -1); err != nil {
		return err
	}
	a.promiseValue(a.path, "9")
	return nil
}

// importedValue counts as refused if the import reports that it has left the znode as it was.
func importedValue(a *actor) error {
	open := func() (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(`{"path":"/exported","mode":"persistent","data":"10"}` + "\n")), nil
	}
	loaded, err := a.http.LoadTree(a.ctx, a.path, open, client.LoadOptions{Replace: true, Parents: true})
	if err != nil {
		return err
	}
	if loaded.Kept > 0 {
		return errors.New("the import has kept the existing znode")
	}
	a.promiseValue(a.path, "10")
	return nil
}

func counter(a *actor) error {
	n, err := recipes.NewCounter(a.http, a.path).Add(a.ctx, 1)
	if err != nil {
		return err
	}
	a.promiseValue(a.path, strconv.FormatInt(n, 10))
	return nil
}

// once promises to keep the record of a run, without which the job would run again.
func once(a *actor) error {
	out, err := a.holt("", "once", a.path, "--every", "1d", "--session-timeout", patience.String(), "--", "echo", "ran")
	if err != nil {
		return err
	}
	if out == "" {
		return errors.New("the run was skipped")
	}
	record, _, err := a.http.GetData(a.ctx, a.path, client.Local)
	a.promiseValue(a.path, string(record))
	return err
}

// Sequential znodes

func sequence(a *actor) error {
	return a.promiseNumbers(func() (string, error) {
		written, err := a.http.CreateAs(a.ctx, a.path+"/n-", nil, client.Making{Mode: client.PersistentSequential, Parents: true})
		if err != nil {
			return "", err
		}
		_, err = a.http.Delete(a.ctx, written.Path, client.Any())
		return written.Path, err
	})
}

func zookeeperSequence(a *actor) error {
	return a.promiseNumbers(func() (string, error) {
		if err := a.ensurePath(a.path, zk.FlagPersistent); err != nil {
			return "", err
		}
		created, err := a.zk.Create(a.path+"/n-", nil, zk.FlagSequence, zkOpen)
		if err != nil {
			return "", err
		}
		return created, a.zk.Delete(created, -1)
	})
}

// Znodes that expire

func container(a *actor) error {
	if _, err := a.http.CreateAs(a.ctx, a.path, []byte("11"), client.Making{Mode: client.Container, Parents: true}); err != nil {
		return err
	}
	a.promiseExpiringValue("11")
	return a.fillContainer()
}

func zookeeperContainer(a *actor) error {
	if err := a.ensurePath(path.Dir(a.path), zk.FlagPersistent); err != nil {
		return err
	}
	if _, err := a.zk.CreateContainer(a.path, nil, zk.FlagContainer, zkOpen); err != nil {
		return err
	}
	a.promiseExpiringValue("")
	return a.fillContainer()
}

// fillContainer gives the actor's znode a child until the actor stops.
func (a *actor) fillContainer() error {
	child, err := a.zk.Create(a.path+"/content", nil, zk.FlagPersistent, zkOpen)
	a.at(stopping, func() error { return a.zk.Delete(child, -1) })
	return err
}

func ttl(a *actor) error {
	how := client.Making{Mode: client.PersistentWithTTL, TTL: patience, Parents: true}
	if _, err := a.http.PutAs(a.ctx, a.path, []byte("12"), client.Any(), how); err != nil {
		return err
	}
	a.promiseExpiringValue("12")
	return nil
}

// promiseExpiringValue promises that the actor's znode keeps its data during its use, and is deleted afterwards.
func (a *actor) promiseExpiringValue(data string) {
	a.values[a.path] = data
	a.at(inUse, func() error { return a.checkValue(a.path) })
	a.at(reaped, a.checkRemoval)
}
