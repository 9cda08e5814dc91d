package treecmd

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
)

const (
	// maxCopyBytes limits the size of a subtree, measured as an export, that cp and mv hold in memory.
	maxCopyBytes = 1 << 30
	// maxCopyOps limits the ops in one transaction of a copy, so that it does not delay the writes of other clients.
	maxCopyOps = 1024
	// sequenceDigits is the length of the number that ends a sequential name.
	sequenceDigits = 10
)

// copyPlan is a subtree as it was read at one zxid. It produces the operations that copy or move the subtree.
type copyPlan struct {
	src, dst string
	move     bool
	parents  bool // create the missing parents of dst
	limits   *wire.Limits

	znodes  []*client.TreeNode // with their source paths, parents first
	skipped []string           // ephemeral znodes, which are not in znodes
}

// readSource reads the subtree. It fails unless the caller can see all of it, including the hashes in its ACLs.
func (p *copyPlan) readSource(ctx context.Context, c *client.Client) error {
	tree, err := c.Tree(ctx, p.src, client.TreeQuery{WithData: true, WithACL: true, Consistency: client.Linearizable})
	if err != nil {
		return err
	}
	defer tree.Close()
	for total := 0; ; {
		line, err := tree.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		if total += len(line); total > maxCopyBytes {
			return cli.WithAdvice(cli.LocalProblem(wire.TooLarge, p.src, "%s is larger than %s", p.src, cli.FormatSize(maxCopyBytes)),
				"use 'holt export' and 'holt import' instead")

		}
		n, err := client.ParseTreeLine(line)
		switch {
		case err != nil:
			return err
		case !isEphemeral(n):
			p.znodes = append(p.znodes, n)
		case p.move || n.Path == p.src:
			return cli.WithStatus(cli.WithAdvice(
				cli.LocalProblem(wire.BadArguments, n.Path, "%s is ephemeral and belongs to session %s", n.Path, n.Stat.EphemeralOwner),
				"nothing was changed; the owner of an ephemeral znode has to create it at the new path"),

				cli.ExitRefused)

		default:
			p.skipped = append(p.skipped, n.Path)
		}
	}
	if n := tree.LeftOut(); n > 0 {
		return cli.LocalProblem(wire.NoAuth, p.src, "nothing was changed, because you lack read permission on %d of the znodes in %s", n, p.src)
	}
	if n := tree.Masked(); n > 0 {
		return cli.LocalProblem(wire.NoAuth, p.src, "nothing was changed, because you lack the admin permission to copy the ACLs of %d of the znodes in %s", n, p.src)
	}
	return nil
}

// destination returns the new path of a source znode.
func (p *copyPlan) destination(n *client.TreeNode) string { return p.dst + n.Path[len(p.src):] }

// creates returns one create operation for each of p.znodes, in the same order.
func (p *copyPlan) creates() []wire.Op {
	ops := make([]wire.Op, len(p.znodes))
	for i, n := range p.znodes {
		ops[i] = client.CreateOp(p.destination(n), n.Data, client.Making{Mode: n.Mode, TTL: n.TTL, Parents: p.parents && i == 0})
		ops[i].Type = n.Stat.Type
		if !sameACL(n.ACL, openACL) {
			ops[i].ACL = mustMarshal(n.ACL)
		}
	}
	return ops
}

// createsWithDeferredACLs is like creates, but each protected parent also grants create and admin permission to everyone
// until a later operation sets its real ACL. The result must be applied in a single transaction, so that no other client
// can use the temporary permissions.
func (p *copyPlan) createsWithDeferredACLs() []wire.Op {
	ops := p.creates()
	for i, n := range p.znodes {
		if ops[i].ACL != nil && n.Stat.NumChildren > 0 {
			ops = append(ops, wire.Op{Op: "set_acl", Path: ops[i].Path, ACL: ops[i].ACL})
			ops[i].ACL = mustMarshal(append(slices.Clone(n.ACL), wire.ACLEntry{Scheme: "world", ID: "anyone", Perms: "ca"}))
		}
	}
	return ops
}

// deletes returns the operations that delete the source of a move, children first. Each fails if the znode has been
// written, recreated or given a new child since it was read.
func (p *copyPlan) deletes() (ops []wire.Op) {
	if !p.move {
		return nil
	}
	for _, n := range slices.Backward(p.znodes) {
		ops = append(ops, client.DeleteOp(n.Path, client.Tag(n.Stat.Tag())))
	}
	return ops
}

// batches splits ops into as few transactions as the server's limits allow.
func (p *copyPlan) batches(ops []wire.Op) [][]wire.Op { return cli.Batches(ops, *p.limits, maxCopyOps) }

