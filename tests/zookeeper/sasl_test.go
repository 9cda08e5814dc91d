package zookeeper

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

const (
	digestModule = "org.apache.zookeeper.server.auth.DigestLoginModule required "
	// kafkaPassword is not ASCII, because Java and kazoo hash such a password differently.
	kafkaPassword = "käfka-secret"
)

// memberEncryptions gives each member another kind of key.
var memberEncryptions = []string{"aes256-cts-hmac-sha1-96", "aes256-cts-hmac-sha384-192", "aes128-cts-hmac-sha1-96"}

func kerberosModule(keytab, principal string) string {
	return fmt.Sprintf("com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true\n keyTab=%q principal=%q;\n", keytab, principal+"@"+realm)
}

// servicePrincipal returns the name under which clients look for a member.
func servicePrincipal(m *harness.Member) string {
	host, _, _ := net.SplitHostPort(zktest.Addr(m))
	return "zookeeper/" + host
}

// saslCluster is a cluster that offers both mechanisms to the users kafka, alice and admin.
type saslCluster struct {
	*zktest.Cluster
	kdc     *kdc
	keytabs map[string]string // by principal
}

func startSASLCluster(t *testing.T) *saslCluster {
	c := &saslCluster{keytabs: map[string]string{}, Cluster: zktest.New(t, bin, bin.NewCluster(t, len(memberEncryptions), harness.Env{
		"HOLT_SASL_SUPERUSERS": "admin", "HOLT_KERBEROS_REMOVE_HOST": "true", "HOLT_KERBEROS_REMOVE_REALM": "true",
		"HOLT_KERBEROS_RULES": "RULE:[2:$1@$0](broker@" + realm + ")s/.*/kafka/\nDEFAULT",
	}))}
	c.kdc = startKDC(t, c.Cluster)
	for _, principal := range []string{"broker/b1", "alice", "admin"} {
		c.keytabs[principal] = c.kdc.add(principal, memberEncryptions[0])
	}
	for i, m := range c.Members {
		principal := servicePrincipal(m)
		c.keytabs[principal] = c.kdc.add(principal, memberEncryptions[i])
		m.Env["HOLT_SASL_JAAS_FILE"] = writeFile(t, t.TempDir(), "jaas.conf", "Server {\n"+kerberosModule(c.keytabs[principal], principal)+
			digestModule+`user_kafka="`+kafkaPassword+`" user_alice="alice-secret" user_admin="admin-secret";`+"\n};\n")
	}
	c.Start()
	for _, m := range c.Members {
		zktest.AwaitServing(t, m)
	}
	return c
}

// runJava starts testdata/Logins.java with the sections MECHANISM-USER in its JAAS file.
func (c *saslCluster) runJava(t *testing.T) *zktest.Program {
	var jaas strings.Builder
	for section, login := range map[string][2]string{
		"kafka": {"kafka", kafkaPassword}, "alice": {"alice", "alice-secret"}, "admin": {"admin", "admin-secret"}, "wrong": {"kafka", "wrong"},
	} {
		fmt.Fprintf(&jaas, "DIGEST-MD5-%s { %s username=%q password=%q; };\n", section, digestModule, login[0], login[1])
	}
	for section, principal := range map[string]string{"kafka": "broker/b1", "alice": "alice", "admin": "admin"} {
		fmt.Fprintf(&jaas, "GSSAPI-%s { %s };\n", section, kerberosModule(c.keytabs[principal], principal))
	}
	options := javaFlags + " -Dorg.slf4j.simpleLogger.defaultLogLevel=warn -Djava.security.krb5.conf=" + c.kdc.config +
		" -Djava.security.auth.login.config=" + writeFile(t, c.kdc.dir, "client.conf", jaas.String()) +
		" -Djdk.net.hosts.file=" + writeFile(t, c.kdc.dir, "hosts", "127.0.0.1 localhost\n")
	classes := requireFile(t, "/usr/share/java/zookeeper.jar", "zookeeper") + ":/usr/share/java/slf4j-simple.jar"
	return c.Run("the Java client", []string{"JDK_JAVA_OPTIONS=" + options}, "java", "-cp", classes, testdata("Logins.java"), c.ConnectString())
}

// runKazoo starts testdata/kazoo_logins.py, which has no Kerberos tickets yet.
func (c *saslCluster) runKazoo(t *testing.T, hosts string) *zktest.Program {
	requireKazoo(t)
	requireFile(t, "/usr/lib/python3/dist-packages/puresasl", "python3-pure-sasl")
	requireFile(t, "/usr/share/doc/python3-kerberos", "python3-kerberos")
	env := append([]string{"KRB5CCNAME=FILE:tickets", "KRB5_CLIENT_KTNAME=" + c.keytabs["broker/b1"], "PYTHONUTF8=1"}, c.kdc.env...)
	return c.Run("kazoo", env, python, "-u", testdata("kazoo_logins.py"), hosts)
}

// The Java client and kazoo log in with DIGEST-MD5 and GSSAPI, and keep their sessions and identities while each member
// is killed in turn. sasl ACLs are enforced, wrong passwords are rejected, and members reload rotated keytabs.
func TestSASLLoginsOfRealClients(t *testing.T) {
	tier.Long(t)
	c := startSASLCluster(t)
	java, kazoo := c.runJava(t), c.runKazoo(t, c.ConnectString())
	for _, mechanism := range []string{"DIGEST-MD5", "GSSAPI"} {
		path := "/" + mechanism
		askExactly(t, java, "create "+mechanism+"-kafka "+path, "sasl:kafka")
		askExactly(t, java, "read "+mechanism+"-alice "+path, "NOAUTH")
		askExactly(t, java, "read "+mechanism+"-admin "+path, "sasl:kafka")
		askExactly(t, kazoo, "read "+mechanism+" "+kafkaPassword+" "+path, "sasl:kafka")
		askExactly(t, kazoo, "create "+mechanism+" "+kafkaPassword+" "+path+"-kazoo", "sasl:kafka")
		askExactly(t, kazoo, "read anonymous - "+path, "NoAuthError")
	}
	askExactly(t, java, "read DIGEST-MD5-wrong /GSSAPI", "AuthFailed")
	askExactly(t, kazoo, "read DIGEST-MD5 wrong /GSSAPI", "AuthFailedError")

	// The clients that created an ephemeral znode read it again, which needs both their session and their identity.
	for _, m := range slices.Concat([]*harness.Member{c.Leader()}, c.Members) {
		m.Kill()
		askExactly(t, java, "check", "2 sessions")
		askExactly(t, kazoo, "check", "2 sessions")
		zktest.AwaitServing(t, m.Start())
	}

	for i, m := range c.Members {
		principal := servicePrincipal(m)
		c.kdc.rotate(principal, memberEncryptions[i], c.keytabs[principal])
		harness.Eventually(t, zktest.Patience, "the keytab is reloaded", func() bool { return strings.Contains(m.Log.String(), "kerberos_keys=2") })
		askExactly(t, c.runKazoo(t, zktest.Addr(m)), "read GSSAPI - /GSSAPI", "sasl:kafka")
	}
}

// askExactly sends a command, and checks the result that the program prints as <RESULT>.
func askExactly(t *testing.T, p *zktest.Program, command, want string) {
	t.Helper()
	p.Send(command)
	p.Await("the program responds to "+command, func() bool { return p.Printed(">\n") })
	if !p.Printed("<" + want + ">\n") {
		output := p.Log.String()
		t.Fatalf("after the command %q, the program's output ends with %q, want the result <%s>", command, output[max(0, len(output)-200):], want)
	}
	p.Expect(">\n")
}
