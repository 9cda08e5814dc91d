package acl

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func callerOf(t *testing.T, ids ...ID) Who {
	t.Helper()
	w, err := NewWho(ids...)
	if err != nil || w.Validate() != nil {
		t.Fatalf("NewWho(%.100v) = %v and Validate() = %v, want no errors", ids, err, w.Validate())
	}
	return w
}

// A user entry of an ACL does not match a group, digest or certificate of the same name, and a group entry does not
// match a user. A caller that matches both entries has the permissions of both. The list survives encoding.
func TestUserAndGroupEntriesMatchOnlyTheirOwnScheme(t *testing.T) {
	entries, err := Parse("user:ann:rw,group:pay:c")
	if err != nil {
		t.Fatal(err)
	}
	l, err := NewList(entries)
	if decoded, decodeErr := Decode(l.Encoded()); err != nil || decodeErr != nil || decoded != l {
		t.Fatalf("NewList() = %q, %v, Decode() = %q, %v; want the same list twice and no errors",
			l.Encoded(), err, decoded.Encoded(), decodeErr)
	}
	for _, c := range []struct {
		ids  []ID
		want Perms
	}{
		{[]ID{{User, "ann"}}, Read | Write},
		{[]ID{{User, "bob"}, {Group, "pay"}}, Create},
		{[]ID{{User, "ann"}, {Group, "pay"}}, Read | Write | Create},
		{[]ID{{User, "pay"}, {Group, "ann"}}, 0},
		{[]ID{DigestOf("ann", "secret"), {X509, "ann"}}, 0},
	} {
		for p := Read; p <= Admin; p <<= 1 {
			if got := l.Allows(callerOf(t, c.ids...), p); got != (c.want&p != 0) {
				t.Errorf("Allows(%v, %s) = %t, want %t", c.ids, p, got, !got)
			}
		}
	}
}

func TestInvalidUserAndGroupNamesAreRejected(t *testing.T) {
	for _, id := range []ID{
		{User, ""}, {User, "a:"}, {User, "a\x1b[2J"}, {User, "a\u009b"}, {Group, ""}, {Group, "a,b"}, {Group, "a b"},
		{Group, "a\n"}, {Group, strings.Repeat("g", MaxGroupBytes+1)},
	} {
		if _, err := NewList([]Entry{{id, Read}}); err == nil {
			t.Errorf("NewList(%q) succeeded, want an error", id)
		}
	}
}

// Decode accepts a stored ACL whose digest entry has a control character in its user name. CheckNames, which validates
// new ACLs, rejects that entry without printing the character.
func TestControlCharactersInStoredDigestsStayReadable(t *testing.T) {
	entries := []Entry{{DigestOf("a\x1b[2J", "secret"), Read}}
	l, _ := NewList(entries)
	if _, err := Decode(l.Encoded()); err != nil || l.IsOpen() {
		t.Errorf("Decode() = %v and IsOpen() = %t, want nil and false", err, l.IsOpen())
	}
	if err := CheckNames(entries); err == nil || strings.Contains(err.Error(), "\x1b") {
		t.Errorf("CheckNames() = %q, want an error without the control character", err)
	}
}

// Who.User returns the name of the caller's user identity. For a superuser that logged in with a digest, it returns
// that digest's name. A digest or a certificate alone gives no name.
func TestWhoUserIsAVerifiedName(t *testing.T) {
	for want, ids := range map[string][]ID{
		"":     {DigestOf("ann", "secret"), {X509, "CN=ann"}},
		"bob":  {DigestOf("ann", "secret"), DigestOf("bob", "secret"), {User, "bob"}},
		"root": {{Scheme: Super}, DigestOf("root", "secret"), {User, "bob"}},
		"eve":  {{Scheme: Super}, {User, "eve"}, {Group, Superusers}, DigestOf("ann", "secret")},
	} {
		if got := callerOf(t, ids...).User(); got != want {
			t.Errorf("%v: User() = %q, want %q", ids, got, want)
		}
	}
}

// Who.WithoutDigests drops the digests of the selected users, in both hash formats.
func TestWithoutDigestsRemovesIdentities(t *testing.T) {
	ann, oldAnn, bob, ip := DigestOf("ann", "a"), OldDigestOf("ann", "a"), DigestOf("bob", "b"), ID{IP, "10.0.0.1"}
	w := callerOf(t, ID{User, "ann"}, ID{Group, "pay"}, ann, oldAnn, bob, ip, ID{X509, "CN=ann"})
	got := w.WithoutDigests(func(user string) bool { return user != "bob" })
	if want := callerOf(t, ID{User, "ann"}, ID{Group, "pay"}, bob, ip, ID{X509, "CN=ann"}); got != want {
		t.Errorf("WithoutDigests(ann) = %q, want %q", got, want)
	}
}

func TestACallersIdentitiesAreLimitedInCountAndSize(t *testing.T) {
	small, large := ID{Group, "g"}, ID{X509, strings.Repeat("x", MaxIDBytes)}
	for _, ids := range [][]ID{slices.Repeat([]ID{small}, MaxIDs), slices.Repeat([]ID{large}, MaxWhoBytes/(headBytes+MaxIDBytes))} {
		full := callerOf(t, ids...)
		if _, err := NewWho(append(ids, small)...); err == nil || (full+callerOf(t, small)).Validate() == nil {
			t.Errorf("for %d identities, NewWho() = %v and Validate() = %v, want an error from both", len(ids)+1, err, (full + callerOf(t, small)).Validate())
		}
	}
}

func TestNamesAreUTF8OfLimitedLength(t *testing.T) {
	for longest, check := range map[string]func(string) string{
		strings.Repeat("u", 512):          CheckUser,
		strings.Repeat("g", 64):           CheckGroup,
		"sso:" + strings.Repeat("u", 508): CheckPrefixedName,
	} {
		for name, valid := range map[string]bool{longest: true, longest + "x": false, longest[:5] + "\xff": false} {
			if problem := check(name); (problem == "") != valid {
				t.Errorf("the name %.8q of %d bytes has the problem %q, want valid = %t", name, len(name), problem, valid)
			}
		}
	}
}

func TestDigestUsersListsTheUserOfEveryDigest(t *testing.T) {
	l := list(t, fmt.Sprintf("%s:r,user:cid:r,%s:r", DigestOf("ann", "a"), DigestOf("bob", "b")))
	if got := slices.Collect(l.DigestUsers()); !slices.Equal(got, []string{"ann", "bob"}) {
		t.Errorf("DigestUsers() = %q, want ann and bob", got)
	}
}
