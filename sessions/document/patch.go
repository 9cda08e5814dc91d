package document

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"holt/raftfsm/znode"
)

// maxConflicts limits ConflictError.Paths.
const maxConflicts = 100

// ConflictError reports the keys of a patch that no longer have the base's value.
type ConflictError struct{ Paths []string }

func (e *ConflictError) Error() string {
	return fmt.Sprintf("keys that the patch changes, such as %s, no longer have the value of its base", e.Paths[0])
}

// Patch is the difference between two documents with the same root.
type Patch struct {
	Base, Document *Tree
	// WithoutTypes is as in a Planner.
	WithoutTypes bool
	// Read returns the znode at a path, or nil if there is none. The error says that the caller may not read it.
	Read func(znode.Path) (*Live, error)
}

// patchPlanner reduces a patch to a source that has only the changed keys and their ancestors, and plans that.
type patchPlanner struct {
	Patch
	*Planner
	removed   map[znode.Path]int64 // the number of children that each znode loses
	conflicts []string
}

// Plan returns the steps for the keys in which the two documents differ. Other keys cannot make it fail. The error is that of
// Read, a *ConflictError or an *EphemeralError.
func (patch Patch) Plan() (*Plan, error) {
	root := patch.Document.Znodes[0].Path
	source := &Tree{Znodes: []Znode{{Path: root, hasChildren: true}}, index: map[znode.Path]int{root: 0}, isJSON: patch.Document.isJSON}
	p := patchPlanner{Patch: patch, Planner: NewPlanner(source, false), removed: make(map[znode.Path]int64)}
	p.Planner.WithoutTypes = patch.WithoutTypes
	p.plan.live[0] = unread(root)
	for _, was := range slices.Backward(p.Base.Znodes) {
		if err := p.remove(&was); err != nil {
			return nil, err
		}
	}
	for _, wanted := range p.Document.Znodes {
		if err := p.write(wanted); err != nil {
			return nil, err
		}
	}
	if len(p.conflicts) > 0 {
		slices.SortFunc(p.conflicts, ComparePaths)
		paths := slices.Compact(p.conflicts)
		return nil, &ConflictError{paths[:min(len(paths), maxConflicts)]}
	}
	return p.Finish()
}

// unread stands for an ancestor of a changed key, for which nothing is planned or guarded.
func unread(path znode.Path) match { return match{Live: Live{Path: path}, exists: true} }

// remove plans the removal of a key if the document lacks it. Its children must have been planned before.
func (p *patchPlanner) remove(was *Znode) error {
	if p.Document.Contains(was.Path) {
		return nil
	}
	live, err := p.Read(was.Path)
	switch {
	case err != nil:
		return err
	case !p.stillHas(live, was) || live.Children > p.removed[was.Path]:
		p.conflicts = append(p.conflicts, was.Path.String())
	default:
		p.plan.Steps = append(p.plan.Steps, removal(live))
	}
	p.removed[was.Path.Parent()]++
	return nil
}

// write adds a key of the document to the source if the base has another value for it.
func (p *patchPlanner) write(wanted Znode) error {
	if !p.Base.Contains(wanted.Path) {
		return p.add(wanted)
	}
	was := p.Base.find(wanted.Path)
	sameType := was.HasData == wanted.HasData && (was.meant == wanted.meant || min(was.meant, wanted.meant) == znode.NoType)
	isEmptied := was.hasChildren && !wanted.hasChildren && !wanted.HasData // It may need a type to remain a mapping.
	if sameType && was.Data == wanted.Data && !isEmptied {
		return nil
	}
	// Another spelling is written if that is possible. It is no reason to fail, because the base may have passed through JavaScript.
	isOptional := sameType && sameValue(was.Data, wanted.Data, min(was.meant, wanted.meant))
	live, err := p.Read(wanted.Path)
	switch holds := err == nil && p.stillHas(live, was); {
	case !holds && isOptional:
	case err != nil:
		return err
	case !holds:
		p.conflicts = append(p.conflicts, wanted.Path.String())
	case isOptional && isEmptied && live.Children > p.removed[wanted.Path]:
	default:
		m := match{Live: *live, exists: true, decided: true}
		if !wanted.hasChildren && (was.isMapping || was.hasChildren) {
			m.omitted = live.Children - p.removed[wanted.Path]
		}
		if wanted.HasData && !live.HasACL {
			p.plan.StaysOpen = live.Path.String()
		}
		p.include(wanted, m)
	}
	return nil
}

