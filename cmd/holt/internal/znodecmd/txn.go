package znodecmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

type Txn struct {
	cli.ClientFlags
	cli.SessionFlags
	cli.KeyFlags
	Ops     string `arg:"" default:"-" help:"The operations as JSON. Use - for standard input (the default) and @FILE for a file."`
	Keyless bool   `help:"Send no idempotency key. A transaction that writes may then read up to 4 MiB instead of 64 KiB, but a lost response leaves the outcome unknown."`
}

// Help returns the detailed description for --help.
func (cmd *Txn) Help() string {
	return `The input is a JSON list of operations, or {"ops": [...]}. They are applied in order and atomically. These are the
operations, with their optional fields on the right:

  {"op":"create","path":P}          data encoding mode ttl_ms parents acl type
  {"op":"put","path":P,"data":D}    encoding mode ttl_ms parents acl type
  {"op":"set","path":P,"data":D}    encoding version czxid type
  {"op":"delete","path":P}          version czxid recursive
  {"op":"check","path":P}           version czxid, or absent, or document
  {"op":"set_acl","path":P,"acl":A} version czxid
  {"op":"check_session"}            owner
  {"op":"get","path":P}
  {"op":"children","path":P}
  {"op":"exists","path":P}

"type" is the type that a value has in a document, and "document" is the ETag that the subtree must have as a document.
Reads see the effects of earlier operations. Use "encoding":"base64" for binary data.

holt prints one line per operation, or the server's response with --json. If any operation is rejected, none is applied,
and the exit status reflects that operation's error. Messages number the operations from 0.`
}

// Run applies the operations and prints the result of each.
func (cmd *Txn) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	text, err := cli.DataOf(cmd.Ops, con)
	if err != nil {
		return err
	}
	ops, err := cli.Interruptibly(con, func() ([]wire.Op, error) { return parseOps(text) })
	if errors.Is(err, client.TooLarge) {
		return err
	}
	if err != nil {
		return cli.Usage(fmt.Errorf("invalid operations: %w", err))
	}
	writer, err := cmd.client(c)
	if err != nil {
		return err
	}
	done, err := writer.Txn(ctx, ops)
	switch {
	case err != nil:
		return cmd.adviseOn(err, ops)
	case cmd.JSON:
		_, err = con.Out.Write(done.JSON)
		return err
	}
	for _, r := range done.Results {
		if err := printResult(con.Out, r); err != nil {
			return err
		}
		if r.ACLApplied != nil && !*r.ACLApplied {
			fmt.Fprintf(con.Err, "holt txn: %s exists, so the ACL was not applied; use the op set_acl to change it\n", cli.OneLine(r.Path))
		}
		if r.ModeApplied != nil && !*r.ModeApplied {
			fmt.Fprintf(con.Err, "holt txn: %s exists, so the mode and the TTL were not applied\n", cli.OneLine(r.Path))
		}
	}
	return nil
}

// adviseOn adds a suggested next step to the error of a transaction.
func (cmd *Txn) adviseOn(err error, ops []wire.Op) error {
	if failed, ok := errors.AsType[*client.Error](err); ok && failed.Code() == client.TooLarge && failed.Problem.Failed != nil {
		switch op := ops[*failed.Problem.Failed]; {
		case op.Op == "delete":
			return cli.WithAdvice(err, "delete it in steps with 'holt rm --recursive --batch', which is not atomic")
		case op.Data == nil && !cmd.Keyless:
			return cli.WithAdvice(err, "read less data in one transaction, or use --keyless")
		}
	}
	return cmd.Advise(cli.WithHTTPAdvice(err))
}

// client returns a client configured with the idempotency flags.
func (cmd *Txn) client(c *client.Client) (*client.Client, error) {
	if cmd.Keyless && cmd.IdempotencyKey != "" {
		return nil, cli.Usagef("--keyless and --idempotency-key cannot be used together")
	}
	if cmd.Keyless {
		return c.Keyless(), nil
	}
	return cmd.Keyed(c), nil
}

// parseOps parses a list of operations, or an object that contains one. It is as strict as the server, because the
// server cannot reject an unknown field that was dropped here.
func parseOps(text []byte) ([]wire.Op, error) {
	text = []byte(wire.WithoutMark(string(text)))
	var txn wire.Txn
	var into any = &txn
	counted := string(text)
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("[")) {
		into = &txn.Ops
		counted = `{"ops":` + counted
	}
	// Two bytes can decode to a whole op, so the size of the input does not bound the memory.
	const maxValues = znode.MaxKeyedTxnWork * wire.MaxOpValues
	if ops, values := wire.CountJSON(counted); ops > znode.MaxKeyedTxnWork || values > maxValues {
		return nil, cli.LocalProblem(wire.TooLarge, "", "the input exceeds the limit of a transaction, which is %d ops and %d JSON values",
			znode.MaxKeyedTxnWork, maxValues)
	}
	if err := wire.Decode(string(text), into); err != nil {
		return nil, err
	}
	return txn.Ops, nil
}

// printResult prints the result of one operation on one line, with names and data quoted.
func printResult(w io.Writer, r wire.TxnResult) error {
	var b bytes.Buffer
	b.WriteString(r.Op)
	if r.Path != "" {
		b.WriteString(" " + r.Path)
	}
	switch {
	case r.Data != nil:
		data, err := client.Decode(*r.Data, r.Encoding)
		if err != nil {
			return err
		}
		fmt.Fprintf(&b, " %q", data)
	case r.Children != nil:
		for _, name := range *r.Children {
			fmt.Fprintf(&b, " %q", name)
		}
	case r.Exists != nil:
		fmt.Fprintf(&b, " %t", *r.Exists)
	case r.Deleted != nil:
		fmt.Fprintf(&b, " %d", *r.Deleted)
	case r.Owner != nil:
		b.WriteString(" " + *r.Owner)
	case r.Stat != nil:
		fmt.Fprintf(&b, " version %d", r.Stat.Version)
	}
	b.WriteByte('\n')
	_, err := w.Write(b.Bytes())
	return err
}
