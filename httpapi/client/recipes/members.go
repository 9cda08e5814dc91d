package recipes

import (
	"context"
	"errors"
	"strings"

	"holt/httpapi/client"
)

// Member is a member of a group, such as a server whose data is its address.
type Member struct {
	Name string
	Data []byte // must not be modified
}

// Join adds a member to the group at a path for as long as the session is alive. It creates the path if necessary. It
// replaces a member of the same name from another session, such as this program's session before a restart.
func Join(ctx context.Context, s *client.Session, path string, m Member) error {
	return JoinWithACL(ctx, s, path, m, "")
}

// JoinWithACL is like Join, and protects the member and any missing parents with an ACL in the format of client.Making.ACL.
func JoinWithACL(ctx context.Context, s *client.Session, path string, m Member, acl string) error {
	c, at := s.Client(), strings.TrimSuffix(path, "/")+"/"+m.Name
	for {
		_, err := c.CreateAs(ctx, at, m.Data, client.Making{Mode: client.Ephemeral, Parents: true, ACL: acl})
		if !errors.Is(err, client.NodeExists) {
			return err
		}
		old, err := c.Get(ctx, at, client.Local)
		if err == nil {
			_, err = c.Delete(ctx, at, client.Tag(old.Tag))
		}
		if err != nil && !errors.Is(err, client.NoNode) && !errors.Is(err, client.BadVersion) {
			return err
		}
	}
}

// Members is an up-to-date list of a group's members. It keeps its last state while the cluster is unreachable, so an
// outage of holt does not remove any service.
type Members struct {
	copy *Copy
	path string
}

// FollowMembers reads the members of the group at a path and keeps the list up to date until Close. The path does not
// have to exist.
func FollowMembers(ctx context.Context, c *client.Client, path string) (*Members, error) {
	f, err := Follow(ctx, c, path)
	if err != nil {
		return nil, err
	}
	return &Members{f, path}, nil
}

// List returns the members, sorted by name.
func (m *Members) List() []Member {
	names := m.copy.Children(m.path)
	list := make([]Member, 0, len(names))
	for _, name := range names {
		if data, ok := m.copy.Get(strings.TrimSuffix(m.path, "/") + "/" + name); ok {
			list = append(list, Member{name, data})
		}
	}
	return list
}

// Changed returns a channel that is closed when a member next joins, leaves or changes its data.
func (m *Members) Changed() <-chan struct{} { return m.copy.Changed() }

// Close stops following changes. The list keeps its last state.
func (m *Members) Close() { m.copy.Close() }
