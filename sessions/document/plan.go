package document

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"holt/raftfsm/znode"
)

// Live is a znode of the subtree that a plan changes.
type Live struct {
	Path      znode.Path
	Data      string
	Tag       znode.Tag
	Mzxid     znode.Zxid
	Children  int64  // including the ephemeral and the unreadable ones
	Created   uint64 // the next sequence number
	Ephemeral bool
	HasACL    bool
}

// Action is the effect of a step.
type Action string

// The actions, as plans and responses spell them.
const (
	Add    Action = "add"
	Change Action = "change"
	Remove Action = "remove"
)

// Step changes one znode. Two steps are equal only if they were planned for the same version of it.
type Step struct {
	Action   Action
	Path     znode.Path
	Old, New string

	tag   znode.Tag
	mzxid znode.Zxid
}

// The reasons for which a Planner refuses a source.
var (
	ErrPrunesEverything = errors.New("the source has no keys, so pruning would delete everything")
	ErrUnreadableList   = errors.New("you lack read permission on a part of a list that the source replaces")
)

// EphemeralError reports that a source would write an ephemeral znode, or give it children.
type EphemeralError struct{ Path znode.Path }

func (e *EphemeralError) Error() string {
	return e.Path.String() + " is ephemeral and belongs to a session"
}

// Planner compares a source with a subtree at one zxid. Its memory grows with the source and the steps, and not with the
// subtree.
type Planner struct {
	plan   Plan
	prune  bool
	spared map[znode.Path]bool // the znodes that must stay for the sake of a descendant
	// item is the last znode that was found to be a numbered child of a list, unless it is within another. It is nil before that.
	item *znode.Path
	// unseen counts the znodes below lists that their parents have announced, but that have not been visited.
	unseen int64
}

// NewPlanner returns a Planner. With prune, it removes the znodes that the source lacks, and must visit all of them.
func NewPlanner(source *Tree, prune bool) *Planner {
	plan := Plan{source: source, live: make([]match, len(source.Znodes)), whole: region{path: source.Znodes[0].Path}}
	return &Planner{plan: plan, prune: prune, spared: make(map[znode.Path]bool)}
}

// Visit takes the next znode of the subtree, in the order of an export.
func (p *Planner) Visit(n Live) {
	source := p.plan.source
	i, wanted := source.index[n.Path]
	p.plan.whole.add(&n)
	inItem := p.trackLists(&n, wanted && source.Znodes[i].hasListItems)
	switch {
	case wanted:
		p.plan.live[i] = match{Live: n, exists: true}
		if !n.HasACL && source.Znodes[i].HasData {
			p.plan.StaysOpen = n.Path.String()
		}
	case n.Ephemeral || source.FromDirectory && p.isBelowDotName(n.Path):
		for at := n.Path.Parent(); !p.spared[at]; at = at.Parent() {
			p.spared[at] = true
		}
	case p.prune || inItem:
		p.plan.Steps = append(p.plan.Steps, Step{Action: Remove, Path: n.Path, Old: n.Data, tag: n.Tag, mzxid: n.Mzxid})
		return
	case n.Children == 0:
		p.plan.Unlisted = n.Path.String()
	}
	if wanted {
		p.compare(&p.plan.live[i], &source.Znodes[i], inItem)
	}
	if !n.Ephemeral {
		p.plan.kept.Add(n.Mzxid)
	}
}

func (p *Planner) isBelowDotName(path znode.Path) bool {
	root := strings.TrimSuffix(p.plan.whole.path.String(), "/")
	return strings.Contains(path.String()[len(root):], "/.")
}

// trackLists counts n in the outermost list that contains it, and reports whether it is at or below an item.
func (p *Planner) trackLists(n *Live, isList bool) (inItem bool) {
	lists := &p.plan.lists
	switch {
	case len(*lists) > 0 && (*lists)[len(*lists)-1].path.Covers(n.Path):
		p.unseen--
	case isList:
		*lists = append(*lists, region{path: n.Path})
	default:
		return false
	}
	list := &(*lists)[len(*lists)-1]
	list.add(n)
	p.unseen += n.Children
	if p.item != nil && p.item.Covers(n.Path) {
		return true
	}
	parent, known := p.plan.source.index[n.Path.Parent()]
	if !known || !p.plan.source.Znodes[parent].hasListItems || !isIndex(n.Path.Name()) {
		return false
	}
	p.item = new(n.Path)
	return true
}

