package ui

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holt/raftfsm/certs"
	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
)

// WebDriver's codes for special keys.
const tabKey, enterKey, escapeKey = "\ue004", "\ue006", "\ue00c"

// visitor uses the UI with real mouse and key events.
type visitor struct {
	t      *testing.T
	driver webDriver
}

func (v visitor) run(command driverCommand, params object) any {
	v.t.Helper()
	value, err := v.driver(command, params)
	if err != nil {
		v.t.Fatalf("the command %s %v failed: %v", command.name, params, err)
	}
	return value
}

// await waits until a JavaScript expression is truthy, and returns its value.
func (v visitor) await(expression string) any {
	v.t.Helper()
	eval := func(expression string) any {
		return v.run(executeScript, object{"script": "return (" + expression + ") || null", "args": []any{}})
	}
	for deadline := time.Now().Add(Patience); time.Now().Before(deadline); <-time.After(maxPoll) {
		if value := eval(expression); value != nil {
			return value
		}
	}
	v.t.Fatalf("timed out waiting for %s; the page shows:\n%v", expression, eval("document.body.innerText"))
	return nil
}

func (v visitor) see(text string) {
	v.t.Helper()
	v.await(`document.body.innerText.replace(/\s+/g, " ").includes(` + quote(text) + `)`)
}

func (v visitor) open(url string) {
	v.t.Helper()
	v.run(navigate, object{"url": url})
}

// replaceText replaces the text of the focused field.
func (v visitor) replaceText(text string) {
	v.t.Helper()
	v.await(`document.activeElement.select(), true`)
	v.press(text)
}

// click clicks the button or link with the name, within the dialog if one is open.
func (v visitor) click(name string) {
	v.t.Helper()
	target := v.await(`[...(document.querySelector("dialog[open]") || document).querySelectorAll("button, a")]
		.find((e) => e.checkVisibility() && (e.ariaLabel || e.textContent) === ` + quote(name) + `)`)
	v.run(performActions, object{"actions": []object{{"type": "pointer", "id": "mouse", "actions": []object{
		{"type": "pointerMove", "origin": target, "x": 0, "y": 0}, {"type": "pointerDown", "button": 0}, {"type": "pointerUp", "button": 0},
	}}}})
}

func (v visitor) press(keys string) {
	v.t.Helper()
	var actions []object
	for _, key := range keys {
		actions = append(actions, object{"type": "keyDown", "value": string(key)}, object{"type": "keyUp", "value": string(key)})
	}
	v.run(performActions, object{"actions": []object{{"type": "key", "id": "keyboard", "actions": actions}}})
}

// Signing in, editing, live updates and signing out work in Firefox and WebKit.
func TestAJourneyInOtherBrowsers(t *testing.T) {
	tier.Long(t)
	for name, start := range map[string]func(*testing.T) webDriver{"Firefox": startFirefox, "WebKit": startWebKit} {
		t.Run(name, func(t *testing.T) {
			s := securedSite(t)
			s.put("/app/flags/search", "false")
			url := forbidPrompts(t, s.Member).URL + "/ui/"
			v := visitor{t, start(t)}
			v.open(url + "#/tree/app")
			v.see("This cluster requires a login")
			v.click("Sign in")
			v.see("You are not signed in.")
			v.press("root" + tabKey + "secret-of-roo" + enterKey)
			v.see("Wrong user name or password.")
			v.press("t" + enterKey)
			v.see("Live")
			v.click("Value of /app/flags/search: false")
			v.press("tr")
			s.put("/app/db/port", "5432")
			v.see("5432")
			v.press("ue" + enterKey)
			v.see("/app/flags/search saved.")
			s.wantData("/app/flags/search", "true")

			// A menu is only as high as its items.
			v.click("Options")
			v.await(`document.querySelector(".menu")?.offsetHeight < 40 * document.querySelectorAll(".menu button").length`)
			v.press(escapeKey)

			v.click("Edit as YAML")
			v.await(`document.activeElement.isContentEditable`)
			v.press("my")
			v.see("mydb:")
			v.click("Save…")
			v.see("2 to remove, 2 to add")
			v.press(enterKey)
			v.see("/app updated in one transaction.")
			s.wantData("/app/mydb/port", "5432")

			v.click("Events")
			v.see("Following /")
			s.put("/app/mydb/port", "6543")
			v.see("6543")
			v.click("Cluster")
			v.see("All members are healthy.")

			v.click("root")
			v.see("Everyone")
			v.click("Sign out")
			v.see("This cluster requires a login")
			v.open(url + "?again#/tree/app")
			v.see("This cluster requires a login")
		})
	}
}

