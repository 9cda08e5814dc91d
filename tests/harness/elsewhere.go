package harness

import "testing"

// Elsewhere returns a Member for a server that the harness does not manage, such as one in a container. The Member can
// only be used to send requests.
func Elsewhere(t testing.TB, name, url string) *Member { return &Member{Name: name, URL: url, t: t} }

// Together returns a Cluster of members that the harness does not manage.
func Together(t testing.TB, members ...*Member) *Cluster { return &Cluster{Members: members, t: t} }
