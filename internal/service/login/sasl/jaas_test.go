package sasl

import (
	"encoding/binary"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/jcmturner/gokrb5/v8/iana/etypeID"

	"holt/internal/base/textfile/textfiletest"
)

const (
	digestModule   = "org.apache.zookeeper.server.auth.DigestLoginModule required"
	kerberosModule = "com.sun.security.auth.module.Krb5LoginModule required"
	plainJAAS      = "Server {\n  " + digestModule + "\n  user_kafka=\"hunter2\"\n  user_ann=\"p w\";\n};\n"
)

func writeFile(t testing.TB, path, content string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// equivalentJAAS holds other ways to write plainJAAS.
var equivalentJAAS = map[string]string{
	"plain":              plainJAAS,
	"one line":           `Server{` + digestModule + ` user_kafka="hunter2"user_ann="p w";};`,
	"CRLF":               strings.ReplaceAll(plainJAAS, "\n", "\r\n"),
	"CR":                 strings.ReplaceAll("// users\n"+plainJAAS, "\n", "\r"),
	"byte-order mark":    "\ufeff" + plainJAAS,
	"UTF-16LE":           textfiletest.UTF16(binary.LittleEndian, "\ufeff"+plainJAAS),
	"UTF-16BE":           textfiletest.UTF16(binary.BigEndian, "\ufeff"+plainJAAS),
	"no-break spaces":    strings.ReplaceAll(plainJAAS, "  ", "\u00a0\u00a0"),
	"single quotes":      strings.ReplaceAll(plainJAAS, `"`, "'"),
	"spaces around =":    strings.ReplaceAll(plainJAAS, "=", "\t= "),
	"value on next line": strings.ReplaceAll(plainJAAS, "=", "=\n"),
	"unquoted value":     strings.ReplaceAll(plainJAAS, `"hunter2"`, "hunter2"),
	"quoted names":       strings.NewReplacer("Server", `"Server"`, "user_ann", `"user_ann"`).Replace(plainJAAS),
	"upper-case flag":    strings.ReplaceAll(plainJAAS, "required", "SUFFICIENT"),
	"no semicolons":      strings.ReplaceAll(plainJAAS, ";", ""),
	"escapes":            strings.NewReplacer("hunter2", `\150unter\62`, "p w", `p\ w`).Replace(plainJAAS),
	"comments":           "/* a\n * \"b */ # it's\n" + strings.Replace(plainJAAS, "\"\n", "\" // user_old=\"x\";\n", 1) + "// end",
	"repeated option":    strings.Replace(plainJAAS, "required", `required user_ann="old"`, 1),
	"two modules":        strings.Replace(plainJAAS, "\"\n", "\";\n"+digestModule, 1),
	"module of Kafka":    strings.Replace(plainJAAS, digestModule, `org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b"`, 1),
	"other sections":     `QuorumServer { ` + digestModule + ` user_peer="x"; };` + plainJAAS + `Client { ` + kerberosModule + ` keyTab="${user.home}/k"; };`,
}

func TestEquivalentJAASFilesYieldTheSameUsers(t *testing.T) {
	want := map[string]string{"kafka": "hunter2", "ann": "p w"}
	for name, text := range equivalentJAAS {
		got, err := loadSecrets(writeFile(t, filepath.Join(t.TempDir(), "jaas"), text), readFile)
		if err != nil {
			t.Errorf("%s: loadSecrets() = %v, want nil", name, err)
		} else if !maps.Equal(got.passwords, want) {
			t.Errorf("%s: the users are %q, want %q", name, got.passwords, want)
		}
	}
}

func TestQuotedPasswordsKeepTheirCharacters(t *testing.T) {
	for written, want := range map[string]string{
		`"a//b/*c#d;e}f"`: "a//b/*c#d;e}f", `"it's"`: "it's", `"a\"b\\c\td"`: "a\"b\\c\td", `"\351\u00e9"`: "éu00e9", `" pä$s "`: " pä$s ",
		`"\a"`: "\a", `"${open"`: "${open", `YWJj+/8=`: "YWJj+/8=",
	} {
		s := &secrets{passwords: map[string]string{}}
		if err := s.addServerSection([]byte("Server { "+digestModule+" user_a="+written+"; };"), readFile); err != nil || s.passwords["a"] != want {
			t.Errorf("the password %s is read as %q, %v; want %q", written, s.passwords["a"], err, want)
		}
	}
}

// loadSecrets rejects an invalid JAAS file, or one that names an unusable keytab, with an error that gives the reason
// and contains no password. An error that concerns one line names that line.
func TestErrorsInAJAASFileAreExplainedWithoutRevealingPasswords(t *testing.T) {
	dir := t.TempDir()
	keys := newKeytab(serviceName, 1, etypeID.AES256_CTS_HMAC_SHA1_96)
	keytab := writeFile(t, filepath.Join(dir, "keytab"), keys)
	truncated := writeFile(t, filepath.Join(dir, "truncated"), keys[:len(keys)-5])
	weak := writeFile(t, filepath.Join(dir, "weak"), newKeytab(serviceName, 1, etypeID.RC4_HMAC))
	edit := func(old, replacement string) string { return strings.Replace(plainJAAS, old, replacement, 1) }
	kerberos := func(keytab, principal string) string {
		return "Server {\n" + kerberosModule + "\nkeyTab=\"" + keytab + "\"\nprincipal=\"" + principal + "\";\n};"
	}
	for _, tt := range []struct{ text, want string }{
		{"// nothing\n", "the file is empty"},
		{edit("Server", "server"), `no section named Server, only ["server"]`},
		{"Server { };", "has no login module"},
		{plainJAAS + plainJAAS, "line 6: the file has two sections"},
		{edit("{", ""), "line 1: expected {"},
		{edit("};", ""), "line 1: the section that begins here has no closing }"},
		{edit("};", "Client {"), "line 5: a section begins here"},
		{edit(" required", ""), "line 2: expected required"},
		{edit(`2"`, `2";`), "line 4: this option belongs to no login module"},
		{edit(`2"`, `2",`), "line 3: expected the name of an option"},
		{edit(`2"`, `2`), "line 3: a quoted string has no closing quote"},
		{edit(`"hunter2"`, `my hunter2`), "line 3: expected an option"},
		{edit(`"hunter2"`, `“hunter2”`), "line 3: the line has typographic quotation marks"},
		{edit(`"hunter2"`, `hunter2//old`), "line 3: a value is followed by a comment"},
		{edit(`"hunter2"`, ``), "line 3: the option has no value"},
		{edit(`hunter2`, ``), "line 3: the password is empty"},
		{edit(`hunter2`, `${hunter2}`), "line 3: a value refers to a Java system property"},
		{edit(`hunter2`, "hunter2\xe9"), "line 3: a value is not valid UTF-8"},
		{edit(`user_kafka`, `user_`), "line 3: the name is not valid"},
		{edit(`user_kafka`, `"user_a\nb"`), "line 3: the name is not valid"},
		{edit("user_ann", "/* user_ann"), "line 4: the comment that begins here"},
		{"/*\n*/ // \r\n" + edit("};", "}; }"), "line 7: expected the name of a section"},
		{textfiletest.UTF16(binary.LittleEndian, plainJAAS), "UTF-16 without a byte-order mark"},
		{equivalentJAAS["UTF-16LE"] + "a", "middle of a character"},
		{`Server { ` + digestModule + ` username="kafka" password="hunter2"; };`, "line 1: the module is not a Krb5LoginModule, and defines no users"},
		{edit(`"hunter2"`, `hunter2/*old*/`), "line 3: a value is followed by a comment"},
		{edit(`hunter2`, "hunter\\\n2"), "line 3: a quoted string has no closing quote"},
		{`Server { m required a="hunter\`, "line 1: a quoted string has no closing quote"},
		{`Server { m required; };`, "defines no users"},
		{kerberos("${user.home}/k", serviceName), "line 3: a value refers to a Java system property"},
		{kerberos("", serviceName), "line 2: the Krb5LoginModule needs the option keyTab"},
		{kerberos(keytab, ""), "line 2: the Krb5LoginModule needs the option principal"},
		{kerberos(keytab+".missing", serviceName), "line 3: cannot read the keytab"},
		{kerberos(dir, serviceName), "is not a regular file"},
		{kerberos(truncated, serviceName), "line 3: " + truncated + ": the file is not a keytab, or is incomplete"},
		{kerberos(weak, serviceName), "line 4: the keytab " + weak + " has no AES key"},
		{kerberos(keytab, "zookeeper/_HOST@"+localRealm), `it has AES keys for ["` + serviceName + `"]`},
		{strings.Repeat(" ", MaxFileBytes+1), "is larger than"},
	} {
		_, err := loadSecrets(writeFile(t, filepath.Join(dir, "jaas"), tt.text), readFile)
		if err == nil || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "hunter") {
			t.Errorf("loadSecrets(%.200q) = %v, want %q and no password", tt.text, err, tt.want)
		}
	}
}

func TestThePrincipalSelectsKeysFromTheKeytab(t *testing.T) {
	dir := t.TempDir()
	const aes = etypeID.AES128_CTS_HMAC_SHA1_96
	keytab := writeFile(t, filepath.Join(dir, "keytab"), newKeytab(serviceName, 1, aes, etypeID.RC4_HMAC)+newKeytab("HTTP/m1@"+localRealm, 1, aes)[2:])
	for _, tt := range []struct {
		path, principal string
		keys            int
	}{{keytab, serviceName, 1}, {"FILE:" + keytab, "zookeeper/m1", 1}, {"file://" + keytab, "*", 2}} {
		text := `Server { ` + kerberosModule + ` useKeyTab=true keyTab="` + tt.path + `" principal="` + tt.principal + `"; };`
		if s, err := loadSecrets(writeFile(t, filepath.Join(dir, "jaas"), text), readFile); err != nil || len(s.keys) != tt.keys {
			t.Errorf("loadSecrets(%q) = %+v, %v; want %d keys", text, s, err, tt.keys)
		}
	}
}

// Syntax errors in a JAAS file name their line, and a quoted value is read unchanged.
func FuzzJAAS(f *testing.F) {
	for _, text := range equivalentJAAS {
		f.Add([]byte(text))
	}
	f.Add([]byte("\xff\xfeS\x00e"))
	located := regexp.MustCompile(`^line [1-9]\d*: |^the file is not text|^the UTF-16 text ends`)
	f.Fuzz(func(t *testing.T, file []byte) {
		if _, err := parseJAAS(file); err != nil && !located.MatchString(err.Error()) {
			t.Errorf("the error %q names no line", err)
		}
		// Any text survives as a quoted value.
		value := strings.ToValidUTF8(strings.ReplaceAll(string(file), "\x00", ""), "")
		quoted := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`).Replace(value)
		sections, err := parseJAAS([]byte(`S { m required o="` + quoted + `"; };`))
		if err != nil || sections["S"][0].options["o"].value != value {
			t.Errorf("the value %q is read as %+v, %v, want it unchanged", value, sections, err)
		}
	})
}
