package acl

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

func list(t testing.TB, text string) List {
	t.Helper()
	entries, err := Parse(text)
	if err != nil {
		t.Fatalf("Parse(%q) failed: %v", text, err)
	}
	l, err := NewList(entries)
	if err != nil {
		t.Fatalf("NewList(%q) failed: %v", text, err)
	}
	return l
}

func mustWho(t testing.TB, ids ...ID) Who {
	t.Helper()
	w, err := NewWho(ids...)
	if err != nil || w.Validate() != nil {
		t.Fatalf("NewWho(%v) = %v, Validate() = %v, want no errors", ids, err, w.Validate())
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

// OldDigestOf reproduces ZooKeeper's test vector (AuthTest.testGenerateDigest). A caller with the right password
// matches ACL entries in ZooKeeper's hash format and in holt's, and a caller with a wrong password is denied. IDs lists
// only the digest in holt's format.
func TestZooKeeperDigestsAreAccepted(t *testing.T) {
	id := OldDigestOf("super", "test")
	if id.String() != "digest:super:D/InIHSb7yEEbrWz8b9l71RjZJU=" {
		t.Fatalf("the digest of super:test is %s, want ZooKeeper's test vector", id)
	}
	who := mustWho(t, DigestOf("super", "test"), id)
	if !list(t, "digest:super:D/InIHSb7yEEbrWz8b9l71RjZJU=:cdrwa").Allows(who, All) || !list(t, DigestOf("super", "test").String()+":r").Allows(who, Read) {
		t.Errorf("with the right password, the ZooKeeper digest allows the caller = %t and the holt digest = %t, want both true",
			list(t, id.String()+":cdrwa").Allows(who, All), list(t, DigestOf("super", "test").String()+":r").Allows(who, Read))
	}
	if list(t, "digest:super:D/InIHSb7yEEbrWz8b9l71RjZJU=:cdrwa").Allows(mustWho(t, DigestOf("super", "tesu"), OldDigestOf("super", "tesu")), Read) {
		t.Error("a digest ACL allows a caller with the wrong password")
	}
	if shown := slices.Collect(who.IDs()); len(shown) != 1 || shown[0] != DigestOf("super", "test") {
		t.Errorf("IDs() = %v, want only the digest in the new format", shown)
	}
}

// Allows grants read access only if a world, digest, ip or x509 entry both matches the caller and has that permission.
// Near misses, such as a wrong password or an address outside the prefix, are denied. The superuser needs no matching
// entry.
func TestEntriesMatchIdentities(t *testing.T) {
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
		{"ip:97.0.0.0/8:r", []ID{{User, "anna"}}, false}, // The name has the bytes of an address in the range.
		{"ip:::ffff:0:0/96:r", []ID{addr("8.8.8.8")}, true},
		{"user:" + OldDigestOf("sso", "b").Name + ":r", []ID{OldDigestOf("sso", "b")}, false},
		{"user:Ann Lee:r", []ID{{User, "Ann Lee"}}, true},
		{"x509:CN=bob:r", []ID{subject}, false},
		{"world:anyone:c", []ID{{Scheme: Super}}, true},
		{"world:anyone:", []ID{bob}, false},
	} {
		if got := list(t, tt.entry).Allows(mustWho(t, tt.who...), Read); got != tt.want {
			t.Errorf("%s: Allows(%v, Read) = %t, want %t", tt.entry, tt.who, got, tt.want)
		}
	}
}

// A caller has the union of the permissions of all matching ACL entries.
func TestPermissionsAddUp(t *testing.T) {
	bob := DigestOf("bob", "b")
	l := list(t, "world:anyone:r,"+bob.String()+":cd")
	for p, want := range map[Perms][2]bool{Read: {true, true}, Create: {false, true}, Read | Delete: {false, true}, Write: {false, false}, All: {false, false}} {
		if got := [2]bool{l.Allows("", p), l.Allows(mustWho(t, bob), p)}; got != want {
			t.Errorf("Allows(%s) for an anonymous caller and for bob = %v, want %v", p, got, want)
		}
	}
}

func TestParseNormalizesValidACLsAndRejectsInvalidOnes(t *testing.T) {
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
			t.Errorf("%s is parsed as %s, want %s", in, got, want)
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
			t.Errorf("the invalid ACL %.80q was accepted", in)
		}
	}
}

