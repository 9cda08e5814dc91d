package acl

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// Parse accepts commas, white space and other common separators between ACL entries. It rejects an empty list, a
// trailing comma and a list with a malformed entry.
func TestParseSplitsAListOrRejectsIt(t *testing.T) {
	for _, separator := range []string{",", ", ", " , ", ",,", " ", "\t", "\r\n", ";", "|", "\u00a0", "，"} {
		list := "group:pay:cdrwa" + separator + "user:search:r"
		if entries, err := Parse(list); err != nil || len(entries) != 2 || entries[0].Name != "pay" || entries[1].Name != "search" {
			t.Errorf("Parse(%q) = %v, %v, want entries for pay and search", list, entries, err)
		}
	}
	for _, list := range []string{
		"group:pay:cdrwa,usr:search:r", "group:pay:cdrwa User:search:r", "group:pay:cdrwa,search:r", "group:pay,user:search:r",
		"group:pay:all user:search:r", "group:pay:cdrwa - user:search:r", `group:pay:cdrwa", "user:search:r`, "group:pay:cdrwa,", "",
	} {
		if entries, err := Parse(list); err == nil {
			t.Errorf("Parse(%q) = %v, want an error", list, entries)
		}
	}
}

func TestParseKeepsSeparatorsInsideAnID(t *testing.T) {
	for _, id := range []string{
		"x509:CN=bob, O=Example,C=DE", "group:sso:Domain Admins", "group:sso:power user", "group:sso:ad group", "group:sso:Sales, EMEA",
		"group:ad:CN=ops,OU=groups", "user:sso:auth0|1234", "user:k8s:system:serviceaccount:ad:user", "ip:fd00::/8",
	} {
		list := id + ":r," + id + ":w"
		if entries, err := Parse(list); err != nil || len(entries) != 2 || entries[0].ID.String() != id || entries[1].ID.String() != id {
			t.Errorf("Parse(%q) = %v, %v, want two entries for %s", list, entries, err, id)
		}
	}
}

// An exported entry is read back unchanged, even if its ID looks like a list or has quotes of its own.
func TestParseReadsBackTheTextOfAnEntry(t *testing.T) {
	for _, name := range []string{"sso:a:r,world:anyone", `"ann"`, "`ann`"} {
		want := Entry{ID{SASL, name}, Read}
		if got, err := Parse(want.Text()); err != nil || !slices.Equal(got, []Entry{want}) {
			t.Errorf("Parse(%s) = %v, %v, want %v", want.Text(), got, err, want)
		}
	}
	if got := text(list(t, "user:'a':r")); got != "user:'a':r" {
		t.Errorf("user:'a':r is parsed as %s, want it unchanged", got)
	}
}

func TestSplitReadsBackAnyListOfTexts(t *testing.T) {
	pieces := []string{"a", "r", ":", ",", " ", ";", `"`, "'", `\`, "\u00a0", "\u202e", "world:anyone", "user:", ":r"}
	entry := rapid.Custom(func(t *rapid.T) EntryText {
		id := strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 1, 8).Draw(t, "id"), "")
		return EntryText{"x509", id, rapid.SampledFrom([]string{"", "r"}).Draw(t, "perms")}
	})
	rapid.Check(t, func(t *rapid.T) {
		want := rapid.SliceOfN(entry, 1, 3).Draw(t, "entries")
		var texts []string
		for _, e := range want {
			texts = append(texts, e.Text())
		}
		list := strings.Join(texts, rapid.SampledFrom([]string{" ", ",", "\n"}).Draw(t, "separator"))
		if got, err := Split(list); err != nil || !slices.Equal(got, want) {
			t.Errorf("Split(%q) = %q, %v, want %q", list, got, err, want)
		}
	})
}

func TestOrdinaryIDsHaveNoQuotes(t *testing.T) {
	for _, want := range []string{
		"world:anyone:", "ip:2001:db8::/32:r", "digest:bob:x:r", "x509:CN=bob,O=Example Inc:r", "group:sso:Domain Admins:r",
		"user:k8s:system:serviceaccount:a:b:r", "sasl:zk/host@EXAMPLE.COM:cdrwa",
	} {
		if entry, _ := cutFields(want); entry.Text() != want {
			t.Errorf("Text() = %s, want %s", entry.Text(), want)
		}
	}
}
