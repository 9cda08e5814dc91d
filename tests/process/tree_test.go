package process

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/tier"
)

const (
	// unbufferedZnodes is the size of a tree whose export does not fit in a connection's buffers.
	unbufferedZnodes = 50_000
	// znodesPerGroup is the size of each subtree that fillTree creates in one transaction.
	znodesPerGroup = 1000
)

// fillTree creates a znode at path with n descendants.
func fillTree(t *testing.T, m *harness.Member, path string, n int) {
	t.Helper()
	p := mustOpenPipe(t, "HTTP/1.1", m)
	lines := n / znodesPerGroup
	go func() {
		fmt.Fprintf(p.in, `{"op":"create","path":"%s"}`+"\n", path)
		for group := range lines {
			var ops strings.Builder
			for i := range znodesPerGroup - 1 {
				fmt.Fprintf(&ops, `,{"op":"create","path":"%s/%05d/%d","data":"znode %d of shelf %d"}`, path, group, i, i, group)
			}
			fmt.Fprintf(p.in, `{"txn":[{"op":"create","path":"%s/%05d"}%s]}`+"\n", path, group, &ops)
		}
		_ = p.in.Close()
	}()
	for range lines + 1 {
		if a := p.mustReceive(t); a.Code != "ok" {
			t.Fatalf("a pipeline line that fills the tree returned %+v, want ok", a)
		}
	}
}

// exported holds an export's zxid and line count, and the data of the znodes that treeChurn changes.
type exported struct {
	zxid    uint64
	lines   int64
	churned map[string]string
}

// export reads the subtree /t, and checks that no znode is newer than the export's zxid.
func export(t *testing.T, c *client.Client) exported {
	t.Helper()
	tree, err := c.Tree(t.Context(), "/t", client.TreeQuery{WithData: true})
	if err != nil {
		t.Fatalf("Tree(/t) during concurrent writes failed: %v, want an export", err)
	}
	defer tree.Close()
	out := exported{zxid: tree.Zxid, churned: map[string]string{}}
	for {
		line, err := tree.Next()
		if err == io.EOF {
			out.lines = tree.Lines()
			return out
		}
		if err != nil {
			t.Fatalf("reading the export at zxid %d failed: %v, want a line or io.EOF", tree.Zxid, err)
		}
		n, err := client.ParseTreeLine(line)
		if err != nil {
			t.Fatalf("ParseTreeLine(%q) failed: %v, want a znode", line, err)
		}
		if last := max(n.Stat.Czxid, n.Stat.Mzxid, n.Stat.Pzxid); last > tree.Zxid {
			t.Errorf("%s was changed at zxid %d, after the export's zxid %d", n.Path, last, tree.Zxid)
		}
		if strings.HasPrefix(n.Path, "/t/a/") || strings.HasPrefix(n.Path, "/t/z/") {
			out.churned[n.Path] = string(n.Data)
		}
	}
}

// Transactions change the first and last subtrees of a tree during its export. On every member, the export must match the
// state at a single zxid.
func TestAnExportIsConsistentUnderConcurrentWrites(t *testing.T) {
	t.Parallel()
	znodes := harness.Size(8000, 1_000_000)
	c := bin.NewCluster(t, 3, nil).Start()
	for _, p := range []string{"/t", "/t/a", "/t/z"} {
		if _, err := c.Client(0).Create(t.Context(), p, nil, client.Persistent); err != nil {
			t.Fatal(err)
		}
	}
	fillTree(t, c.Members[0], "/t/m", znodes)
	ch := &treeChurn{t: t, changes: map[string][]change{}}
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for writer := range treeWriters {
		own := c.Client(writer % len(c.Members))
		wg.Go(func() {
			for n := 0; ctx.Err() == nil && !t.Failed(); n++ {
				ch.write(own, writer, n)
				<-time.After(treePause)
			}
		})
	}
	defer wg.Wait()
	defer stop()
	var exports []exported
	for round := range harness.Size(3, 6) {
		from := c.Zxid()
		harness.Eventually(t, harness.SettleTime, "further writes", func() bool { return c.Zxid() > from+100 || t.Failed() })
		cl := c.Members[round%len(c.Members)].Client()
		begun := time.Now()
		ch.exporting(true)
		e := export(t, cl)
		ch.exporting(false)
		t.Logf("%d znodes at zxid %d in %v", e.lines, e.zxid, time.Since(begun).Round(time.Millisecond))
		exports = append(exports, e)
	}
	stop()
	wg.Wait()
	for _, e := range exports {
		want := ch.at(e.zxid)
		if len(want) == 0 || e.lines != int64(len(want)+znodes+4) {
			t.Errorf("the export at zxid %d has %d lines, want %d fixed znodes and %d changing ones, which must not be 0",
				e.zxid, e.lines, znodes+4, len(want))
		}
		for p, data := range want {
			if e.churned[p] != data {
				t.Errorf("at zxid %d %s was %q, the export has %q", e.zxid, p, data, e.churned[p])
			}
		}
		if len(e.churned) != len(want) {
			t.Errorf("at zxid %d, %d of the changing znodes existed, but the export has %d", e.zxid, len(want), len(e.churned))
		}
	}
	for kind, name := range []string{"without", "with"} {
		all := ch.took[kind]
		slices.Sort(all)
		if len(all) > 0 {
			t.Logf("%d writes %s a concurrent export: median %v, p99 %v, maximum %v",
				len(all), name, all[len(all)/2], all[len(all)*99/100], all[len(all)-1])
		}
	}
}

