package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"holt/cmd/holt/zookeeper"
	"holt/httpapi/client"
	"holt/httpapi/wire"
)

type importCmd struct {
	clientFlags
	sessionFlags
	keyFlags
	Path          string  `arg:"" help:"Where the first znode of the export comes to; all others come below it as they were below the first." completes:"znode"`
	Input         *string `short:"i" xor:"from" placeholder:"FILE" help:"The export (standard input by default, or -)." completes:"file"`
	FromZookeeper *string `xor:"from" placeholder:"SOURCE" help:"A ZooKeeper tree instead: a snapshot file, a data folder, or host:port[,host:port...][/path] of a live ensemble."`
	LogDir        string  `placeholder:"DIR" help:"With a ZooKeeper data folder: where its transaction logs are, if they are elsewhere (dataLogDir)." completes:"file"`
	DropACLs      bool    `name:"drop-acls" help:"Import a ZooKeeper tree without its ACLs: what is made is open to all."`
	Replace       bool    `help:"Give znodes that are there with other data or another ACL those of the export; else they are kept."`
	Parents       bool    `help:"Make the parents of PATH that are missing."`
	AllowMissing  bool    `help:"Exit code 0 although some of a ZooKeeper tree could not come along, or changed while it was read. Needed where ACLs name somebody whom holt cannot know: they come without those entries."`
	DryRun        bool    `help:"Import nothing: print what would be made (+) and changed (~), and what is there and would be kept (=)."`
}

// Help is the end of the help text.
func (cmd *importCmd) Help() string {
	return `Data, modes, times to live, ACLs and the counters of sequential names are restored; versions, times and zxids are new ones. Ephemerals
are skipped and listed: they belong to a session. What has ACLs is best imported as the user of HOLT_SUPER: an ACL may keep others from making
what is below it.

An import is not one transaction: it is many, in the order of the lines. One that broke off is run again and goes on: what is there
already stays as it is. From a file it does so by itself, at the next member; standard input cannot be read twice.`
}

// Run imports.
func (cmd *importCmd) Run(ctx context.Context, con *console) error {
	if err := checkPath(cmd.Path); err != nil {
		return err
	}
	for _, source := range []*string{cmd.Input, cmd.FromZookeeper} {
		if source != nil && *source == "" { // of a variable that is not set: standard input is not what is meant
			return usagef("--input and --from-zookeeper must not be empty")
		}
	}
	if cmd.FromZookeeper == nil && (cmd.DropACLs || cmd.AllowMissing || cmd.LogDir != "") {
		return usagef("--drop-acls, --allow-missing and --log-dir are for --from-zookeeper")
	}
	c, err := cmd.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	writer, err := cmd.keyed(cmd.as(c))
	if err != nil {
		return err
	}
	var done *client.Loaded
	load := func(open func() (io.ReadCloser, error)) error {
		if cmd.DryRun {
			return cmd.compare(ctx, con, writer, open)
		}
		shown := con.progress("import", false)
		defer shown.end()
		done, err = writer.LoadTree(ctx, cmd.Path, begun(open, shown), client.LoadOptions{Replace: cmd.Replace, Parents: cmd.Parents})
		return err
	}
	var from *zookeeper.Report
	if cmd.FromZookeeper != nil {
		from, err = cmd.fromZookeeper(ctx, con, load)
	} else {
		err = load(cmd.open(con))
	}
	switch {
	case err != nil:
		return cmd.broken(con, err)
	case !cmd.DryRun:
		err = cmd.tell(con, done, from)
	}
	if err == nil && from != nil && from.LeftOut() && !cmd.AllowMissing {
		return errLeftOut
	}
	return err
}

// errLeftOut is an import that brought less than there was, and said so.
var errLeftOut = errors.New("not all of the tree came along: see what was said of it (--allow-missing, if it may be missing)")

// open opens the export, standard input once.
func (cmd *importCmd) open(con *console) func() (io.ReadCloser, error) {
	used := false
	return func() (io.ReadCloser, error) {
		if cmd.Input != nil && *cmd.Input != "-" {
			return os.Open(*cmd.Input)
		}
		if used {
			return nil, errors.New("standard input cannot be read twice")
		}
		used = true
		return io.NopCloser(con.in), nil
	}
}

// begun is open, and shows how far it is read; but waits for the first byte, for however long it takes: a ZooKeeper tree is looked through before any of it comes,
// and a member waits for a body that has begun only so long.
func begun(open func() (io.ReadCloser, error), shown *progress) func() (io.ReadCloser, error) {
	return func() (io.ReadCloser, error) {
		from, err := open()
		if err != nil {
			return nil, err
		}
		from = shown.through(from)
		r := bufio.NewReader(from)
		if _, err := r.Peek(1); err != nil && err != io.EOF {
			from.Close()
			return nil, fmt.Errorf("reading what is to be loaded: %w", err)
		}
		return struct {
			io.Reader
			io.Closer
		}{r, from}, nil
	}
}