// add handles a key that the base lacks. Several patches may create one mapping, because they conflict only in its keys.
func (p *patchPlanner) add(wanted Znode) error {
	live, err := p.Read(wanted.Path)
	switch {
	case err != nil:
		return err
	case live == nil:
		p.readParent(wanted.Path.Parent())
		p.include(wanted, match{})
	case wanted.HasData || !p.stillHas(live, &wanted):
		p.conflicts = append(p.conflicts, wanted.Path.String())
	default:
		p.include(wanted, match{Live: *live, exists: true, omitted: live.Children})
	}
	return nil
}

// readParent looks at the parent of a new key, if the caller may. It must exist unless the base is empty.
func (p *patchPlanner) readParent(path znode.Path) {
	parent := &p.plan.live[p.indexOf(path)]
	if *parent != unread(path) {
		return
	}
	switch live, err := p.Read(path); {
	case err != nil:
		parent.HasACL = true
	case live != nil:
		parent.Live = *live
		if p.Document.find(path).HasData {
			parent.Data = "" // The author knows about the data, so it needs neither a warning nor another type.
			parent.Type = znode.NoType
		}
	case p.Base.IsEmpty():
		*parent = match{}
	default:
		p.conflicts = append(p.conflicts, path.String())
	}
}

// indexOf returns the index of a path in the source. If it is missing, it is added as an unread ancestor.
func (p *patchPlanner) indexOf(path znode.Path) int {
	source := p.plan.source
	if !source.Contains(path) {
		p.indexOf(path.Parent())
		source.index[path] = len(source.Znodes)
		source.Znodes = append(source.Znodes, Znode{Path: path, Line: p.Document.find(path).Line, hasChildren: true})
		p.plan.live = append(p.plan.live, unread(path))
	}
	return source.index[path]
}

func (p *patchPlanner) include(wanted Znode, live match) {
	i := p.indexOf(wanted.Path)
	p.plan.source.Znodes[i] = wanted
	p.plan.live[i] = live
}

// stillHas reports whether a znode, which may be nil, has the value of a key. It does not compare the keys of a mapping.
func (p *patchPlanner) stillHas(live *Live, was *Znode) bool {
	if live == nil || live.Ephemeral {
		return false
	}
	read := TypeOf(live.Data, live.Type)
	switch {
	case !was.HasData || was.hasOwnKey && was.Data == "":
		return live.Data == "" && (read != znode.NullType || live.Children > 0 || live.Path == p.plan.whole.path)
	case read == was.meant:
		return sameValue(live.Data, was.Data, read)
	}
	return live.Data == was.Data && (p.Patch.WithoutTypes || was.imposed == znode.NoType || read == TypeOf(was.Data, was.imposed))
}

// Base returns the base with which a patch to the source makes the changes of the plan. It has the present values of the keys that
// the source names or removes. It is a JSON mapping or, if that cannot hold them, a JSON string of YAML. The error is a *LimitError.
func (p *Plan) Base(limit int) ([]byte, error) {
	var entries []Entry
	for i, live := range p.live {
		e := Entry{Path: p.source.Znodes[i].Path, Type: znode.MappingType}
		isMapping := live.Data == "" && live.isParent()
		if (live.decided || live.changed) && !isMapping {
			e.Data = live.Data
			e.Type = live.Type
		}
		if live.exists || i == 0 {
			entries = append(entries, e)
		}
	}
	for _, s := range p.Steps {
		if s.Action == Remove {
			entries = append(entries, Entry{s.Path, s.Old, s.OldType})
		}
	}
	slices.SortFunc(entries, func(a, b Entry) int { return ComparePaths(a.Path.String(), b.Path.String()) })
	format := Format{EscapedSlashes: p.source.slashes == EscapeSlashes}
	text, err := Encode(entries, format, limit)
	misreadsLists := p.source.listsAsChildren && slices.ContainsFunc(entries, func(e Entry) bool { return isList(e.Data) })
	// JSON would turn False into false, and the patch would then miss a change between the two.
	respells := slices.ContainsFunc(p.Steps, func(s Step) bool {
		t := TypeOf(s.Old, s.OldType)
		return s.Action == Change && s.Old != s.New && t == TypeOf(s.New, s.NewType) && sameValue(s.Old, s.New, t)
	})
	if !errors.As(err, new(*NotTextError)) && !misreadsLists && !respells {
		return text, err
	}
	if text, err = (&yamlEncoder{Format: format, limit: limit, allVerbatim: true}).encode(entries); err != nil {
		return nil, err
	}
	return json.Marshal(string(text))
}