// compare plans the step for a znode that is both in the subtree and in the source.
func (p *Planner) compare(live *match, wanted *Znode, inItem bool) {
	// A mapping leaves the data of a parent alone, because programs keep their own data there.
	wasValue := p.prune && live.Children == 0 && !p.plan.source.FromDirectory && !live.Ephemeral
	live.decided = wanted.HasData || wasValue || inItem || wanted.hasListItems && isList(live.Data)
	if !live.decided || live.Data == wanted.Data || wanted.dataIsList && equalLists(live.Data, wanted.Data) {
		return
	}
	live.changed = true
	p.plan.Steps = append(p.plan.Steps, Step{Action: Change, Path: live.Path, Old: live.Data, New: wanted.Data, tag: live.Tag})
}

// Tag returns the tag of the znodes that have been visited.
func (p *Planner) Tag() znode.DocumentTag { return p.plan.Tag() }

// Finish returns the plan after the last Visit. The error is ErrPrunesEverything, ErrUnreadableList or an *EphemeralError.
func (p *Planner) Finish() (*Plan, error) {
	plan, source := &p.plan, p.plan.source
	plan.Steps = slices.DeleteFunc(plan.Steps, func(s Step) bool {
		stays := s.Action == Remove && p.spared[s.Path]
		if stays {
			plan.kept.Add(s.mzxid)
		}
		return stays
	})
	// The document of an empty znode has no keys either, and must still apply to its origin.
	isBlank := !source.HasKeys || len(source.Znodes) == 1 && source.Znodes[0].Data == ""
	switch {
	case p.prune && isBlank && (plan.kept != plan.whole.tag || source.IsEmpty() && len(plan.Steps) > 0):
		return nil, ErrPrunesEverything
	case p.unseen > 0:
		return nil, ErrUnreadableList
	}
	if err := p.addMissing(); err != nil {
		return nil, err
	}
	slices.SortFunc(plan.Steps, func(a, b Step) int { return ComparePaths(a.Path.String(), b.Path.String()) })
	counters := source.Counters()
	for _, path := range slices.SortedFunc(maps.Keys(counters), func(a, b znode.Path) int { return source.index[a] - source.index[b] }) {
		if plan.live[source.index[path]].Created < counters[path] {
			plan.Raises = append(plan.Raises, znode.RaiseOp(path, counters[path]))
		}
	}
	return plan, nil
}

// addMissing plans the creation of the source's znodes that have not been visited.
func (p *Planner) addMissing() error {
	plan := &p.plan
	for i, wanted := range plan.source.Znodes {
		live := &plan.live[i]
		if live.changed && live.Ephemeral {
			return &EphemeralError{live.Path}
		}
		if live.exists {
			continue
		}
		plan.Steps = append(plan.Steps, Step{Action: Add, Path: wanted.Path, New: wanted.Data})
		if i == 0 {
			continue
		}
		parent := &plan.live[plan.source.index[wanted.Path.Parent()]]
		if parent.Ephemeral {
			return &EphemeralError{parent.Path}
		}
		parent.Created++
		if parent.HasACL {
			plan.Exposed = wanted.Path.String()
		}
	}
	return nil
}

// ComparePaths compares two paths in the order of an export: a parent, then its descendants, then its next sibling. This
// is byte order with the slash sorted before every other byte.
func ComparePaths(a, b string) int {
	for i := range min(len(a), len(b)) {
		switch x, y := a[i], b[i]; {
		case x == y:
		case y != '/' && (x == '/' || x < y):
			return -1
		default:
			return 1
		}
	}
	return len(a) - len(b)
}
