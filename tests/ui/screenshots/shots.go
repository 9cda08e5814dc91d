package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"holt/httpapi/client"
	"holt/tests/ui"
)

// open is the query that expands the directories of the sample.
const open = "open=/shop&open=/shop/config&open=/shop/services&open=/shop/services/web&open=/shop/tokens"

const config = "/shop/config/checkout"

// mainViews lists the views of the navigation bar. They are shown in every condition of the cluster.
func mainViews() []shot {
	return []shot{
		{name: "znode", url: "#/tree" + config + "?" + open, act: reads("orders@shop.example")},
		{name: "sessions", url: "#/sessions", act: reads("web-3")},
		{name: "locks", url: "#/locks", act: reads("/shop/locks/nightly-report")},
		{name: "watches", url: "#/watches", act: reads("9 session watches")},
		{name: "events", url: "#/events?path=/shop", act: showEvents},
		{name: "access", url: "#/access", root: true, act: reads("/teams/payments", "deploy-bot")},
		{name: "cluster", url: "#/cluster", root: true, tall: true, act: awaitCharts},
	}
}

// shots lists the other screenshots, which show a healthy cluster.
func shots() []shot {
	tree := "#/tree" + config + "?" + open
	var names string
	for _, siblings := range ui.RealNames() {
		names += "&open=" + siblings.Dir
	}
	providers := "#/tree" + ui.RealNames()[0].Dir + "?" + names
	return []shot{
		{name: "first", empty: true},
		{name: "names", url: providers, act: func(_ *fixture, p *ui.Page) { p.See("empty"); openTree(p); p.See("solrcloud-2", "__WRIT__") }},
		{name: "providers", url: providers, act: sees("empty")},
		{name: "options", url: "#/tree/kafka/brokers/topics?" + names, act: func(_ *fixture, p *ui.Page) { p.See("partitions"); p.Click("button", "Options") }},
		{name: "tree", url: "#/tree/shop/config?" + open, act: showChangedRow},
		{name: "value", url: "#/tree/shop/config?" + open, act: showInlineEditor},
		{name: "flag", url: "#/tree/shop/config/flags/wishlist", act: sees("false")},
		{name: "yaml", url: "#/tree/shop/config/database", act: showYAMLEditor},
		{name: "plan", url: "#/tree/shop/config/database", act: func(it *fixture, p *ui.Page) { showYAMLEditor(it, p); p.Press("Control+s"); p.See("to remove") }},
		{name: "transactions", url: "#/tree/shop/config?tab=history", act: sees("Undo this change…")},
		{name: "browse", url: "#/tree?" + open + "&open=/shop/locks&open=/shop/locks/catalog", act: sees("__WRIT__")},
		{name: "menu", url: tree, act: func(_ *fixture, p *ui.Page) { p.AwaitZnode(); p.Click("button", "More actions") }},
		{name: "services", url: "#/tree/shop/services/web?" + open, act: sees("10.0.3.7")},
		{name: "banner", url: "#/tree/shop/services/web?" + open + "&tab=stat", from: 2, act: sees("Data version")},
		{name: "history", url: "#/tree/shop/config/gateway?tab=history", act: func(_ *fixture, p *ui.Page) { p.See("Diff"); p.NotSee("Loading") }},
		{name: "acl", url: tree + "&tab=access", act: sees("Edit ACL")},
		{name: "lock", url: "#/tree/shop/locks/catalog?tab=lock", act: sees("Holder")},
		{name: "coordination", url: "#/tree/checkout?" + open, act: sees("Election: led by web-1", "3 live ephemerals.")},
		{name: "election", url: "#/tree/shop/leader?" + open, act: sees("Election: led by web-1")},
		{name: "edit", url: tree, act: showEditor},
		{name: "difference", url: tree, act: showDiff},
		{name: "conflict", url: tree, act: showConflict},
		{name: "create", url: tree, act: showCreateDialog},
		{name: "delete", url: "#/tree/shop?" + open, act: showDeleteDialog},
		{name: "import", url: tree, act: showImport},
		{name: "retry", url: tree, act: showRetry},
		{name: "palette", url: tree, act: showSearch},
		{name: "compare", url: "#/compare?a=/shop/config&b=/staging/config", act: sees("checkout")},
		{name: "session", url: "#/sessions", act: session},
		{name: "help", url: tree, act: func(_ *fixture, p *ui.Page) { p.Option("Keys and help"); p.See("Go to a path") }},
	}
}

// sees returns an action that waits for texts.
func sees(texts ...string) func(*fixture, *ui.Page) {
	return func(_ *fixture, p *ui.Page) { p.See(texts...) }
}

// reads is like sees. Without a quorum a view may fail to read its content, so then an error is enough.
func reads(texts ...string) func(*fixture, *ui.Page) {
	return func(it *fixture, p *ui.Page) {
		if it.status != noLeader {
			p.See(texts...)
			return
		}
		p.Until("the view shows its content or an error", fmt.Sprintf(`document.body.innerText.includes(%q) || !!document.querySelector(".problem")`, texts[0]))
	}
}

func signIn(p *ui.Page) {
	p.Within("banner", "").Click("button", "Sign in")
	dialog := p.Within("dialog", "Sign in")
	dialog.Fill("User", superuser)
	dialog.Fill("Password", password)
	p.Press("Enter")
	p.See("Signed in as " + superuser)
	p.Reload() // removes the toast
}

