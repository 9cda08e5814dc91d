package ui

import (
	"testing"
	"time"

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

// click clicks the button or link with the name.
func (v visitor) click(name string) {
	v.t.Helper()
	target := v.await(`[...document.querySelectorAll("button, a")].find((e) => (e.ariaLabel || e.textContent) === ` + quote(name) + `)`)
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
			v.run(navigate, object{"url": url + "#/tree/app"})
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
			v.run(navigate, object{"url": url + "?again#/tree/app"})
			v.see("This cluster requires a login")
		})
	}
}
