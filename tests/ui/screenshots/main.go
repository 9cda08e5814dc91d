// Screenshots takes a screenshot of each view of the web UI, in light and dark mode, from a cluster with realistic
// content:
//
//	go run ./tests/ui/screenshots [directory [name ...]]
//
// The default directory is .cache/screenshots. Names such as tree or tree-light select some of the screenshots. The
// command fails if a view does not show the expected content.
package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"holt/tests/harness"
	"holt/tests/ui"
)

func main() {
	folder := ".cache/screenshots"
	var names []string
	if len(os.Args) > 1 {
		folder, names = os.Args[1], os.Args[2:]
	}
	s := &runner{}
	err := s.run(func() { take(s, folder, names) })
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
	size  ui.Size
	from  int  // the index of the member that serves the UI
	empty bool // use the member with an empty tree
	slow  bool // the view needs time to fill, so it is opened early and captured last
}

// fixture holds the servers and data that the screenshots show.
type fixture struct {
	*runner
	cluster *harness.Cluster
	bare    *harness.Member
	sample  *sampleData
}

func take(s *runner, folder string, names []string) {
	if err := os.MkdirAll(folder, 0o755); err != nil {
		s.Fatal(err)
	}
	bin, err := harness.Build()
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { _ = bin.Close() }) // only removes a temporary directory
	chromium, err := ui.Start()
	if err != nil {
		s.Fatal("no browser; tests/install installs one: ", err)
	}
	s.Cleanup(chromium.Close)

	it := &fixture{runner: s, cluster: bin.NewCluster(s, 3, nil), bare: bin.NewMember(s, "first").Start().Ready()}
	it.cluster.Members[2].Env["HOLT_UI_BANNER"] = "red:Production, Frankfurt"
	it.cluster.Start()
	ctx, cancel := context.WithCancel(context.Background())
	if it.sample, err = build(ctx, it.cluster.Client(0)); err != nil {
		s.Fatal(err)
	}
	worked := make(chan struct{})
	go func() {
		defer close(worked)
		it.sample.work(ctx)
	}()
	s.Cleanup(func() { cancel(); <-worked })

	var last []func()
	for _, shot := range shots() {
		for _, scheme := range []string{"light", "dark"} {
			name := shot.name + "-" + scheme
			if len(names) > 0 && !slices.Contains(names, shot.name) && !slices.Contains(names, name) {
				continue
			}
			at := it.cluster.Members[shot.from].URL
			if shot.empty {
				at = it.bare.URL
			}
			p := chromium.Open(s, at+"/ui/"+shot.url, ui.Options{Dark: scheme == "dark", Size: shot.size})
			file := filepath.Join(folder, name+".png")
			picture := func() {
				if shot.act != nil {
					shot.act(it, p)
				}
				p.Picture(file)
				if err := shrink(file); err != nil {
					s.Fatal(err)
				}
				fmt.Println(file)
			}
			if shot.slow {
				last = append(last, picture)
			} else {
				picture()
			}
		}
	}
	for _, picture := range last {
		picture()
	}
}
