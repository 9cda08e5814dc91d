package httpapi_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"holt/httpapi/apitest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// modelGrants maps a user name to permission letters. The name "" stands for everyone, and nil grants everything.
type modelGrants map[string]string

func (g modelGrants) allow(user, letters string) bool {
	return g == nil || user == "root" || strings.Trim(letters, g[user]+g[""]) == ""
}

// policyModel is a naive model of permissions, written from docs/reference/permissions.md. It shares no code with the server.
type policyModel struct {
	znodes   map[string]modelGrants // the ACL of each znode
	policies map[string]modelGrants
}

func (m *policyModel) exists(p string) bool { _, ok := m.znodes[p]; return ok }

func (m *policyModel) nearestPolicy(p string) modelGrants {
	for ; m.policies[p] == nil && p != "/"; p = path.Dir(p) {
	}
	return m.policies[p]
}

func (m *policyModel) policyAllows(user, p, letters string) bool {
	return m.nearestPolicy(p).allow(user, letters)
}

func (m *policyModel) allows(user, p, letters string) bool {
	return m.policyAllows(user, p, letters) && m.znodes[p].allow(user, letters)
}

func (m *policyModel) descendants(p string) (below []string) {
	for other := range m.znodes {
		if strings.HasPrefix(other, p+"/") {
			below = append(below, other)
		}
	}
	return below
}

// access returns the status of an operation that needs one permission on an existing znode.
func (m *policyModel) access(user, p, letter string) int {
	switch {
	case !m.allows(user, p, letter):
		return 403
	case !m.exists(p):
		return 404
	}
	return 200
}

func (m *policyModel) create(user, p string, parents bool) int {
	missing, above := []string{p}, path.Dir(p)
	for ; parents && !m.exists(above); above = path.Dir(above) {
		missing = append(missing, above)
	}
	switch {
	case slices.ContainsFunc(missing, func(p string) bool { return !m.policyAllows(user, p, "c") }), !m.znodes[above].allow(user, "c"):
		return 403
	case !m.exists(above):
		return 404
	case m.exists(p):
		return 409
	}
	for _, p := range missing {
		m.znodes[p] = nil
	}
	return 201
}

func (m *policyModel) remove(user, p string, recursive bool) int {
	switch {
	case !m.policyAllows(user, p, "d"), !m.znodes[path.Dir(p)].allow(user, "d"):
		return 403
	case !m.exists(p):
		return 404
	case !recursive && len(m.descendants(p)) > 0:
		return 409
	}
	all := append(m.descendants(p), p)
	for _, d := range all {
		if !m.policyAllows(user, d, "d") || len(m.descendants(d)) > 0 && !m.allows(user, d, "rd") {
			return 403
		}
	}
	for _, d := range all {
		delete(m.znodes, d)
	}
	return 204
}

// changePolicy sets a policy, or removes it if g is nil.
func (m *policyModel) changePolicy(user, p string, g modelGrants) int {
	switch {
	case user != "root" && (m.nearestPolicy(p) == nil || !m.policyAllows(user, p, "a")):
		return 403
	case g != nil:
		m.policies[p] = g
		return 200
	case m.policies[p] == nil:
		return 404
	}
	delete(m.policies, p)
	return 204
}

// write returns a request for the numbered kind of write, applies it to the model, and returns the expected status.
func (m *policyModel) write(kind int, user, p string, g modelGrants) (request string, status int) {
	login := loginOf(user)
	switch kind {
	case 0, 1:
		return fmt.Sprintf("POST /v1/znodes%s?parents=%t%s", p, kind == 1, login), m.create(user, p, kind == 1)
	case 2:
		if m.exists(p) {
			return "PUT /v1/znodes" + p + login, m.access(user, p, "w")
		}
		return "PUT /v1/znodes" + p + login, m.create(user, p, false)
	case 3:
		return "POST /v1/txn" + login + withJSON(`{"ops":[{"op":"set","path":"`+p+`","data":"x"}]}`), m.access(user, p, "w")
	case 4:
		return "POST /v1/txn" + login + withJSON(`{"ops":[{"op":"children","path":"`+p+`"}]}`), m.access(user, p, "r")
	case 5, 6:
		return fmt.Sprintf("DELETE /v1/znodes%s?recursive=%t%s", p, kind == 6, login), m.remove(user, p, kind == 6)
	case 7:
		if status = m.access(user, p, "a"); status == 200 {
			m.znodes[p] = g
		}
		return "PUT /v1/acl" + p + login + aclBody(g), status
	case 8:
		return "PUT /v1/policies" + p + login + aclBody(g), m.changePolicy(user, p, g)
	}
	return "DELETE /v1/policies" + p + login, m.changePolicy(user, p, nil)
}