// runHolt runs a subcommand against a cluster, and returns its exit status and combined output.
func runHolt(t *testing.T, c *harness.Cluster, args ...string) (int, string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.SettleTime)
	defer cancel()
	cmd := bin.Command(ctx, args...)
	cmd.Env = append(cmd.Env, "HOLT_ENDPOINTS="+strings.Join(c.URLs(0), ","))
	out, err := cmd.CombinedOutput()
	if err != nil && !errors.As(err, new(*exec.ExitError)) {
		t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(out)
}

// mustHolt is like runHolt, but fails the test unless the subcommand succeeds.
func mustHolt(t *testing.T, c *harness.Cluster, args ...string) string {
	t.Helper()
	code, out := runHolt(t, c, args...)
	if code != 0 {
		t.Fatalf("holt %s exited with %d, want 0:\n%s", strings.Join(args, " "), code, out)
	}
	return out
}

// createEveryKindOfZnode creates binary, Unicode, container, TTL, sequential and ephemeral znodes under /t.
func createEveryKindOfZnode(t *testing.T, c *harness.Cluster) {
	t.Helper()
	cl := c.Client(0)
	binary := []byte{0, 0xff, '\n', 0x80}
	for _, z := range []struct {
		path string
		data []byte
		how  client.Making
	}{
		{"/t/binary", binary, client.Making{}},
		{"/t/märchen 1%/\U0001F600", []byte("ä\u2028"), client.Making{Parents: true}},
		{"/t/container", nil, client.Making{Mode: client.Container}},
		{"/t/container/in", []byte("x"), client.Making{}},
		{"/t/ttl", []byte("x"), client.Making{Mode: client.PersistentWithTTL, TTL: time.Hour}},
		{"/t/queue", nil, client.Making{}},
		{"/t/queue/n-", nil, client.Making{Mode: client.PersistentSequential}},
		{"/t/queue/n-", nil, client.Making{Mode: client.PersistentSequential}},
	} {
		if _, err := cl.CreateAs(t.Context(), z.path, z.data, z.how); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := cl.Delete(t.Context(), "/t/queue/n-0000000001", client.Any()); err != nil {
		t.Fatal(err)
	}
	s, err := cl.OpenSession(t.Context(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Leave)
	if _, err := s.Client().Create(t.Context(), "/t/queue/here", nil, client.Ephemeral); err != nil {
		t.Fatal(err)
	}
}

// An export is imported into another cluster, whose leader is killed during the import. The copy equals the original,
// including sequence counters, except for the ephemeral znode. A second import changes nothing.
func TestATreeMovesToAnotherCluster(t *testing.T) {
	t.Parallel()
	from, to := bin.NewMember(t, "a").Start().Ready().Alone(), bin.NewCluster(t, 3, nil).Start()
	fillTree(t, from.Members[0], "/t", harness.Size(15_000, 30_000))
	createEveryKindOfZnode(t, from)
	file := filepath.Join(t.TempDir(), "tree")
	t.Log(mustHolt(t, from, "export", "/t", "-o", file))

	cl, leader := to.Client(1), to.Leader()
	imported := make(chan string, 1)
	go func() {
		code, out := runHolt(t, to, "import", "/copy/of/t", "--parents", "-i", file)
		imported <- fmt.Sprintf("exit code %d\n%s", code, out)
	}()
	harness.Eventually(t, harness.SettleTime, "part of the tree is imported", func() bool {
		n, err := cl.CountTree(t.Context(), "/copy/of/t", client.Local)
		return err == nil && n.Descendants > znodesPerGroup
	})
	leader.Kill()
	if output := <-imported; !strings.HasPrefix(output, "exit code 0\n") || !strings.Contains(output, "/copy/of/t/queue/here") {
		t.Errorf("holt import should succeed and name the skipped ephemeral znode, but got %s", output)
	}
	leader.Start().Ready()

	both := []string{from.Members[0].URL + "/t", to.Members[0].URL + "/copy/of/t"}
	if code, out := runHolt(t, to, "diff", "--consistency", "linearizable", "--no-ephemerals", "--counters", both[0], both[1]); code != 0 {
		t.Errorf("holt diff of the original and the copy exited with %d, want 0:\n%.2000s", code, out)
	}
	if code, out := runHolt(t, to, "diff", "--consistency", "linearizable", "@"+file, both[1]); code != 1 || out != "- /copy/of/t/queue/here\n" {
		t.Errorf("holt diff with ephemeral znodes exited with %d, want 1 and only the ephemeral znode:\n%.2000s", code, out)
	}
	created, err := cl.Create(t.Context(), "/copy/of/t/queue/n-", nil, client.PersistentSequential)
	if err != nil || created.Path != "/copy/of/t/queue/n-0000000003" {
		t.Errorf("a sequential Create() in the copy = %+v, %v, want sequence number 3", created, err)
	}
	again := mustHolt(t, to, "import", "/copy/of/t", "-i", file, "--json")
	if !strings.Contains(again, `"made":0`) || !strings.Contains(again, `"changed":0`) {
		t.Errorf("the second import printed %s, want no created or changed znodes", again)
	}
	to.Equal()
}

// failingReader returns errBroken instead of io.EOF.
type failingReader struct{ r io.Reader }

var errBroken = errors.New("interrupted by the test")

func (h failingReader) Read(p []byte) (int, error) {
	n, err := h.r.Read(p)
	if err == io.EOF {
		err = errBroken
	}
	return n, err
}

// An interrupted import loads only complete lines, and repeating it loads the rest. Importing a truncated file fails, and
// so does an export whose member is killed.
func TestImportResumesAfterATruncatedStream(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := bin.NewMember(t, "a").Start().Ready()
	alone, cl := m.Alone(), m.Client()
	fillTree(t, m, "/t", unbufferedZnodes)
	file := filepath.Join(t.TempDir(), "tree")
	mustHolt(t, alone, "export", "/t", "-o", file)
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	halves := []int{len(whole) / 2, len(whole)/2 + 17}
	for _, half := range halves[:harness.Size(1, 2)] {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, m.URL+"/v1/tree/copy", failingReader{bytes.NewReader(whole[:half])})
		if err != nil {
			t.Fatal(err)
		}
		if res, err := http.DefaultClient.Do(req); err == nil {
			res.Body.Close()
			t.Errorf("a request with an interrupted body returned status %d, want a transport error", res.StatusCode)
		}
	}
	part, err := cl.CountTree(t.Context(), "/copy", client.Linearizable)
	if err != nil || part.Descendants == 0 || part.Descendants >= unbufferedZnodes {
		t.Fatalf("CountTree() after the interrupted import = %+v, %v, want some but not all of the znodes", part, err)
	}
	if code, out := runHolt(t, alone, "diff", "/t", "/copy"); code != 1 || strings.Contains(out, "+ ") || strings.Contains(out, "~ ") {
		t.Errorf("holt diff of the partial copy exited with %d, want 1 and only missing znodes:\n%.1000s", code, out)
	}
	var rest wire.TreeLoaded
	output := mustHolt(t, alone, "import", "/copy", "-i", file, "--json")
	if err := json.Unmarshal([]byte(output), &rest); err != nil || rest.Same <= part.Descendants || rest.Made == 0 || rest.Same+rest.Made != rest.Lines {
		t.Errorf("the second import should keep at least %d znodes and create the rest, but printed %s", part.Descendants+1, output)
	}
	if code, out := runHolt(t, alone, "diff", "/t", "/copy"); code != 0 {
		t.Errorf("holt diff after the second import exited with %d, want 0:\n%.1000s", code, out)
	}

	cut := filepath.Join(t.TempDir(), "cut")
	if err := os.WriteFile(cut, whole[:len(whole)/2], 0o600); err != nil {
		t.Fatal(err)
	}
	if code, out := runHolt(t, alone, "import", "/cut", "-i", cut); code == 0 || !strings.Contains(out, "line ") {
		t.Errorf("importing a truncated file exited with %d, want a failure that names the line:\n%s", code, out)
	}
	// Kill the member in the middle of an export.
	export := bin.Command(t.Context(), "export", "/t", "--endpoints", m.URL)
	out, err := export.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := export.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(out, make([]byte, 64<<10)); err != nil {
		t.Fatalf("reading the output of holt export failed: %v, want at least 64 KiB", err)
	}
	m.Kill()
	n, err := io.Copy(io.Discard, out)
	if err != nil {
		t.Fatal(err)
	}
	if err := export.Wait(); err == nil || n+64<<10 >= int64(len(whole)) {
		t.Errorf("the interrupted export wrote %d of %d bytes and returned %v, want partial output and an error", n+64<<10, len(whole), err)
	}
}