// openTree shows the tree on a phone, which has room for only one pane.
func openTree(p *ui.Page) {
	if p.Has("button", "Back to the tree") {
		p.Click("button", "Back to the tree")
	}
}

func (it *fixture) put(path, data string) {
	if _, err := it.sample.c.Put(context.Background(), path, []byte(data), client.Any()); err != nil {
		it.Fatal(err)
	}
}

// showChangedRow shows a row that has just changed.
func showChangedRow(it *fixture, p *ui.Page) {
	p.See("Prices are frozen")
	it.put("/shop/config/gateway", "upstreams:\n  - web\nlimits:\n  requests: 300\n")
	p.See("requests: 300")
	p.Until("a row is marked as changed", `[...document.querySelectorAll(".trow .changed")].some((e) => e.textContent)`)
}

// version returns the sample configuration with some values replaced.
func version(replace ...string) string { return strings.NewReplacer(replace...).Replace(checkout) }

func showEditor(it *fixture, p *ui.Page) {
	it.put(config, checkout)
	p.Click("button", "Edit")
	p.Fill("Data of "+config, version(`"retries": 3,`, `"retries": 5`))
	p.See("Line 5")
}

func showInlineEditor(_ *fixture, p *ui.Page) {
	p.Click("button", "Value of /shop/config/flags/wishlist:")
	p.Type("true")
}

func showYAMLEditor(_ *fixture, p *ui.Page) {
	p.Click("button", "Edit as YAML")
	p.Fill("YAML of /shop/config/database", "host: db-2.shop.internal\npool:\n  max: 32\nport: 5432\ntls: true\n")
}

func showDiff(it *fixture, p *ui.Page) {
	it.put(config, checkout)
	p.Click("button", "Edit")
	p.Fill("Data of "+config, version(`"2s"`, `"5s"`, `["card", "invoice", "transfer"]`, `["card", "transfer"]`))
	p.Press("Control+s")
	p.Within("dialog", "Save changes?").See("Replaces version", `"timeout": "5s"`)
}

// showRetry shows a save that is being retried, because the page's writes get no response.
func showRetry(it *fixture, p *ui.Page) {
	showDiff(it, p)
	ui.Eval[bool](p, `{
		const send = fetch
		window.fetch = (url, options) => options.method === "PUT" ? Promise.reject(new TypeError("offline")) : send(url, options)
	} true`)
	p.Within("dialog", "Save changes?").Click("button", "Save")
	p.See("Retrying…")
}

func showConflict(it *fixture, p *ui.Page) {
	it.put(config, checkout)
	p.Click("button", "Edit")
	p.Fill("Data of "+config, version(`"EUR"`, `"CHF"`, `5000`, `7500`))
	it.put(config, version(`3,`, `4,`, `5000`, `10000`))
	p.Click("button", "Compare")
	p.Within("dialog", "Changed by someone else").See("1 conflict", "Changed by you", "Changed by them")
	p.Click("radio", "Mine")
	p.Until("nothing flashes any more", `!document.querySelector(".flash")`)
}

func showCreateDialog(_ *fixture, p *ui.Page) {
	p.Click("button", "Create child")
	p.Fill("Name", "worker-")
	p.Choose("Mode", "ephemeral sequential")
	p.Fill("Data", `{"address":"10.0.4.7:8080"}`)
}

func showDeleteDialog(_ *fixture, p *ui.Page) {
	p.Click("button", "Delete")
	p.See("Type shop to delete")
}

// showImport shows the preview for an older export.
func showImport(it *fixture, p *ui.Page) {
	file := filepath.Join(it.TempDir(), "config-monday.ndjson")
	var lines strings.Builder
	for _, z := range []struct{ path, data string }{{"", ""}, {"/checkout", version("5000", "2500")}, {"/motd", "Prices are frozen from Friday at noon.\n"}, {"/shipping", "{}"}, {"/taxes", "{}"}} {
		fmt.Fprintf(&lines, "{\"path\":%q,\"mode\":\"persistent\",\"data\":%q,\"encoding\":\"utf8\"}\n", "/shop/config"+z.path, z.data)
	}
	if err := os.WriteFile(file, []byte(lines.String()), 0o600); err != nil {
		it.Fatal(err)
	}
	p.AwaitZnode()
	openTree(p)
	p.Click("button", "Import")
	p.Give("dialog input[type=file]", file)
	p.See("2 new", "/shop/config/shipping")
}

func showSearch(_ *fixture, p *ui.Page) {
	p.Press("Control+k")
	p.Type("/shop/")
	p.Within("dialog", "Go to a path").See("services")
}

func session(it *fixture, p *ui.Page) {
	p.Click("link", it.sample.sessions[0].Owner)
	p.See("ephemeral znodes", "3 watches")
}

func showEvents(it *fixture, p *ui.Page) {
	p.See("Following /shop")
	p.NotSee("Disconnected")
	if it.status == noLeader {
		return
	}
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
	p.See("/shop/orders/order-", "11 events", `{"cart":0}`)
}

// awaitCharts waits until the charts have enough points to show a trend. A member adds one every five seconds.
func awaitCharts(_ *fixture, p *ui.Page) {
	p.See("Findings", "Timeline")
	p.Until("the charts have ten points", `[...document.querySelectorAll(".chart polyline")].some((e) => e.points.length >= 10)`)
}
