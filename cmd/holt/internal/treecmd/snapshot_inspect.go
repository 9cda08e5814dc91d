package treecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/internal/base/plural"
	"holt/raftfsm/znode"
)

type snapshotInspectCmd struct {
	backupFile
	cli.JSONFlags
	Top int `default:"10" help:"The number of largest subtrees to list."`
}

// backupContents is the output of snapshot inspect --json.
type backupContents struct {
	File       string        `json:"file"`
	Bytes      int64         `json:"bytes"`
	Format     int           `json:"format"`
	Zxid       uint64        `json:"zxid"`
	Time       int64         `json:"time"` // of the last transaction, ms since the Unix epoch
	Znodes     int           `json:"znodes"`
	DataBytes  int64         `json:"data_bytes"`
	Sessions   int           `json:"sessions"`
	Ephemerals int           `json:"ephemerals"`
	Watches    int           `json:"watches"`
	Size       int64         `json:"size"` // of the state without its history, as the size limit counts it
	Bulk       *bulkSubtree  `json:"mostly_in,omitempty"`
	Largest    []subtreeSize `json:"largest"`
	Lineage    string        `json:"lineage,omitempty"`
}

// Run prints a summary of the backup.
func (cmd *snapshotInspectCmd) Run(ctx context.Context, con *cli.Console) error {
	if cmd.Top < 0 {
		return cli.Usagef("--top must not be negative")
	}
	s, bytes, err := cmd.read(ctx, con)
	if err != nil {
		return err
	}
	in := backupContents{
		File: cmd.File, Bytes: bytes, Format: s.Format(), Zxid: uint64(s.Zxid), Time: s.Time, Znodes: s.Tree.Len(), DataBytes: s.Tree.Bytes(),
		Sessions: s.Sessions.Len(), Ephemerals: s.Sessions.NumEphemerals(), Watches: s.Sessions.NumWatches(), Size: s.LiveBytes(),
		Lineage: s.Lineage.String(),
	}
	in.Largest, in.Bulk = surveySizes(s, cmd.Top)
	if cmd.JSON {
		return cli.WriteJSON(con.Out, in)
	}
	t := tabwriter.NewWriter(con.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "file\t%s, %d bytes, format %d\n", in.File, in.Bytes, in.Format)
	fmt.Fprintf(t, "zxid\t%d\n", in.Zxid)
	fmt.Fprintf(t, "last change\t%s\n", time.UnixMilli(in.Time).UTC().Format(time.RFC3339))
	fmt.Fprintf(t, "znodes\t%d, %s of data\n", in.Znodes, plural.Count(in.DataBytes, "byte"))
	fmt.Fprintf(t, "sessions\t%d, with %s and %s: not restored\n", in.Sessions, plural.Count(in.Ephemerals, "ephemeral"), plural.Count(in.Watches, "watch"))
	if in.Lineage != "" {
		fmt.Fprintf(t, "lineage\t%s\n", in.Lineage)
	}
	fmt.Fprintf(t, "size\t%d bytes towards the size limit; subtrees are ranked by this measure\n", in.Size)
	fmt.Fprintf(t, "mostly in\t%s\n", cli.OneLine(in.describeBulk()))
	if err := t.Flush(); err != nil {
		return err
	}
	if len(in.Largest) == 0 {
		return nil
	}
	fmt.Fprintln(con.Out, "\nlargest subtrees:")
	// Scripts read the path as the third field, the last field or the rest of the line, so no column can be added.
	fmt.Fprintln(t, "ZNODES\tBYTES\tPATH")
	for _, d := range in.Largest {
		fmt.Fprintf(t, "%d\t%d\t%s\n", d.Znodes, d.Bytes, cli.OneLine(d.Path))
	}
	return t.Flush()
}

// share formats a size as a percentage of the size of the state.
func (in *backupContents) share(size int64) string {
	return fmt.Sprintf("%.1f%%", 100*float64(size)/float64(in.Size))
}

// describeBulk says where most of the size is.
func (in *backupContents) describeBulk() string {
	b := in.Bulk
	switch {
	case b == nil:
		return "sessions, watches, quotas and access rules, not in znodes"
	case b.Children < 2:
		return fmt.Sprintf("%s (%s)", b.Path, in.share(b.Size))
	}
	return fmt.Sprintf("%s (%s), which has %d children such as %s", b.Path, in.share(b.Size), b.Children, b.Example)
}

// subtreeSize is the size of a subtree, including its root.
type subtreeSize struct {
	Path   string `json:"path"`
	Znodes int    `json:"znodes"`
	Bytes  int64  `json:"bytes"` // of data
	Size   int64  `json:"size"`  // in bytes, as the size limit counts them
}

// bulkSubtree is the deepest subtree that holds more than half of the state. A ranking alone would mislead: the ancestors of
// a leak rank above it, and so does healthy data beside a leak of many small siblings.
type bulkSubtree struct {
	subtreeSize
	Children int `json:"children"`
	// Example is the path of the median child, where each child is weighted by the size of its subtree.
	Example string `json:"example,omitempty"`
}

// surveySizes returns the top largest subtrees, which may be single znodes, and the bulk of the state. The bulk is nil unless
// the tree holds more than half of the state.
func surveySizes(s *znode.State, top int) (largest []subtreeSize, bulk *bulkSubtree) {
	half := s.LiveBytes() / 2
	measureSubtree(s.Tree, s.Tree.Get(znode.MustPath("/")), func(n *znode.Znode, size subtreeSize) {
		largest = append(largest, size)
		if len(largest)/2 > top {
			largest = keepLargest(largest, top)
		}
		if bulk == nil && size.Size > half {
			bulk = &bulkSubtree{subtreeSize: size, Children: int(n.NumChildren()), Example: medianChild(s.Tree, n, size.Size)}
		}
	})
	return keepLargest(largest, top), bulk
}

// measureSubtree returns the size of the subtree of n. It calls visit for each subtree in it, children before their parents.
func measureSubtree(t *znode.Tree, n *znode.Znode, visit func(*znode.Znode, subtreeSize)) subtreeSize {
	total := subtreeSize{Path: n.Path().String(), Znodes: 1, Bytes: int64(len(n.Data())), Size: n.Size()}
	if n.NumChildren() > 0 {
		for child := range t.Children(n.Path(), "") {
			part := measureSubtree(t, child, visit)
			total.Znodes += part.Znodes
			total.Bytes += part.Bytes
			total.Size += part.Size
		}
	}
	visit(n, total)
	return total
}

// medianChild returns bulkSubtree.Example for a znode whose subtree has the given size, or "" if it has no children.
func medianChild(t *znode.Tree, n *znode.Znode, size int64) string {
	remaining := (size - n.Size()) / 2
	for child := range t.Children(n.Path(), "") {
		remaining -= measureSubtree(t, child, func(*znode.Znode, subtreeSize) {}).Size
		if remaining <= 0 {
			return child.Path().String()
		}
	}
	return ""
}

// keepLargest returns the first n subtrees, ordered by descending size and then by path.
func keepLargest(all []subtreeSize, n int) []subtreeSize {
	slices.SortFunc(all, func(a, b subtreeSize) int {
		return cmp.Or(cmp.Compare(b.Size, a.Size), strings.Compare(a.Path, b.Path))
	})
	return all[:min(n, len(all))]
}
