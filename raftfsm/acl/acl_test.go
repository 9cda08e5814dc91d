package acl

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
)

func list(t testing.TB, text string) List {
	t.Helper()
	entries, err := Parse(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	l, err := NewList(entries)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return l
}

func are(t testing.TB, ids ...ID) Who {
	t.Helper()
	w, err := NewWho(ids...)
	if err != nil || w.Validate() != nil {
		t.Fatalf("%v: %v, %v", ids, err, w.Validate())
	}
	return w
}

func text(l List) string {
	var entries []string
	for e := range l.Entries() {
		entries = append(entries, e.String())
	}
	return strings.Join(entries, ",")
}

// The hash is ZooKeeper's own vector (AuthTest.testGenerateDigest). Who knows the password is also who the new hash names.
func TestZooKeepersDigestsHold(t *testing.T) {
	id := OldDigestOf("super", "test")
	if id.String() != "digest:super:D/InIHSb7yEEbrWz8b9l71RjZJU=" {
		t.Fatalf("super:test is %s", id)
	}
	who := are(t, DigestOf("super", "test"), id)
	if !list(t, "digest:super:D/InIHSb7yEEbrWz8b9l71RjZJU=:cdrwa").Allows(who, All) || !list(t, DigestOf("super", "test").String()+":r").Allows(who, Read) {
		t.Error("an imported ACL does not let its owner in")
	}
	if list(t, "digest:super:D/InIHSb7yEEbrWz8b9l71RjZJU=:cdrwa").Allows(are(t, DigestOf("super", "tesu"), OldDigestOf("super", "tesu")), Read) {
		t.Error("any password will do")
	}
	if shown := slices.Collect(who.IDs()); len(shown) != 1 || shown[0] != DigestOf("super", "test") {
		t.Errorf("shown as %v", shown)
	}
}

// Who is let in by which entry, by the reference: ZooKeeper's schemes, each with somebody it names and somebody that it nearly does.
func TestWhoIsNamed(t *testing.T) {
	addr := func(s string) ID { return AddrID(netip.MustParseAddr(s)) }
	bob, subject := DigestOf("bob", "secret"), ID{X509, "CN=bob,O=Example"}
	for _, tt := range []struct {
		entry string
		who   []ID
		want  bool
	}{
		{"world:anyone:r", nil, true},
		{"world:anyone:r", []ID{bob}, true},
		{"world:anyone:w", []ID{bob}, false},
		{bob.String() + ":r", []ID{bob}, true},
		{bob.String() + ":r", nil, false},
		{bob.String() + ":r", []ID{DigestOf("bob", "Secret")}, false},
		{bob.String() + ":r", []ID{{X509, bob.Name}}, false},
		{"ip:10.1.2.3:r", []ID{addr("10.1.2.3")}, true},
		{"ip:10.1.2.3:r", []ID{addr("10.1.2.4")}, false},
		{"ip:10.1.2.3:r", []ID{addr("::ffff:10.1.2.3")}, true},
		{"ip:10.0.0.0/8:r", []ID{addr("10.255.0.1"), bob}, true},
		{"ip:10.0.0.0/8:r", []ID{addr("11.0.0.1")}, false},
		{"ip:10.0.0.0/8:r", []ID{addr("a00::")}, false},
		{"ip:172.16.0.0/12:r", []ID{addr("172.31.255.255")}, true},
		{"ip:172.16.0.0/12:r", []ID{addr("172.32.0.0")}, false},
		{"ip:0.0.0.0/0:r", []ID{addr("8.8.8.8")}, true},
		{"ip:::ffff:10.0.0.0/104:r", []ID{addr("10.9.9.9")}, true},
		{"ip:fd00::/8:r", []ID{addr("fd12::1%eth0")}, true},
		{"ip:fd00::1:r", []ID{addr("fd00::2")}, false},
		{"x509:CN=bob,O=Example:r", []ID{subject}, true},
		{"x509:CN=bob:r", []ID{subject}, false},
		{"world:anyone:c", []ID{{Scheme: Super}}, true},
		{"world:anyone:", []ID{bob}, false},
	} {
		if got := list(t, tt.entry).Allows(are(t, tt.who...), Read); got != tt.want {
			t.Errorf("%s lets %v read: %t", tt.entry, tt.who, got)
		}
	}
}

// Any entry that fits grants what it says; together they may grant what none does alone.
func TestPermissionsAddUp(t *testing.T) {
	bob := DigestOf("bob", "b")
	l := list(t, "world:anyone:r,"+bob.String()+":cd")
	for p, want := range map[Perms][2]bool{Read: {true, true}, Create: {false, true}, Read | Delete: {false, true}, Write: {false, false}, All: {false, false}} {
		if got := [2]bool{l.Allows("", p), l.Allows(are(t, bob), p)}; got != want {
			t.Errorf("%s: anybody and bob may: %v", p, got)
		}
	}
}

func TestParse(t *testing.T) {
	bob := DigestOf("bob", "b").String()
	for in, want := range map[string]string{
		"world:anyone:cdrwa":                       "world:anyone:cdrwa",
		"world:anyone:awrdc":                       "world:anyone:cdrwa",
		"world:anyone:r,world:anyone:r":            "world:anyone:r",
		"x509:CN=a,O=b:r,ip:10.1.2.3/8:w":          "x509:CN=a,O=b:r,ip:10.0.0.0/8:w",
		"x509:CN=a,digests:r":                      "x509:CN=a,digests:r",
		bob + ":crwda,ip:::1:r,ip:::FFFF:1.2.3.4:": bob + ":cdrwa,ip:::1:r,ip:1.2.3.4:",
	} {
		if got := text(list(t, in)); got != want {
			t.Errorf("%s is read as %s", in, got)
		}
	}
	for _, in := range []string{
		"", ",", "world", "world:anyone", "world:anybody:r", "world:anyone:x", "world:anyone:rr", "World:anyone:r", "kerberos:bob:r", "super::r",
		"digest:bob:r", "digest:bob:secret:r", "digest::" + strings.Repeat("A", 43) + "=:r", "ip:10.0.0:r", "ip:10.0.0.0/33:r", "ip:fe80::1%eth0:r", "ip:::ffff:0:0/95:r",
		"x509::r", "x509:\xff:r", "x509:" + strings.Repeat("x", MaxIDBytes+1) + ":r", strings.Repeat("world:anyone:r,", MaxEntries) + "world:anyone:w",
	} {
		entries, err := Parse(in)
		if err == nil {
			_, err = NewList(entries)
		}
		if err == nil {
			t.Errorf("%.80q is taken", in)
		}
	}
}

// auth becomes what somebody has shown, not where they come from, and nothing stands for nobody.
func TestExpand(t *testing.T) {
	entries, err := Parse("auth::rw,world:anyone:r")
	if err != nil {
		t.Fatal(err)
	}
	bob, subject, addr := DigestOf("bob", "b"), ID{X509, "CN=bob"}, ID{IP, "10.1.2.3"}
	all, err := Expand(entries, are(t, addr, bob, OldDigestOf("bob", "b"), subject))
	if want := []Entry{{bob, Read | Write}, {subject, Read | Write}, {ID{World, Anyone}, Read}}; err != nil || !slices.Equal(all, want) {
		t.Errorf("expanded to %v, %v", all, err)
	}
	if _, err := Expand(entries, are(t, addr)); err != ErrNobody {
		t.Errorf("an address is taken for somebody: %v", err)
	}
	if _, err := NewList(entries); err == nil {
		t.Error("auth is kept")
	}
}

func TestOneListIsKeptOnce(t *testing.T) {
	a, b := list(t, "world:anyone:r"), list(t, "world:anyone:r")
	if a != b || a.IsOpen() || a == list(t, "world:anyone:w") {
		t.Error("lists that say the same are two, or others are one")
	}
	if l := list(t, "world:anyone:cdrwa"); !l.IsOpen() || l.Encoded() != "" || !l.Allows("", All) {
		t.Error("what is open to all is a list of its own")
	}
}

func TestMaskedShowsNoHash(t *testing.T) {
	if got := DigestOf("bob", "b").Masked().String(); got != "digest:bob:x" {
		t.Errorf("masked, it is %s", got)
	}
	if id := (ID{X509, "CN=a:b"}); id.Masked() != id {
		t.Errorf("a certificate is masked")
	}
}

// Whatever comes: it is read and means the same when it is written again, or it is refused.
func FuzzDecode(f *testing.F) {
	f.Add(list(f, "world:anyone:r,ip:10.0.0.0/8:w").Encoded())
	f.Add(string(are(f, ID{Scheme: Super}, DigestOf("bob", "b"), ID{IP, "::1"})))
	f.Fuzz(func(t *testing.T, s string) {
		if l, err := Decode(s); err == nil {
			if l.Encoded() != s || l != Known(s) || list(t, text(l)) != l {
				t.Errorf("%q is %s", s, text(l))
			}
			l.Allows(are(t, ID{IP, "10.1.2.3"}, DigestOf("bob", "b")), All)
		}
		if w := Who(s); w.Validate() == nil {
			list(t, "ip:10.0.0.0/8:r,ip:fd00::/9:r,x509:CN=a:r").Allows(w, All)
			for range w.IDs() {
			}
		}
	})
}

func BenchmarkAllows(b *testing.B) {
	who := are(b, ID{IP, "10.1.2.3"}, DigestOf("bob", "b"), OldDigestOf("bob", "b"))
	l := list(b, "world:anyone:r,"+DigestOf("ann", "a").String()+":cdrwa,"+DigestOf("bob", "b").String()+":cdrwa")
	for b.Loop() {
		if !l.Allows(who, Write) {
			b.Fatal("refused")
		}
	}
}
