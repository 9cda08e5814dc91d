package sasl

import (
	"strings"
	"testing"
)

func parsePrincipal(text string) principal {
	at := strings.LastIndexByte(text, '@')
	return principal{strings.Split(text[:max(at, 0)], "/"), text[at+1:]}
}

// shortNames lists rules, a principal, and its name in the realm A.COM. An empty name means a rejection.
var shortNames = [][3]string{
	{"", "ann@A.COM", "ann"},
	{"", "hdfs/nn1@A.COM", "hdfs"},
	{"", "ann@B.COM", "ann@B.COM"},
	{"", "ann@a.com", "ann@a.com"},
	{"", "a/b/c@A.COM", ""},
	{"", "admin@B.COM@A.COM", ""},
	{"", "admin/@A.COM", ""},
	{"", "WELLKNOWN/ANONYMOUS@A.COM", ""},
	{`RULE:[1:$1@$0](.*@B\.COM)s/@.*//`, "ann@B.COM", "ann"},
	{`RULE:[1:$1@$0](.*@B\.COM)s/@.*//`, "ann@A.COM", "ann@A.COM"},
	{`RULE:[1:$1@$0](.*@B\.COM)s/@.*//`, "ann@B.COM.EVIL", "ann@B.COM.EVIL"},
	{`RULE:[1:$1@$0](.*@B\.COM)s/@.*//`, "ann/host@B.COM", "ann/host@B.COM"},
	{`RULE:[1:$1@$0](.*@B\.COM)s/@.*// DEFAULT`, "ann@A.COM", "ann"},
	{"\n RULE:[2:$1@$0]([nd]n@A.COM|jn@A.COM)s/.*/hdfs/\n DEFAULT\n", "dn/h@A.COM", "hdfs"},
	{"RULE:[2:$1@$0]([nd]n@A.COM|jn@A.COM)s/.*/hdfs/,DEFAULT", "xjn/h@A.COM", "xjn"},
	{`RULE:[2:$1;$2](^.*;admin$)s/;admin$//`, "joe/admin@B.COM", "joe"},
	{`RULE:[2:$2](root)`, "joe/root@B.COM", "root"},
	{`RULE:[1:$1]()DEFAULT`, "ann@B.COM", "ann@B.COM"},
	{`RULE:[1:$1]s/a/o/`, "banana@B.COM", "bonana"},
	{`RULE:[1:$1]s/a/o/`, "joe@B.COM", "joe"},
	{`RULE:[1:$1]s//x/`, "joe@B.COM", "xjoe"},
	{`RULE:[1:$1@A.COM]`, "ann@B.COM", "ann@B.COM"},
	{`RULE:[1:$1]s/a/o/g`, "banana@B.COM", "bonono"},
	{`RULE:[1:$1]s/(.*)_svc/$1x\$/`, "pay_svc@B.COM", "payx$"},
	{`RULE:[1:$1]/L`, "Ann@B.COM", "ann"},
	{`RULE:[1:$1@$0](.*)s/@.*///L`, "Ann@B.COM", "ann"},
	{`RULE:[1:$1]`, "$0@B.COM", "$0"},
	{`RULE:[1:$1@$0] DEFAULT`, "ann@A.COM", "ann@A.COM"},
	{`RULE:[1:$1]s/.*//`, "ann@A.COM", ""},
}

// Kerberos auth_to_local rules turn each principal of shortNames into the listed user name, or reject it.
func TestRulesGiveTheShortName(t *testing.T) {
	for _, tt := range shortNames {
		rules, err := ParseRules(tt[0])
		if err != nil {
			t.Errorf("ParseRules(%q) = %v, want nil", tt[0], err)
		}
		got, err := Names{rules, true, true}.of(parsePrincipal(tt[1]), "A.COM")
		if got != tt[2] || (err == nil) != (tt[2] != "") {
			t.Errorf("the rules %q turn %s into %q, %v; want %q", tt[0], tt[1], got, err, tt[2])
		}
	}
}

// A user name keeps the host and the realm of its principal unless RemoveHost or RemoveRealm is set. A principal whose
// only component contains a slash is rejected.
func TestTheHostAndRealmAreAppendedUnlessRemoved(t *testing.T) {
	for want, names := range map[string]Names{
		"hdfs/nn1@A.COM": {}, "hdfs@A.COM": {RemoveHost: true}, "hdfs/nn1": {RemoveRealm: true}, "hdfs": {RemoveHost: true, RemoveRealm: true},
	} {
		if got, err := names.of(parsePrincipal("hdfs/nn1@A.COM"), "A.COM"); got != want {
			t.Errorf("%+v gives %q, %v; want %q", names, got, err, want)
		}
	}
	if got, err := (Names{}).of(principal{[]string{"hdfs/nn1"}, "A.COM"}, "A.COM"); err == nil {
		t.Errorf("a single component that contains a slash was accepted as %q", got)
	}
}

func TestInvalidRulesAreRejected(t *testing.T) {
	for _, rule := range []string{
		"default", "RULE:[1:$1", "RULE:[0:$0]", "RULE:[1:$2]", "RULE:[1:$]", "RULE:[1:$1]([)", "RULE:[1:$1]((a|b)c)", "RULE:[1:$1]s/(/x/",
		"RULE:[1:$1]s/a/$1/", "RULE:[1:$1]s/a/$/", `"DEFAULT"`, "RULE:[99999999999999999999:$1]",
	} {
		if _, err := ParseRules("DEFAULT " + rule); err == nil || !strings.HasPrefix(err.Error(), "rule 2, at ") {
			t.Errorf("ParseRules(%q) = %v, want an error about rule 2", "DEFAULT "+rule, err)
		}
	}
}

// Accepted rules map a principal only to a simple name or to itself.
func FuzzRules(f *testing.F) {
	for _, tt := range shortNames {
		f.Add(tt[0], tt[1])
	}
	f.Fuzz(func(t *testing.T, text, client string) {
		rules, err := ParseRules(text)
		if err != nil {
			return
		}
		if name, err := (Names{rules, true, true}).of(parsePrincipal(client), "A.COM"); err == nil && !isSimpleName(name) && name != client {
			t.Errorf("the rules %q turn %q into %q, want a simple name or the unchanged principal", text, client, name)
		}
	})
}
