package service

import (
	"net/netip"
	"runtime"
	"runtime/debug"
	"testing"
	"unsafe"

	"holt/internal/document"
	"holt/internal/service/login"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// A second read of an unchanged subtree returns the same Document. A caller whom an ACL or a policy denies gets no_auth
// instead, even if the policy was set after the document was built.
func TestReadersShareADocumentButAreAuthorizedSeparately(t *testing.T) {
	app, key := znode.MustPath("/app"), znode.MustPath("/app/key")
	entries, _ := acl.Parse("ip:10.0.0.1:cdrwa")
	private, err := acl.NewList(entries)
	if err != nil {
		t.Fatal(err)
	}
	superuser, _ := acl.NewWho(acl.ID{Scheme: acl.Super})
	for _, protect := range []znode.Op{znode.SetACLOp(key, private), znode.SetPolicyOp(key, private)} {
		m := znode.NewMachine()
		m.SetRules(znode.NewestRules)
		apply := func(op znode.Op) { m.Apply(&znode.Txn{Ops: []znode.Op{op}, Who: superuser}) }
		apply(znode.PutOp(app, ""))
		apply(znode.PutOp(key, ""))
		last := app.Child("last") // It is like its parent, so the first read does not sample it.
		apply(znode.PutOp(last, ""))
		apply(protect)
		s, changedAt := new(Service), m.Zxid()
		read := func(address string) (*Document, error) {
			apply(znode.PutOp(znode.MustPath("/other"), ""))
			reader := s.OpenDocument(app, document.Format{})
			t.Cleanup(reader.Close)
			c := &Caller{Identity: login.Identity{Peer: netip.MustParseAddr(address)}}
			return reader.Read(newView(m.State(), c), changedAt, func(znode.DocumentTag) bool { return false })
		}
		first, _ := read("10.0.0.1")
		if _, err := read("10.0.0.2"); ErrorOf(err).Code != NoAuth {
			t.Errorf("after %v, a stranger's read returned %v, want no_auth", protect.Kind, err)
		}
		if second, err := read("10.0.0.1"); err != nil || second != first {
			t.Errorf("after %v, the second read returned the document %p, %v, want that of the first, %p", protect.Kind, second, err, first)
		}
		entries, _ := acl.Parse("ip:10.0.0.2:r")
		other, _ := acl.NewList(entries)
		apply(znode.SetPolicyOp(last, other))
		if _, err := read("10.0.0.1"); ErrorOf(err).Code != NoAuth {
			t.Errorf("after %v and a new policy, the read returned %v, want no_auth", protect.Kind, err)
		}
		runtime.KeepAlive(first)
	}
}

// A reader returns the current body, even if an earlier caller has read an older document, only the tag, or a document that a
// restore has replaced.
func TestASharedReaderReturnsTheCurrentBody(t *testing.T) {
	write := func(m *znode.Machine, value string) *znode.Machine {
		m.SetRules(znode.NewestRules)
		m.Apply(&znode.Txn{Ops: []znode.Op{znode.PutOp(znode.MustPath("/key"), value)}})
		return m
	}
	for name, tt := range map[string]struct {
		first   string
		onlyTag bool
		change  func(*znode.Machine)
	}{
		"a write":   {"old", false, func(m *znode.Machine) { write(m, "new") }},
		"a restore": {"old", false, func(m *znode.Machine) { m.Restore(write(znode.NewMachine(), "new").State()) }},
		"a 304":     {"new", true, func(*znode.Machine) {}},
	} {
		m := write(znode.NewMachine(), tt.first)
		reader := new(Service).OpenDocument(znode.Root, document.Format{})
		read := func(onlyTag bool) *Document {
			d, err := reader.Read(newView(m.State(), &Caller{}), m.Zxid(), func(znode.DocumentTag) bool { return onlyTag })
			if err != nil {
				t.Fatalf("Read() around %s = %v, want success", name, err)
			}
			return d
		}
		first := read(tt.onlyTag)
		tt.change(m)
		if got, want := string(read(false).Body), `{"key":"new"}`+"\n"; got != want {
			t.Errorf("after %s, the body is %q, want %q", name, got, want)
		}
		runtime.KeepAlive(first)
		reader.Close()
	}
}

// A failed read is shared by returning the same error. It is not shared with a caller that would get another result, nor after
// a change.
func TestReadersShareAFailureOnlyWhereItIsTheirOwn(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // The reader refers to a failure only weakly.
	entries, _ := acl.Parse("ip:10.0.0.1:cdrwa")
	private, _ := acl.NewList(entries)
	secret, binary := znode.MustPath("/secret"), znode.MustPath("/zz")
	m := znode.NewMachine()
	m.SetRules(znode.NewestRules)
	apply := func(ops ...znode.Op) { m.Apply(&znode.Txn{Ops: ops}) }
	apply(znode.PutOp(secret, ""), znode.PutOp(binary, "\xff"), znode.SetACLOp(secret, private))
	reader := new(Service).OpenDocument(znode.Root, document.Format{})
	defer reader.Close()
	read := func(address string, hasBody bool) error {
		c := &Caller{Identity: login.Identity{Peer: netip.MustParseAddr(address)}}
		_, err := reader.Read(newView(m.State(), c), m.Zxid(), func(znode.DocumentTag) bool { return hasBody })
		return err
	}
	wantDenied := func(when string) {
		t.Helper()
		if err := read("10.0.0.2", false); ErrorOf(err).Code != NoAuth {
			t.Errorf("%s, a stranger's read returned %v, want no_auth", when, err)
		}
	}

	wantDenied("at first")
	first := read("10.0.0.1", false)
	if ErrorOf(first).Code != BadArguments {
		t.Fatalf("after a denial, the owner's read returned %v, want bad_arguments", first)
	}
	wantDenied("after the owner's failure")
	if second := read("10.0.0.1", false); ErrorOf(second) != ErrorOf(first) {
		t.Errorf("the owner's second read returned a new error, %v, want that of the first", second)
	}
	if err := read("10.0.0.1", true); err != nil {
		t.Errorf("a read that needs no body returned %v, want success", err)
	}
	apply(znode.PutOp(binary, "text"))
	if err := read("10.0.0.1", false); err != nil {
		t.Errorf("after the repair, the read returned %v, want success", err)
	}
}

func TestAFailedEncodingIsNotRepeatedUntilTheDocumentChanges(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // The reader keeps a failure only until the next collection.
	m := znode.NewMachine()
	m.SetRules(znode.NewestRules)
	put := func(path, data string) {
		m.Apply(&znode.Txn{Ops: []znode.Op{znode.PutOp(znode.MustPath(path), data)}})
	}
	reader := new(Service).OpenDocument(znode.MustPath("/app"), document.Format{})
	read := func() error {
		_, err := reader.Read(newView(m.State(), &Caller{}), m.Zxid(), func(znode.DocumentTag) bool { return false })
		return err
	}
	put("/app", "\xff")
	first := ErrorOf(read())
	put("/other", "")
	// A second encoding would format a new detail.
	second := ErrorOf(read())
	if unsafe.StringData(second.Detail) != unsafe.StringData(first.Detail) || second.Zxid != m.Zxid() {
		t.Errorf("the second read returned %v at zxid %d, want the first one's detail at zxid %d", second, second.Zxid, m.Zxid())
	}
	put("/app", "text")
	if err := read(); err != nil {
		t.Errorf("after a repair, Read() = %v, want success", err)
	}
}
