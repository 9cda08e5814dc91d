package zookeeper

import (
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"testing"

	"holt/tests/zookeeper/zktest"
)

const realm = "HOLT.TEST"

// kdc is a Kerberos KDC on loopback, with its own database and configuration. Neither it nor its clients use DNS.
type kdc struct {
	t      *testing.T
	dir    string
	config string   // the path of krb5.conf
	env    []string // for the KDC and its clients
}

func startKDC(t *testing.T, c *zktest.Cluster) *kdc {
	k, addr := &kdc{t: t, dir: t.TempDir()}, zktest.FreeAddrs(t, 1)[0]
	k.config = writeFile(t, k.dir, "krb5.conf", fmt.Sprintf(`[libdefaults]
default_realm = %[1]s
dns_lookup_kdc = false
dns_lookup_realm = false
dns_canonicalize_hostname = false
rdns = false
qualify_shortname = ""
udp_preference_limit = 1
[realms]
%[1]s = {
kdc = %[2]s
kdc_listen = %[2]s
kdc_tcp_listen = %[2]s
database_name = %[3]s/principals
key_stash_file = %[3]s/stash
}
`, realm, addr, k.dir))
	k.env = []string{"KRB5_CONFIG=" + k.config, "KRB5_KDC_PROFILE=" + k.config}
	k.run(requireFile(t, "/usr/sbin/kdb5_util", "krb5-kdc"), "create", "-s", "-P", "master")
	c.Run("the KDC", k.env, "/usr/sbin/krb5kdc", "-n").Await("the KDC listens", func() bool {
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil
	})
	return k
}

func (k *kdc) run(program string, args ...string) {
	k.t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Env = k.env
	if out, err := cmd.CombinedOutput(); err != nil {
		k.t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

// add creates a principal, and returns the path of a new keytab with its key.
func (k *kdc) add(principal, encryption string) (keytab string) {
	k.t.Helper()
	keytab = filepath.Join(k.t.TempDir(), "keytab")
	k.run(requireFile(k.t, "/usr/sbin/kadmin.local", "krb5-admin-server"), "addprinc", "-randkey", principal)
	k.rotate(principal, encryption, keytab)
	return keytab
}

// rotate gives a principal a new key, and appends it to a keytab.
func (k *kdc) rotate(principal, encryption, keytab string) {
	k.t.Helper()
	k.run("/usr/sbin/kadmin.local", "ktadd", "-k", keytab, "-e", encryption+":normal", principal)
}
