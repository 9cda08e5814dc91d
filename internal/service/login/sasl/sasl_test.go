package sasl

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/etypeID"

	"holt/internal/service/login"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// testRealm is a Server that offers both mechanisms.
type testRealm struct {
	server       *Server
	jaas, keytab string // paths
	log          strings.Builder
}

func newRealm(t testing.TB) *testRealm {
	dir := t.TempDir()
	r := &testRealm{jaas: filepath.Join(dir, "jaas"), keytab: filepath.Join(dir, "keytab")}
	writeFile(t, r.keytab, newKeytab(serviceName, 1, append(aesTypes, etypeID.RC4_HMAC)...)+newKeytab("HTTP/m1@"+localRealm, 1, aesTypes...)[2:])
	writeFile(t, r.jaas, `Server { `+digestModule+` user_kafka="hunter2" user_zoë="pä\"ss"; `+
		kerberosModule+` keyTab="`+r.keytab+`" principal="`+serviceName+`"; };`)
	r.server = must(Open(Config{JAASFile: r.jaas, Logger: slog.New(slog.NewTextHandler(&r.log, nil))}))
	return r
}

func wantRejection(t *testing.T, name string, e login.SASLMechanism, token []byte, want string) {
	t.Helper()
	if step, err := e.Step(token); err == nil || step.Valid != nil || step.Token != nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%s: Step() with %d bytes = %+v, %v; want an error with %q and no token or login", name, len(token), step, err, want)
	}
}

// Changes to the keytab and the JAAS file take effect and are logged. A broken JAAS file is reported once, and the old
// users stay. Existing logins become invalid when their password changes or all users and keys are removed.
func TestChangedFilesAreReloaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRealm(t)
		go r.server.Run(t.Context())
		change := func(path, content string) {
			synctest.Wait()
			writeFile(t, path, content)
			time.Sleep(5*ReloadInterval + time.Millisecond)
			synctest.Wait()
		}
		digestLogin := func(user, password string) (login.SASLStep, error) {
			e := r.server.Begin()
			return e.Step(digestAnswer(must(e.Step(nil)).Token, user, password, nil))
		}
		kerberosLogin := func(keyVersion int) login.SASLStep {
			c := newKafkaClient()
			c.serviceKey = testKey(serviceName, keyVersion, c.serviceKey.KeyType)
			e, _ := c.begin(t, r.server)
			return must(e.Step(c.lastToken()))
		}
		kafka, zoe, broker := must(digestLogin("kafka", "hunter2")), must(digestLogin("zoë", `pä"ss`)), kerberosLogin(1)

		change(r.keytab, newKeytab(serviceName, 1, aesTypes...)+newKeytab(serviceName, 2, aesTypes...)[2:])
		kerberosLogin(1)
		kerberosLogin(2)
		change(r.keytab, newKeytab(serviceName, 2, aesTypes...))
		wantRejection(t, "ticket for a removed key", r.server.Begin(), newKafkaClient().firstToken(), "no key in the keytab")

		text := string(must(os.ReadFile(r.jaas)))
		change(r.jaas, text[:len(text)/3])
		if _, err := digestLogin("kafka", "hunter2"); err != nil {
			t.Fatalf("after the JAAS file was broken, a login failed: %v, want the old users to stay", err)
		}
		if n := strings.Count(r.log.String(), "level=ERROR"); n != 1 {
			t.Errorf("a broken file is reported %d times, want once:\n%s", n, &r.log)
		}

		change(r.jaas, strings.Replace(text, "hunter2", "hunter3", 1))
		if _, err := digestLogin("kafka", "hunter3"); err != nil {
			t.Fatalf("a login with the changed password failed: %v, want it to succeed", err)
		}
		if _, err := digestLogin("kafka", "hunter2"); err == nil || kafka.Valid() {
			t.Errorf("the old password gives %v, and its login is valid: %t, want an error and false", err, kafka.Valid())
		}
		if !zoe.Valid() || !broker.Valid() {
			t.Errorf("after kafka's password changed, zoë's login is valid = %t and the Kerberos login = %t, want both true", zoe.Valid(), broker.Valid())
		}

		change(r.jaas, "Server { "+digestModule+"; };")
		if zoe.Valid() || broker.Valid() {
			t.Errorf("without users and keys, zoë's login is valid = %t and the Kerberos login = %t, want both false", zoe.Valid(), broker.Valid())
		}
		wantRejection(t, "DIGEST-MD5 without users", r.server.Begin(), nil, "defines no users")
		wantRejection(t, "Kerberos without keys", r.server.Begin(), newKafkaClient().firstToken(), "names no keytab")
		if n := strings.Count(r.log.String(), "reloaded"); n != 4 {
			t.Errorf("%d reloads are logged, want one for each of the 4 valid changes:\n%s", n, &r.log)
		}
	})
}