// fromZookeeper has load load what a ZooKeeper has, and says what of it holt does not have.
func (cmd *importCmd) fromZookeeper(ctx context.Context, con *console, load func(func() (io.ReadCloser, error)) error) (*zookeeper.Report, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type read struct {
		report *zookeeper.Report
		err    error
	}
	var under chan read // of the reading that was begun last
	err := load(func() (io.ReadCloser, error) {
		if under != nil {
			<-under // its pipe is closed
		}
		r, w := io.Pipe()
		ended := make(chan read, 1)
		go func() {
			report, err := zookeeper.Read(ctx, *cmd.FromZookeeper, w, zookeeper.Options{
				DropACLs: cmd.DropACLs, NarrowACLs: cmd.AllowMissing, Into: cmd.Path, LogDir: cmd.LogDir, Timeout: cmd.Timeout})
			w.CloseWithError(err)
			ended <- read{report, err}
		}()
		under = ended
		return r, nil
	})
	cancel()
	if under == nil {
		return nil, err
	}
	end := <-under
	var acl *zookeeper.ACLError
	switch {
	case errors.As(end.err, &acl):
		return nil, fmt.Errorf("%w: --allow-missing leaves those entries out, --drop-acls all ACLs", acl)
	case err == nil && !cmd.JSON:
		tellZookeeper(con.err, end.report)
	}
	return end.report, err
}

// tellZookeeper says what a ZooKeeper tree had that did not come along.
func tellZookeeper(w io.Writer, r *zookeeper.Report) {
	if r == nil {
		return
	}
	fmt.Fprintf(w, "ZooKeeper: %d znodes, %d bytes of data, zxid 0x%x; %d ephemerals, %d containers, %d with a ttl, %d without data\n",
		r.Znodes, r.Bytes, r.Zxid, r.Ephemerals, r.Containers, r.TTLs, r.NullData)
	for _, list := range []struct {
		count int64
		what  string
		lines []string
	}{
		{r.ACLsDropped, "ACLs were dropped", r.DroppedACLs}, {r.ACLsNarrowed, "ACLs came without some of their entries", r.NarrowedACLs},
		{r.SkippedRoots, "znodes were left out, with all below", r.Skipped},
		{int64(len(r.Notes)), "notes", r.Notes},
	} {
		if list.count > 0 {
			fmt.Fprintf(w, "%d %s:\n", list.count, list.what)
		}
		for _, line := range list.lines {
			fmt.Fprintln(w, "  "+oneLine(line))
		}
	}
}

// tell says what was done.
func (cmd *importCmd) tell(con *console, done *client.Loaded, from *zookeeper.Report) error {
	if cmd.JSON {
		return writeJSON(con.out, struct {
			wire.TreeLoaded
			ZooKeeper *leftBehind `json:"zookeeper,omitempty"`
		}{done.TreeLoaded, leftBehindOf(from)})
	}
	for _, path := range done.SkippedPaths {
		fmt.Fprintf(con.out, "skipped %s\n", path)
	}
	if n := done.Skipped - int64(len(done.SkippedPaths)); n > 0 {
		fmt.Fprintf(con.out, "skipped %d more\n", n)
	}
	_, err := fmt.Fprintln(con.out, summary(done.Made, done.Changed, done.Same, done.Kept, done.Skipped))
	return err
}

// leftBehind is what a ZooKeeper tree had that did not come along, for --json. Lists have the first hundred.
type leftBehind struct {
	Znodes      int64    `json:"znodes"` // read
	Zxid        uint64   `json:"zxid"`
	Ephemerals  int64    `json:"ephemerals"`
	LeftOut     int64    `json:"left_out"` // znodes, with all below them
	LeftOutList []string `json:"left_out_list"`
	ACLsDropped int64    `json:"acls_dropped"`
	Narrowed    int64    `json:"acls_narrowed"`
	Changed     bool     `json:"changed"` // while it was read
	Notes       []string `json:"notes"`
}

func leftBehindOf(r *zookeeper.Report) *leftBehind {
	if r == nil {
		return nil
	}
	return &leftBehind{r.Znodes, r.Zxid, r.Ephemerals, r.SkippedRoots, append([]string{}, r.Skipped...), r.ACLsDropped, r.ACLsNarrowed, r.Torn, append([]string{}, r.Notes...)}
}

func summary(made, changed, same, kept, skipped int64) string {
	return fmt.Sprintf("%d made, %d changed, %d the same, %d kept, %d skipped", made, changed, same, kept, skipped)
}

// broken says how far an import came that broke off.
func (cmd *importCmd) broken(con *console, err error) error {
	var failed *client.Error
	if !errors.As(err, &failed) {
		return err
	}
	d := failed.Problem.Loaded
	if d != nil && d.Lines > 0 && !cmd.JSON {
		fmt.Fprintf(con.err, "after %d lines: %s\n", d.Lines, summary(d.Made, d.Changed, d.Same, d.Kept, d.Skipped))
	}
	switch {
	case failed.Code() == client.OutcomeUnknown, d != nil && failed.Problem.Retryable:
		return advised{err, "run it again: what is loaded stays, and the rest follows", failed.Key}
	case d == nil:
	case failed.Code() == client.NoNode:
		return advised{err, "--parents makes it", ""}
	case failed.Code() == client.BadArguments, failed.Code() == client.TooLarge, failed.Code() == client.InvalidACL:
		return advised{err, "correct the export and run it again", ""}
	case failed.Code() == client.NoAuth:
		return advised{err, "run it again as the user of HOLT_SUPER: what is loaded stays, and the rest follows", ""}
	}
	return err
}
