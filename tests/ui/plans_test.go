package ui

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/cdproto/input"

	"holt/tests/tier"
)

// These tests check that a click writes only what the page shows, and that nothing is sent after Cancel.

// twoSubtrees starts a member with the subtrees /staging and /prod, whose three values differ.
func twoSubtrees(t *testing.T) site {
	t.Helper()
	s := site{Member: serve(t, nil), t: t}
	s.send("PUT", "/v1/documents/staging", `{"banner":"new","db":"stage-db","pool":"small"}`)
	s.send("PUT", "/v1/documents/prod", `{"banner":"old","db":"prod-db","pool":"large"}`)
	return s
}

// The results of a comparison name their sides, and offer copies only while they match the form. The second click of a
// double click does not copy the row that has moved under the pointer, but a new click does.
func TestAComparisonCopiesOnlyWhatItShows(t *testing.T) {
	t.Parallel()
	s := twoSubtrees(t)
	p := chromium.Open(t, s.URL+"/ui/#/compare?a=/staging&b=/prod", Options{})
	p.See("A is /staging B is /prod")
	p.Find("button", "Copy to B: db")
	p.Fill("B: path", "/other")
	p.See("The form has changed", "B is /prod")
	p.Gone("button", "Copy to B: db")
	p.Gone("button", "Copy all to B…")
	p.Fill("B: path", "/prod")
	p.Find("button", "Copy to B: db")

	p.Click("button", "Swap A and B")
	p.See("A is /prod B is /staging")
	event := p.pointAt(query{"button", "Copy to B: banner"}, 0)
	event.Button = input.MouseButtonLeft
	click := func(count int64) {
		event.ClickCount = count
		p.mouse(input.DispatchMouseEventTypeMousePressed, event)
		p.mouse(input.DispatchMouseEventTypeMouseReleased, event)
	}
	click(1)
	p.Gone("button", "Copy to B: banner")
	click(2)
	p.Click("button", "Copy to B: pool")
	p.See("/staging/pool changed.")
	s.wantDocument("/staging", `{"banner":"old","db":"stage-db","pool":"large"}`)
	s.wantDocument("/prod", `{"banner":"old","db":"prod-db","pool":"large"}`)
}

// A comparison that has failed is repeated, even if its link spells the paths differently from the form's own link.
func TestAFailedComparisonIsTriedAgain(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := twoSubtrees(t)
	p := chromium.Open(t, s.URL+"/ui/#/compare?a=%2Fstaging&b=%2Fnew", Options{})
	p.See("There is no znode at /new. Check the path.")
	s.put("/new/db", "new-db")
	p.Click("button", "Try again")
	p.Find("button", "Copy to B: db")
}

// The preview of an import follows the path as it is typed. A click that began before it appeared writes nothing.
func TestAnImportWaitsForThePreviewOfItsPath(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := twoSubtrees(t)
	b := startProxy(t, s.Member)
	p := chromium.Open(t, b.URL+"/ui/#/tree/staging", Options{})
	p.Click("button", "Import")
	d := p.Within("dialog", "Import")
	chooseFile(p, "dialog", "staging.ndjson", s.send("GET", "/v1/tree/staging?include=data,acl", ""))
	d.See("4 unchanged")
	d.Click("checkbox", "Replace data and ACLs that differ")
	arrived, release := b.holdResponse(func(r *http.Request) bool { return r.URL.Path == "/v1/tree/prod" })
	d.Fill("To", "/prod")
	awaitArrival(p, arrived, "a read of /prod")
	button := Of[struct{ X, Y float64 }](d, "button", "Import", `function() {
		const box = this.getBoundingClientRect()
		return {x: box.x + box.width / 2, y: box.y + box.height / 2}
	}`)
	event := input.DispatchMouseEventParams{X: button.X, Y: button.Y, Button: input.MouseButtonLeft, ClickCount: 1}
	p.mouse(input.DispatchMouseEventTypeMousePressed, event)
	close(release)
	d.See("3 changed", "prod-db")
	p.mouse(input.DispatchMouseEventTypeMouseReleased, event)
	d.See("the preview was not ready")
	s.wantData("/prod/db", "prod-db")
	d.Click("button", "Import")
	p.Find("dialog", "Imported")
	s.wantData("/prod/db", "stage-db")
}

// Each way to write shows that it is retrying, and sends nothing after Cancel.
func TestCancelStopsTheRetries(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, c := range []struct {
		name, route string
		write       func(p *Page)
	}{
		{"the editor", "tree/prod/db", func(p *Page) {
			p.Click("button", "Edit")
			p.Fill("Data of /prod/db", "discarded")
			p.Press("Control+s")
			p.Within("dialog", "Save changes?").Click("button", "Save")
		}},
		{"a delete", "tree/prod/db", func(p *Page) {
			p.Click("button", "Delete")
			p.Within("dialog", "Delete a znode").Click("button", "Delete")
		}},
		{"a value", "tree/prod", func(p *Page) {
			typeValue(p, "/prod/db", "discarded")
			p.Press("Enter")
		}},
		{"a copy", "compare?a=/staging&b=/prod", func(p *Page) { p.Click("button", "Copy to B: db") }},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := twoSubtrees(t)
			b := startProxy(t, s.Member)
			// The second attempt is held, so that the retries cannot run out on a slow machine.
			var attempts atomic.Int64
			arrived, release := make(chan struct{}), make(chan struct{})
			b.intercept(func(w http.ResponseWriter, r *http.Request, _ http.Handler) bool {
				if r.Header.Get("Idempotency-Key") == "" {
					return false
				}
				switch attempts.Add(1) {
				case 1:
				case 2:
					close(arrived)
					<-release
				default:
					return false
				}
				respondWithoutLeader(w)
				return true
			})
			p := chromium.Open(t, b.URL+"/ui/#/"+c.route, Options{})
			c.write(p)
			awaitArrival(p, arrived, "the second attempt")
			p.See("writes are unavailable. Retrying…")
			p.Click("button", "Cancel")
			p.See("may still be applied")
			close(release)
			p.See("The cancelled write was not applied.")
			p.NotSee("may still be applied", "Retrying…")
			s.wantData("/prod/db", "prod-db")
		})
	}
}

// If a change of a subtree is applied but its responses are lost, applying it again succeeds and blames no other client.
func TestARepeatedSaveDoesNotConflictWithItself(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := twoSubtrees(t)
	b := startProxy(t, s.Member)
	p := chromium.Open(t, b.URL+"/ui/#/tree/prod", Options{})
	p.Click("button", "Edit as YAML")
	p.Fill("YAML of /prod", "banner: old\ndb: mine\n")
	p.Press("Control+s")
	d := p.Within("dialog", "Apply changes?")
	d.See("1 to change")
	lost := b.loseWrites()
	d.Click("button", "Apply")
	exhaustRetries(p, lost)
	d.See("this may or may not have been saved")
	b.forwardAll()
	d.Click("button", "Apply")
	p.See("/prod updated in one transaction.")
	if text, err := p.Text(); err != nil || strings.Contains(text, "Someone else") {
		t.Errorf("the page shows %q (error %v), want no conflict", text, err)
	}
}