// withHighCounters returns the znodes whose copies need their counters advanced. A new znode counts from its number of children,
// which is too low for a queue whose first items have been taken.
func (p *copyPlan) withHighCounters() []*client.TreeNode {
	children, next := make(map[string]uint64), make(map[string]uint64) // by the parent's path
	for _, n := range p.znodes[1:] {
		parent, name := path.Dir(n.Path), path.Base(n.Path)
		children[parent]++
		if number, err := strconv.ParseUint(name[max(0, len(name)-sequenceDigits):], 10, 64); err == nil && len(name) >= sequenceDigits {
			next[parent] = max(next[parent], number+1)
		}
	}
	return slices.DeleteFunc(slices.Clone(p.znodes), func(n *client.TreeNode) bool {
		return min(next[n.Path], n.Created) <= children[n.Path]
	})
}

// requireCounterPermissions fails if advanceCounters would be denied, which happens only after the copy has been made. The
// copy of a znode is under the policy of its new path, and has the ACL of its source.
func (p *copyPlan) requireCounterPermissions(ctx context.Context, c *client.Client) error {
	lacks := func(grant *wire.Grant, letter string) bool {
		return grant != nil && !strings.Contains(grant.May, letter)
	}
	for _, n := range p.withHighCounters() {
		target := p.destination(n)
		refuse := func(permission, source string) error {
			return cli.LocalProblem(wire.NoAuth, target, "nothing was changed, because copying the counter for sequential names needs "+
				"the %s permission on %s, which %s does not grant", permission, target, source)
		}
		me, err := c.WhoAmIAt(ctx, target, client.Local)
		switch {
		case errors.Is(err, client.BadArguments), errors.Is(err, client.NoRoute): // The server predates policies.
			return nil
		case err != nil:
			return err
		case lacks(me.Access.Policy, "c"): // The first transaction reports that denial.
		case lacks(me.Access.Policy, "r"):
			return refuse("read", "the policy of "+me.Access.Policy.Path)
		}
		if sameACL(n.ACL, openACL) {
			continue
		}
		if me, err = c.WhoAmIAt(ctx, n.Path, client.Local); err != nil {
			return err
		}
		if lacks(me.Access.ACL, "c") {
			return refuse("create", "the ACL of "+n.Path)
		}
	}
	return nil
}

// advanceCounters makes sure that sequential znodes which are created in the copy later sort after the copied ones. Only an
// import can set a counter, so the affected parents are imported over their identical copies.
func (p *copyPlan) advanceCounters(ctx context.Context, c *client.Client) error {
	for _, n := range p.withHighCounters() {
		data := base64.StdEncoding.EncodeToString(n.Data)
		line := mustMarshal(wire.TreeLine{
			Path: n.Path, Mode: string(n.Mode), TTLMs: n.TTL.Milliseconds(), Created: n.Created, Data: &data, Encoding: wire.Base64, ACL: &n.ACL,
		})
		open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(line)), nil }
		if _, err := c.LoadTree(ctx, p.destination(n), open, client.LoadOptions{}); err != nil {
			return err
		}
	}
	return nil
}

// mustMarshal encodes a value of package wire, for which encoding cannot fail.
func mustMarshal(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return b
}

// requireSamePolicies fails if any znode would come under a different policy. Policies are attached to paths and are not
// copied, so a copy could otherwise expose a secret without any notice.
func (p *copyPlan) requireSamePolicies(ctx context.Context, c *client.Client) error {
	list, err := c.Policies(ctx, "/", client.Local) // Reading the source has made this client's reads up to date.
	switch {
	case errors.Is(err, client.NoRoute): // The server predates policies.
		return nil
	case err != nil:
		return err
	case len(list.Policies) == 0 && list.LeftOut == 0:
		return nil
	}
	// The caller can read every policy of the source. For the destination, it may be told only where one is attached.
	attached := make(map[string]bool)
	for _, policy := range list.Policies {
		attached[policy.Path] = true
	}
	me, err := c.WhoAmIAt(ctx, p.dst, client.Local)
	if err != nil {
		return err
	}
	if me.Access.Policy != nil {
		attached[me.Access.Policy.Path] = true
	}
	for _, n := range p.znodes {
		target := p.destination(n)
		if from, to := describePolicy(attached, n.Path), describePolicy(attached, target); from != to {
			return policyChangeError(n.Path, "%s is under %s, but %s would be under %s", n.Path, from, target, to)
		}
	}
	if list, err = c.Policies(ctx, p.dst, client.Local); err == nil && list.LeftOut > 0 {
		return policyChangeError(p.dst, "a path below %s has a policy that you may not read", p.dst)
	}
	return err
}

// describePolicy names the nearest policy at or above a path.
func describePolicy(attached map[string]bool, at string) string {
	for ; !attached[at]; at = path.Dir(at) {
		if at == "/" {
			return "no policy"
		}
	}
	return "the policy of " + at
}

func policyChangeError(at, format string, args ...any) error {
	return cli.WithStatus(cli.WithAdvice(
		cli.LocalProblem(wire.BadArguments, at, format, args...),
		"nothing was changed; use --force if the change of permissions is intended"),

		cli.ExitRefused)

}
