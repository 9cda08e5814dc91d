package ui

import "testing"

// The web UI of a new cluster names the command that it waits for, and shows the tree afterwards without a reload.
func TestTheUINamesTheCommandThatANewClusterWaitsFor(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 1, nil).SkipInit().Start()
	m := c.Members[0]
	overview := chromium.Open(t, m.URL+"/ui/#/cluster", Options{})
	tree := chromium.Open(t, m.URL+"/ui/", Options{})
	overview.See("awaiting data", "holt cluster init")
	overview.NotSee("All members are healthy")
	tree.See("awaiting data", "holt cluster init")

	c.Init()
	put(t, m, "/first", "")
	tree.See("first")
	tree.NotSee("holt cluster init")
}