// The auth scheme expands to the caller's authenticated identities, which exclude its address. It fails if there are none.
func TestExpandReplacesAuthWithTheCallersIdentities(t *testing.T) {
	entries, err := Parse("auth::rw,world:anyone:r")
	if err != nil {
		t.Fatal(err)
	}
	bob, subject := DigestOf("bob", "b"), ID{X509, "CN=bob"}
	all, err := Expand(entries, []ID{bob, subject})
	if want := []Entry{{bob, Read | Write}, {subject, Read | Write}, {ID{World, Anyone}, Read}}; err != nil || !slices.Equal(all, want) {
		t.Errorf("Expand() = %v, %v, want %v", all, err, want)
	}
	if _, err := Expand(entries, nil); err != ErrNobody {
		t.Errorf("Expand() without an identity = %v, want ErrNobody", err)
	}
	if _, err := NewList(entries); err == nil {
		t.Error("NewList() accepted an unexpanded auth entry")
	}
}

// Lists with the same entries compare equal with ==, and world:anyone:cdrwa becomes the open list, whose encoding is
// empty.
func TestListsAreInterned(t *testing.T) {
	a, b := list(t, "world:anyone:r"), list(t, "world:anyone:r")
	if a != b || a.IsOpen() || a == list(t, "world:anyone:w") {
		t.Errorf("a read-only list equals an identical list = %t, is open = %t and equals a write-only list = %t; want true, false and false",
			a == b, a.IsOpen(), a == list(t, "world:anyone:w"))
	}
	if l := list(t, "world:anyone:cdrwa"); !l.IsOpen() || l.Encoded() != "" || !l.Allows("", All) {
		t.Errorf("world:anyone:cdrwa has IsOpen() = %t, Encoded() = %q and Allows(All) = %t, want true, an empty encoding and true", l.IsOpen(), l.Encoded(), l.Allows("", All))
	}
}

// Masked replaces the password hash of a digest identity with x, and leaves an x509 identity unchanged.
func TestMaskedShowsNoHash(t *testing.T) {
	if got := DigestOf("bob", "b").Masked().String(); got != "digest:bob:x" {
		t.Errorf("Masked() = %s, want digest:bob:x", got)
	}
	if got := OldDigestOf("bob", "b").Masked().String(); got != "digest:bob:x" {
		t.Errorf("Masked() of a SHA-1 digest = %s, want digest:bob:x", got)
	}
	if id := (ID{X509, "CN=a:b"}); id.Masked() != id {
		t.Errorf("Masked() of %v = %v, want it unchanged", id, id.Masked())
	}
}

// An accepted list survives a round trip, and no accepted list or caller causes a panic.
func FuzzDecode(f *testing.F) {
	f.Add(list(f, "world:anyone:r,ip:10.0.0.0/8:w").Encoded())
	f.Add(string(mustWho(f, ID{Scheme: Super}, DigestOf("bob", "b"), ID{IP, "::1"})))
	f.Fuzz(func(t *testing.T, s string) {
		if l, err := Decode(s); err == nil {
			if l.Encoded() != s || l != Known(s) || list(t, text(l)) != l {
				t.Errorf("%q decodes to %s, which does not survive a round trip", s, text(l))
			}
			l.Allows(mustWho(t, ID{IP, "10.1.2.3"}, DigestOf("bob", "b")), All)
		}
		if w := Who(s); w.Validate() == nil {
			list(t, "ip:10.0.0.0/8:r,ip:fd00::/9:r,x509:CN=a:r").Allows(w, All)
			for range w.IDs() {
			}
		}
	})
}

