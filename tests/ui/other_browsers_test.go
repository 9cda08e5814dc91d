package ui

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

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
	dir := t.TempDir()
	c := startTLSCluster(t, dir)
	first, other := c.Members[0], c.Members[1]
	v := visitor{t, startFirefox(t)}
	v.installCertificates(dir)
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

// startTLSCluster starts three members that serve HTTPS, and whose only logins are client certificates. It writes the files of their
// CA and of the client ann to dir.
func startTLSCluster(t *testing.T, dir string) *harness.Cluster {
	t.Helper()
	caFile := filepath.Join(dir, "ca.crt")
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_CA": caFile, "HOLT_TLS_CLIENT_CA": caFile, "HOLT_REQUIRE_LOGIN": "true"})
	args := []string{"certs", "--client=ann", dir}
	for _, m := range c.Members {
		host, _, _ := net.SplitHostPort(m.HTTPAddr)
		args = append(args, m.Name+"="+host)
	}
	if out, err := bin.Command(t.Context(), args...).CombinedOutput(); err != nil {
		t.Fatalf("holt certs failed: %v: %s", err, out)
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "ann.crt"), filepath.Join(dir, "ann.key"))
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(readAuthority(t, dir))
	for _, m := range c.Members {
		m.URL = "https://" + m.HTTPAddr
		m.TLS = &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}}
		m.Env["HOLT_CLUSTER"] = strings.ReplaceAll(m.Env["HOLT_CLUSTER"], "http://", "https://")
		m.Env["HOLT_TLS_CERT"] = filepath.Join(dir, m.Name+".crt")
		m.Env["HOLT_TLS_KEY"] = filepath.Join(dir, m.Name+".key")
	}
	return c.Start()
}

func readAuthority(t *testing.T, dir string) *x509.Certificate {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key"))
	if err != nil {
		t.Fatal(err)
	}
	return pair.Leaf
}

// installCertificates makes Firefox trust the CA in dir and present ann's certificate, as its dialog for certificates does.
func (v visitor) installCertificates(dir string) {
	v.t.Helper()
	needs.Program(v.t, "openssl")
	export := exec.Command("openssl", "pkcs12", "-export", "-passout", "pass:secret", "-in", "ann.crt", "-inkey", "ann.key", "-out", "ann.p12")
	export.Dir = dir
	if out, err := export.CombinedOutput(); err != nil {
		v.t.Fatalf("openssl failed: %v: %s", err, out)
	}
	const script = `
		const store = Cc["@mozilla.org/security/x509certdb;1"].getService(Ci.nsIX509CertDB)
		store.addCertFromBase64(arguments[0], "C,,")
		const file = Cc["@mozilla.org/file/local;1"].createInstance(Ci.nsIFile)
		file.initWithPath(arguments[1])
		return store.importPKCS12File(file, "secret")`
	args := []any{base64.StdEncoding.EncodeToString(readAuthority(v.t, dir).Raw), filepath.Join(dir, "ann.p12")}
	v.run(setContext, object{"value": "chrome"})
	if status := v.run(executeScript, object{"script": script, "args": args}); status != 0.0 {
		v.t.Fatalf("the import of the certificate has the status %v, want 0", status)
	}
	v.run(setContext, object{"value": "content"})
}