const modelWriteKinds, modelSetPolicy = 10, 8

// exported returns the number of znodes in an export of p.
func (m *policyModel) exported(user, p string) (n int) {
	if !m.allows(user, p, "r") {
		return 0
	}
	for _, d := range m.descendants(p) {
		if path.Dir(d) == p {
			n += m.exported(user, d)
		}
	}
	return n + 1
}

// Every operation gets the status that a naive model predicts, for random policies, ACLs and callers. Before half of the
// writes, a policy changes while the member that receives the write still has the earlier state.
func TestPermissionsMatchANaiveModel(t *testing.T) {
	tier.Slow(t)
	random := rand.New(rand.NewPCG(37, 1))
	paths, users := []string{"/a", "/ab", "/a/b", "/a/c", "/a/b/c"}, []string{"", "ann", "bob", "root"}
	pick := func(from []string) string { return from[random.IntN(len(from))] }
	letters := func(oneIn int) string {
		return strings.Map(func(r rune) rune { return []rune{r, -1}[min(1, random.IntN(oneIn))] }, "cdrwa")
	}
	grants := func() modelGrants { return modelGrants{"": letters(4), "ann": letters(2), "bob": letters(2)} }
	outcomes := map[[2]int]bool{}
	for range 10 {
		s := start(t, withSuperuser)
		m := &policyModel{znodes: map[string]modelGrants{"/": nil}, policies: map[string]modelGrants{}}
		write := func(kind int, user, p string) {
			request, status := m.write(kind, user, p, grants())
			if a := s.do(request); a.status != status {
				t.Fatalf("%s as %q: status %d, want %d\n%s\nmodel: %v", a.request, user, a.status, status, a.body, m)
			}
			outcomes[[2]int{kind, status}] = true
		}
		for range 100 {
			before := s.state()
			if random.IntN(2) == 0 {
				write(modelSetPolicy+random.IntN(2), "root", pick(append(paths, "/")))
				s.Fail(apitest.Faults{Old: before})
			}
			write(random.IntN(modelWriteKinds), pick(users), pick(paths))
			s.Fail(apitest.Faults{})

			user, p := pick(users), pick(paths)
			route := pick([]string{"znodes", "children", "locks", "tree"})
			a := s.do("GET /v1/" + route + p + loginOf(user)).is(m.access(user, p, "r"))
			if route == "tree" && a.status == 200 && strings.Count(a.body, "\n") != m.exported(user, p) {
				t.Fatalf("the export of %s as %q is\n%s\nwant %d lines; model: %v", p, user, a.body, m.exported(user, p), m)
			}
		}
		for p := range maps.Keys(m.znodes) {
			if tree := s.state().Tree; tree.Get(znode.MustPath(p)) == nil || tree.Len() != len(m.znodes) {
				t.Fatalf("the tree has %d znodes, and %s exists = %t, want %d and true; model: %v", tree.Len(), p, tree.Get(znode.MustPath(p)) != nil, len(m.znodes), m)
			}
		}
	}
	for kind := range modelWriteKinds {
		if !outcomes[[2]int{kind, 403}] || !outcomes[[2]int{kind, 200}] && !outcomes[[2]int{kind, 201}] && !outcomes[[2]int{kind, 204}] {
			t.Errorf("writes of kind %d were not both allowed and denied; the kinds and statuses seen are %v", kind, outcomes)
		}
	}
}
