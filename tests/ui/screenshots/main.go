// Screenshots takes a screenshot of each view of the web UI, from a cluster with realistic content:
//
//	go run ./tests/ui/screenshots [directory [pattern ...]]
//
// Each view is shown light and dark, on a desktop and on a phone. The main views are shown again after one member has
// failed, and again without a quorum. The files have names such as locks-light.png, locks-degraded-dark.png and
// locks-noquorum-phone.png. Patterns such as tree-light or '*-phone' select some of them.
//
// The default directory is .cache/screenshots. The command fails if a view does not show the expected content, or if a
// part of it is wider than the window.
package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/ui"
)

func main() {
	folder := ".cache/screenshots"
	var patterns []string
	if len(os.Args) > 1 {
		folder, patterns = os.Args[1], os.Args[2:]
	}
	s := &runner{}
	err := s.run(func() { take(s, folder, patterns) })
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// shot describes a screenshot: its URL and the actions that precede it.
type shot struct {
	name  string
	url   string // relative to /ui/
	act   func(*fixture, *ui.Page)
	from  int  // the index of the member that serves the UI
	empty bool // use the member with an empty tree
	tall  bool // the view needs a higher window
	root  bool // sign in as the superuser first
}

// The statuses that the header shows in each condition of the cluster.
const healthy, degraded, noLeader = "Live", " · Live", "No leader"

// tallWindow is the height in pixels at which the overview shows its charts.
const tallWindow = 1400

// variants lists the ways in which each view is shown.
var variants = []struct {
	name    string
	options ui.Options
}{{"light", ui.Options{}}, {"dark", ui.Options{Dark: true}}, {"phone", ui.Options{Size: ui.Phone}}, {"darkphone", ui.Options{Size: ui.Phone, Dark: true}}}

// fixture holds the servers and data that the screenshots show.
type fixture struct {
	*runner
	browser *ui.Browser
	cluster *harness.Cluster
	bare    *harness.Member
	sample  *sampleData
	status  string // the text that the header shows in the cluster's current condition

	folder   string
	patterns []string
}

func take(s *runner, folder string, patterns []string) {
	if err := os.MkdirAll(folder, 0o755); err != nil {
		s.Fatal(err)
	}
	bin, err := harness.Build()
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { _ = bin.Close() }) // only removes a temporary directory
	it := &fixture{runner: s, folder: folder, patterns: patterns}
	if it.browser, err = ui.Start(); err != nil {
		s.Fatal("no browser; tests/scripts/install installs one: ", err)
	}
	s.Cleanup(it.browser.Close)

	it.bare = bin.NewMember(s, "first").Start().Ready()
	it.cluster = bin.NewCluster(s, 3, harness.Env{"HOLT_SUPER": superuserDigest()})
	it.cluster.Members[2].Env["HOLT_UI_BANNER"] = "red:Production, Frankfurt"
	it.cluster.Start()
	ctx, cancel := context.WithCancel(context.Background())
	s.Cleanup(cancel)
	if it.sample, err = build(ctx, it.cluster.Client(0)); err != nil {
		s.Fatal(err)
	}
	if err := addAccessRules(ctx, it.cluster.Members[0].URL); err != nil {
		s.Fatal(err)
	}
	clients := []*client.Client{it.cluster.Client(0), it.cluster.Client(1), it.cluster.Client(2)}
	worked := make(chan struct{})
	go func() {
		defer close(worked)
		it.sample.work(ctx, clients...)
	}()
	s.Cleanup(func() { cancel(); <-worked })

	it.takeAll(append(shots(), mainViews()...), "", healthy)
	it.cluster.Members[2].Kill()
	it.takeAll(mainViews(), "-degraded", degraded)
	it.cluster.Members[1].Kill()
	it.takeAll(mainViews(), "-noquorum", noLeader)
}

// takeAll takes the selected variants of the shots, once the header shows the status.
func (it *fixture) takeAll(shots []shot, condition, status string) {
	it.status = status
	for _, shot := range shots {
		for _, variant := range variants {
			name := shot.name + condition + "-" + variant.name
			selects := func(pattern string) bool {
				matches, err := path.Match(pattern, name)
				if err != nil {
					it.Fatalf("the pattern %q: %v", pattern, err)
				}
				return matches || pattern == shot.name+condition
			}
			if len(it.patterns) > 0 && !slices.ContainsFunc(it.patterns, selects) {
				continue
			}
			// The page has a runner of its own, which closes it before the next one is opened.
			page := &runner{}
			if err := page.run(func() { it.takeOne(page, shot, variant.options, name) }); err != nil {
				it.Errorf("%s: %v", name, err)
			}
		}
	}
}

func (it *fixture) takeOne(page *runner, shot shot, options ui.Options, name string) {
	at := it.cluster.Members[shot.from].URL
	if shot.empty {
		at = it.bare.URL
	}
	if shot.tall {
		options.Size = ui.Size{Width: cmp.Or(options.Size, ui.Desktop).Width, Height: tallWindow}
	}
	p := it.browser.Open(page, at+"/ui/"+shot.url, options)
	if shot.root {
		signIn(p)
	}
	p.See(it.status)
	if it.status != healthy {
		p.Until("the header has the colour of a problem", `!!document.body.dataset.severity`)
	}
	if shot.act != nil {
		shot.act(it, p)
	}
	file := filepath.Join(it.folder, name+".png")
	p.Picture(file)
	if err := shrink(file); err != nil {
		page.Fatal(err)
	}
	fmt.Println(file)
	if cut := p.Overflowing(); cut != "" {
		page.Errorf("too wide: %s", cut)
	}
}
