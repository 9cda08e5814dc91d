package treecmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"slices"
	"strings"

	"holt/cmd/holt/internal/cli"
	"holt/internal/zookeeper/migrate"
)

// namesZookeeper reports whether an argument of diff names a running ZooKeeper.
func namesZookeeper(arg string) bool { return strings.HasPrefix(arg, "zk://") }

// openZookeeperSides opens those sides whose argument names a running ZooKeeper. If absent is true, a missing znode is an
// empty subtree.
func (cmd *Diff) openZookeeperSides(ctx context.Context, con *cli.Console, args [2]string, sides *[2]*treeSide, absent bool) error {
	if cmd.ZookeeperUser != "" && !slices.ContainsFunc(args[:], namesZookeeper) {
		return cli.Usagef("--zookeeper-user requires a side that starts with zk://")
	}
	password, err := zookeeperPassword(ctx, con, cmd.ZookeeperUser, cmd.ZookeeperPasswordFile)
	if err != nil {
		return err
	}
	for i, arg := range args {
		if !namesZookeeper(arg) {
			continue
		}
		live, err := migrate.Dial(ctx, arg, migrate.Options{Timeout: cmd.Timeout, User: cmd.ZookeeperUser, Password: password})
		if err != nil {
			return err
		}
		pull, stop := iter.Pull2(live.Lines(ctx, !cmd.NoData))
		next := func() ([]byte, error) {
			switch line, err, ok := pull(); {
			case !ok, absent && errors.As(err, new(*migrate.MissingError)):
				return nil, io.EOF
			case err != nil:
				return nil, fmt.Errorf("%s: %w", arg, err)
			default:
				return json.Marshal(line)
			}
		}
		sides[i] = &treeSide{name: arg, path: live.Root, zookeeper: true, next: next, close: func() { stop(); live.Close() }}
	}
	return nil
}

// zookeeperPassword returns the password of --zookeeper-user, or "" if there is no such user.
func zookeeperPassword(ctx context.Context, con *cli.Console, user, file string) (string, error) {
	switch {
	case user == "" && file == "":
		return "", nil
	case user == "":
		return "", cli.Usagef("--zookeeper-password-file requires --zookeeper-user")
	case file != "":
		return con.PasswordIn(file)
	}
	password, err := con.AskPassword(ctx, "ZooKeeper password for "+user+": ")
	if errors.Is(err, cli.ErrNoTerminal) {
		err = cli.Usagef("--zookeeper-user needs --zookeeper-password-file when there is no terminal to prompt on")
	}
	return password, err
}

// statDifferences returns the names of the fields in which the stats of the two current znodes differ.
func statDifferences(a, b *treeSide) (fields []string, err error) {
	for _, s := range []*treeSide{a, b} {
		if s.node.Stat == nil {
			return nil, fmt.Errorf("%s has no stat for %s: compare without --stats", s.name, s.node.Path)
		}
	}
	x, y := a.node.Stat, b.node.Stat
	versionMask := int64(math.MaxInt64)
	if a.zookeeper || b.zookeeper {
		versionMask = math.MaxInt32
	}
	for _, field := range []struct {
		name  string
		equal bool
	}{
		{"version", x.Version&versionMask == y.Version&versionMask},
		{"cversion", x.Cversion&versionMask == y.Cversion&versionMask},
		{"aversion", x.Aversion&versionMask == y.Aversion&versionMask},
		{"czxid", x.Czxid == y.Czxid}, {"mzxid", x.Mzxid == y.Mzxid}, {"pzxid", x.Pzxid == y.Pzxid},
		{"ctime", x.Ctime == y.Ctime}, {"mtime", x.Mtime == y.Mtime},
		// An imported session has different names in the two protocols.
		{"ephemeral_owner", x.EphemeralOwner == y.EphemeralOwner || a.zookeeper != b.zookeeper},
		{"data_length", x.DataLength == y.DataLength}, {"num_children", x.NumChildren == y.NumChildren},
	} {
		if !field.equal {
			fields = append(fields, field.name)
		}
	}
	return fields, nil
}