func BenchmarkAllows(b *testing.B) {
	who := mustWho(b, ID{IP, "10.1.2.3"}, DigestOf("bob", "b"), OldDigestOf("bob", "b"))
	l := list(b, "world:anyone:r,"+DigestOf("ann", "a").String()+":cdrwa,"+DigestOf("bob", "b").String()+":cdrwa")
	for b.Loop() {
		if !l.Allows(who, Write) {
			b.Fatal("Allows() = false, want true")
		}
	}
}

func TestGrantsBeyondReportsWiderAccess(t *testing.T) {
	for _, tt := range []struct {
		list, other string
		want        bool
	}{
		{"user:ann:rw", "user:ann:r", true},
		{"user:ann:r", "user:ann:rw", false},
		{"user:ann:r", "world:anyone:r", false},
	} {
		if got := list(t, tt.list).GrantsBeyond(list(t, tt.other)); got != tt.want {
			t.Errorf("%s: GrantsBeyond(%s) = %t, want %t", tt.list, tt.other, got, tt.want)
		}
	}
}

// A denial names the permissions that are missing.
func TestWordsNamesThePermissions(t *testing.T) {
	if got, want := (Create | Write).Words(), "create or write"; got != want {
		t.Errorf("Words() = %q, want %q", got, want)
	}
}

// subjectsOfSize returns n distinct identities, each of which is encoded in the given number of bytes.
func subjectsOfSize(n, size int) (ids []ID) {
	for i := range n {
		ids = append(ids, ID{X509, fmt.Sprintf("%0*d", size-headBytes, i)})
	}
	return ids
}

// An ACL has at most 1,024 entries and 64 KiB. Members before cluster version 9 accept only 8 KiB.
func TestListsAreLimitedInCountAndSize(t *testing.T) {
	for _, tt := range []struct {
		entries, size int
		valid, large  bool
	}{
		{8, 1024, true, false},
		{8, 1025, true, true},
		{1024, 64, true, true},
		{1024, 65, false, false},
		{1025, 10, false, false},
	} {
		entries, _ := Expand([]Entry{{ID{Scheme: Auth}, Read}}, subjectsOfSize(tt.entries, tt.size))
		if l, err := NewList(entries); (err == nil) != tt.valid || l.ExceedsLegacyLimits() != tt.large {
			t.Errorf("NewList() = %v and ExceedsLegacyLimits() = %t, want %+v", err, l.ExceedsLegacyLimits(), tt)
		}
	}
}

// A damaged backup or log entry yields an error instead of an ACL or a caller.
func TestMalformedEncodingsAreRejected(t *testing.T) {
	entry := func(s Scheme, p Perms, name string) string { return string(appendEntry(nil, s, p, name)) }
	ann := entry(User, 0, "ann")
	for _, s := range []string{
		ann[:2], ann[:5], entry(User, All+1, "ann"), strings.Repeat(entry(User, Read, "ann"), 2), entry(IP, 0, ""),
		entry(Super, 0, "root"), ann + entry(Super, 0, ""), entry(World, 0, ""), entry(Auth, 0, ""), entry(schemes, 0, ""),
		entry(X509, 0, strings.Repeat("x", MaxIDBytes+1)),
	} {
		if _, err := Decode(s); err == nil || Who(s).Validate() == nil {
			t.Errorf("%.40q: Decode() = %v and Validate() = %v, want an error from both", s, err, Who(s).Validate())
		}
	}
}

func TestIsDigestRequiresAUserAndASHA256Hash(t *testing.T) {
	for _, id := range []ID{DigestOf("", "p"), OldDigestOf("root", "p")} {
		if IsDigest(id.Name) {
			t.Errorf("IsDigest(%q) = true, want false", id.Name)
		}
	}
}