// A client certificate is a login in Firefox, which presents it only to the page's own member. The page therefore links to the
// others instead of failing over as an anonymous caller. Chromium's headless shell cannot present a certificate.
func TestALoginByCertificateInOtherBrowsers(t *testing.T) {
	tier.Long(t)
	ca, err := certs.NewAuthority("test", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	c := startTLSCluster(t, ca)
	first, other := c.Members[0], c.Members[1]
	v := visitor{t, startFirefox(t)}
	v.installCertificates(ca)
	put(t, other, "/app/mode", "slow")

	v.open(first.URL + "/ui/#/tree/app")
	v.see("Live")
	v.see("slow")
	v.click("CN=ann")
	v.see("Certificate CN=ann")
	v.press(escapeKey)
	v.click("Value of /app/mode: slow")
	v.replaceText("fast" + enterKey)
	v.see("/app/mode saved.")

	v.await(knowsMembers)
	first.Kill()
	v.see("Member a is not responding.")
	v.see("fast")
	v.open(fmt.Sprint(v.await(`[...document.links].find((a) => a.textContent === "Continue on b")?.href`)))
	v.see("CN=ann")
	v.see("Live")
	v.see("fast")
}

// annsCertificate returns a client certificate for CN=ann and its key, in PEM.
func annsCertificate(t *testing.T, ca *certs.Authority) (cert, key []byte) {
	t.Helper()
	cert, key, err := ca.IssueClient(certs.For{Name: "ann", Life: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	return cert, key
}

func authorityPEM(t *testing.T, ca *certs.Authority) []byte {
	t.Helper()
	cert, _, err := ca.PEM()
	if err != nil {
		t.Fatal(err)
	}
	return cert
}

// tempFile writes a file that lasts until the test ends, and returns its path.
func tempFile(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// startTLSCluster starts three members that serve HTTPS, and whose only logins are the client certificates of the CA.
func startTLSCluster(t *testing.T, ca *certs.Authority) *harness.Cluster {
	t.Helper()
	pair, err := tls.X509KeyPair(annsCertificate(t, ca))
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authorityPEM(t, ca))
	caFile := tempFile(t, authorityPEM(t, ca))
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_CA": caFile, "HOLT_TLS_CLIENT_CA": caFile, "HOLT_REQUIRE_LOGIN": "true"})
	for _, m := range c.Members {
		host, _, _ := net.SplitHostPort(m.HTTPAddr)
		cert, key, err := ca.IssueMember(certs.For{Name: m.Name, Hosts: []string{host}, Life: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		m.URL = "https://" + m.HTTPAddr
		m.TLS = &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}}
		m.Env["HOLT_CLUSTER"] = strings.ReplaceAll(m.Env["HOLT_CLUSTER"], "http://", "https://")
		m.Env["HOLT_TLS_CERT"] = tempFile(t, cert)
		m.Env["HOLT_TLS_KEY"] = tempFile(t, key)
	}
	return c.Start()
}

// installCertificates makes Firefox trust the CA and present ann's certificate, as its dialog for certificates does.
func (v visitor) installCertificates(ca *certs.Authority) {
	v.t.Helper()
	needs.Program(v.t, "openssl")
	cert, key := annsCertificate(v.t, ca)
	bundle := filepath.Join(v.t.TempDir(), "ann.p12")
	export := exec.Command("openssl", "pkcs12", "-export", "-passout", "pass:secret", "-out", bundle,
		"-in", tempFile(v.t, cert), "-inkey", tempFile(v.t, key))
	if out, err := export.CombinedOutput(); err != nil {
		v.t.Fatalf("openssl failed: %v: %s", err, out)
	}
	authority, _ := pem.Decode(authorityPEM(v.t, ca))
	const script = `
		const store = Cc["@mozilla.org/security/x509certdb;1"].getService(Ci.nsIX509CertDB)
		store.addCertFromBase64(arguments[0], "C,,")
		const file = Cc["@mozilla.org/file/local;1"].createInstance(Ci.nsIFile)
		file.initWithPath(arguments[1])
		return store.importPKCS12File(file, "secret")`
	v.run(setContext, object{"value": "chrome"})
	status := v.run(executeScript, object{"script": script, "args": []any{base64.StdEncoding.EncodeToString(authority.Bytes), bundle}})
	if status != 0.0 {
		v.t.Fatalf("the import of the certificate has the status %v, want 0", status)
	}
	v.run(setContext, object{"value": "content"})
}
