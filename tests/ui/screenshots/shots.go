package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"holt/httpapi/client"
	"holt/tests/ui"
)

// open is the query that expands the directories of the sample.
const open = "open=/shop&open=/shop/config&open=/shop/services&open=/shop/services/web&open=/shop/tokens"

const config = "/shop/config/checkout"

// shots lists all screenshots.
func shots() []shot {
	tree := "#/tree" + config + "?" + open
	return []shot{
		{name: "first", empty: true, act: live},
		{name: "tree", url: "#/tree/shop/config?" + open, act: changes},
		{name: "znode", url: tree, act: live},
		{name: "menu", url: tree, act: func(it *fixture, p *ui.Page) { live(it, p); p.See("Up to date."); p.Click("button", "More actions") }},
		{name: "services", url: "#/tree/shop/services/web?" + open, act: func(it *fixture, p *ui.Page) { live(it, p); p.See("10.0.3.7") }},
		{name: "tree-narrow", url: tree, size: ui.Phone, act: live},
		{name: "banner", url: "#/tree/shop/services/web?" + open + "&tab=stat", from: 2, act: live},
		{name: "edit", url: tree, act: edits},
		{name: "difference", url: tree, act: differs},
		{name: "conflict", url: tree, act: conflicts},
		{name: "create", url: tree, act: creates},
		{name: "delete", url: "#/tree/shop?" + open, act: deletes},
		{name: "import", url: tree, act: imports},
		{name: "palette", url: tree, act: goes},
		{name: "lock", url: "#/tree/shop/leader?tab=lock", act: func(it *fixture, p *ui.Page) { live(it, p); p.See("Holder") }},
		{name: "sessions", url: "#/sessions", act: live},
		{name: "session", url: "#/sessions", act: session},
		{name: "watches", url: "#/watches", act: live},
		{name: "events", url: "#/events?path=/shop", act: happens},
		{name: "cluster", url: "#/cluster", act: charted, slow: true},
		{name: "help", url: tree, act: func(it *fixture, p *ui.Page) { live(it, p); p.Click("button", "Keys and help"); p.See("Go to a path") }},
	}
}

// live waits until the UI receives live updates.
func live(_ *fixture, p *ui.Page) { p.See("Live · zxid") }

func (it *fixture) put(path, data string) {
	if _, err := it.sample.c.Put(context.Background(), path, []byte(data), client.Any()); err != nil {
		it.Fatal(err)
	}
}

// changes shows a row that has just changed.
func changes(it *fixture, p *ui.Page) {
	live(it, p)
	p.See("Prices are frozen")
	it.put("/shop/config/gateway", "upstreams:\n  - web\nlimits:\n  requests: 300\n")
	p.See("changed", "requests: 300")
}

// version returns the sample configuration with some values replaced.
func version(replace ...string) string { return strings.NewReplacer(replace...).Replace(checkout) }

func edits(it *fixture, p *ui.Page) {
	live(it, p)
	it.put(config, checkout)
	p.Click("button", "Edit")
	p.Fill("Data of "+config, version(`"retries": 3,`, `"retries": 5`))
	p.See("Line 5")
}

func differs(it *fixture, p *ui.Page) {
	live(it, p)
	it.put(config, checkout)
	p.Click("button", "Edit")
	p.Fill("Data of "+config, version(`"2s"`, `"5s"`, `["card", "invoice", "transfer"]`, `["card", "transfer"]`))
	p.Press("Control+s")
	p.Within("dialog", "Save changes?").See("Replaces version", `"timeout": "5s"`)
}

func conflicts(it *fixture, p *ui.Page) {
	live(it, p)
	it.put(config, checkout)
	p.Click("button", "Edit")
	p.Fill("Data of "+config, version(`"EUR"`, `"CHF"`, `5000`, `7500`))
	it.put(config, version(`3,`, `4,`, `5000`, `10000`))
	p.Click("button", "Compare")
	p.Within("dialog", "Changed by someone else").See("1 conflict", "Changed by you", "Changed by them")
	p.Click("radio", "Mine")
	p.Until("nothing flashes any more", `!document.querySelector(".flash")`)
}

func creates(it *fixture, p *ui.Page) {
	live(it, p)
	p.Click("button", "Create child")
	p.Fill("Name", "worker-")
	p.Choose("Mode", "ephemeral sequential")
	p.Fill("Data", `{"address":"10.0.4.7:8080"}`)
}

func deletes(it *fixture, p *ui.Page) {
	live(it, p)
	p.Click("button", "Delete")
	p.See("Type shop to delete")
}

// imports shows the preview for an older export.
func imports(it *fixture, p *ui.Page) {
	live(it, p)
	file := filepath.Join(it.TempDir(), "config-monday.ndjson")
	var lines strings.Builder
	for _, z := range []struct{ path, data string }{{"", ""}, {"/checkout", version("5000", "2500")}, {"/motd", "Prices are frozen from Friday at noon.\n"}, {"/shipping", "{}"}, {"/taxes", "{}"}} {
		fmt.Fprintf(&lines, "{\"path\":%q,\"mode\":\"persistent\",\"data\":%q,\"encoding\":\"utf8\"}\n", "/shop/config"+z.path, z.data)
	}
	if err := os.WriteFile(file, []byte(lines.String()), 0o600); err != nil {
		it.Fatal(err)
	}
	p.Click("button", "Import")
	p.Give("dialog input[type=file]", file)
	p.See("2 new", "/shop/config/shipping")
}

func goes(it *fixture, p *ui.Page) {
	live(it, p)
	p.Press("Control+k")
	p.Type("/shop/")
	p.Within("dialog", "Go to a path").See("services")
}

func session(it *fixture, p *ui.Page) {
	live(it, p)
	p.Click("link", it.sample.sessions[0].Owner)
	p.See("4 ephemeral znodes", "3 watches")
}

func happens(it *fixture, p *ui.Page) {
	live(it, p)
	p.See("Following /shop")
	ctx, c := context.Background(), it.sample.c
	it.put("/shop/config/motd", "Prices are frozen from Friday at noon until Monday.\n")
	for i := range 3 {
		made, err := c.Create(ctx, "/shop/orders/order-", fmt.Appendf(nil, `{"cart":%d}`, i), client.PersistentSequential)
		if err == nil {
			_, err = c.Put(ctx, made.Path, []byte(`{"paid":true}`), client.Any())
		}
		if err == nil {
			_, err = c.Delete(ctx, made.Path, client.Any())
		}
		if err != nil {
			it.Fatal(err)
		}
	}
	it.put("/shop/config/motd", "Prices are frozen from Friday at noon.\n")
	p.See("NodeDeleted")
}

// charted waits until the charts have enough points.
func charted(_ *fixture, p *ui.Page) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for ui.Eval[int](p, `(document.querySelector(".chart polyline")?.getAttribute("points") || "").split(" ").length`) < 40 {
		<-ticker.C
	}
}
