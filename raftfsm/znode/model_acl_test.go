package znode

import (
	"slices"
	"strings"

	"pgregory.net/rapid"

	"holt/raftfsm/acl"
)

// The twin's ACLs: text as ZooKeeper's command line has it, looked through letter by letter.

// twinACL is a list as the twin has it, "" for one that is open to all.
func twinACL(l acl.List) string {
	var entries []string
	for e := range l.Entries() {
		entries = append(entries, e.String())
	}
	if text := strings.Join(entries, ","); text != "world:anyone:cdrwa" {
		return text
	}
	return ""
}

func twinWho(txn *Txn) (who []string) {
	for id := range txn.Who.IDs() {
		who = append(who, id.String())
	}
	return who
}

// may says whether who asks for the transaction may do all that the letters say with the znode at p.
func (t *twin) may(p, letters string) bool {
	list := t.nodes[p].acl
	if list == "" || slices.Contains(t.who, "super:") {
		return true
	}
	for _, letter := range letters {
		granted := false
		for _, entry := range strings.Split(list, ",") {
			last := strings.LastIndex(entry, ":")
			id, perms := entry[:last], entry[last+1:]
			fits := id == "world:anyone" || slices.Contains(t.who, id) ||
				id == "ip:10.0.0.0/8" && slices.ContainsFunc(t.who, func(s string) bool { return strings.HasPrefix(s, "ip:10.") })
			granted = granted || fits && strings.ContainsRune(perms, letter)
		}
		if !granted {
			return false
		}
	}
	return true
}

// guardOf is the ACL of the znode at p, or that of the next above that has one, and of which.
func (t *twin) guardOf(p string) string {
	for q := p; ; q = twinParent(q) {
		if list := t.nodes[q].acl; list != "" && q == p {
			return list
		} else if list != "" {
			return list + " of " + q
		}
		if q == "/" {
			return ""
		}
	}
}

// twinGuard is the same of an event.
func twinGuard(e *Event) string {
	if e.Above == 0 {
		return twinACL(e.ACL)
	}
	p := e.Path
	for p.Depth() >= int(e.Above) {
		p = p.Parent()
	}
	return twinACL(e.ACL) + " of " + p.String()
}

func (t *twin) guarded() bool {
	for _, n := range t.nodes {
		if n.acl != "" {
			return true
		}
	}
	return false
}

func (t *twin) setIfAllowed(p string, op Op) twinResult {
	if !t.may(p, "w") {
		return twinResult{code: "no_auth", at: p}
	}
	return t.set(p, op)
}

func (t *twin) setACL(op Op) twinResult {
	p := op.Path.String()
	n, exists := t.nodes[p]
	like := n
	like.version = n.aversion
	switch {
	case !t.renewed:
		return twinResult{code: "bad_arguments", at: p}
	case !exists:
		return twinResult{code: "no_node", at: p}
	case !t.may(p, "a"):
		return twinResult{code: "no_auth", at: p}
	case !like.matches(op.If):
		return t.show("bad_version", p)
	}
	n.acl = twinACL(op.ACL)
	n.aversion++
	t.nodes[p] = n
	t.happened("NodeACLChanged", p, "")
	return t.show("ok", p)
}

// people are those who ask: nobody in particular, two users, one of whom has an address that counts, and one who may everything.
func people() []acl.Who {
	return []acl.Who{
		"", who(acl.DigestOf("ann", "a")), who(acl.DigestOf("bob", "b"), acl.ID{Scheme: acl.IP, Name: "10.1.2.3"}), who(acl.ID{Scheme: acl.Super}),
	}
}

func who(ids ...acl.ID) acl.Who {
	w, err := acl.NewWho(ids...)
	if err != nil {
		panic(err)
	}
	return w
}

// drawACL draws one that is open to all as a rule, so that not everything is refused.
func drawACL(t *rapid.T) acl.List {
	if rapid.IntRange(0, 2).Draw(t, "closed") < 2 {
		return acl.List{}
	}
	var entries []acl.Entry
	for range rapid.IntRange(1, 3).Draw(t, "entries") {
		id := rapid.SampledFrom([]acl.ID{{Scheme: acl.World, Name: acl.Anyone}, acl.DigestOf("ann", "a"), acl.DigestOf("bob", "b"), {Scheme: acl.IP, Name: "10.0.0.0/8"}}).Draw(t, "id")
		entries = append(entries, acl.Entry{ID: id, Perms: acl.Perms(rapid.SampledFrom([]acl.Perms{acl.All, acl.All &^ acl.Read, acl.All &^ acl.Delete, acl.Read, acl.Create | acl.Write}).Draw(t, "perms"))})
	}
	l, err := acl.NewList(entries)
	if err != nil {
		panic(err)
	}
	return l
}

// drawWho draws who asks: by the first rules nobody says so.
func drawWho(t *rapid.T, tw *twin) acl.Who {
	if !tw.renewed {
		return ""
	}
	return rapid.SampledFrom(people()).Draw(t, "who")
}
