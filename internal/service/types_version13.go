package service

import (
	"cmp"
	"context"

	"holt/internal/document"
	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// This file serves only a cluster below znode.DeclaredTypeRules. Delete it once command.OldestVersion is 14.

// dropEarlyDeclarations keeps a document from declaring types that the cluster of v cannot store. As in the previous release,
// its values may then also replace mappings.
func (w *DocumentWrite) dropEarlyDeclarations(v View) {
	if v.state.Rules < znode.DeclaredTypeRules {
		w.Source.DropDeclarations()
		w.Source.AllowValuesOverMappings()
	}
}

// checkSlashes refuses the keys that document.UndecidedSlashes has let pass, unless the cluster of v still accepts them.
func (w *DocumentWrite) checkSlashes(v View) error {
	switch {
	case v.state.Rules < znode.DeclaredTypeRules:
	case w.Base != nil && w.Base.SlashError() != nil:
		return v.errorAt(BadArguments, w.root(), "in the base: "+w.Base.SlashError().Error())
	case w.Source.SlashError() != nil:
		return v.errorAt(BadArguments, w.root(), w.Source.SlashError().Error())
	}
	return nil
}

// requireDeclaredTypes fails unless the cluster accepts a declared type, which this member may not have learned yet.
func (s *Service) requireDeclaredTypes(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.settings.WriteWait)
	defer cancel()
	state, err := s.reader.Linearizable(ctx)
	if err != nil || state.Rules >= znode.DeclaredTypeRules {
		return err
	}
	return &Error{Code: Behind, Detail: "declaring a type " + command.NeedsVersion(znode.DeclaredTypeRules, state.Rules)}
}

// keepTypes gives a type to the ops that write mere text, so that a word such as off leaves a flag a boolean, and the output of
// echo leaves a number a number. The text is stored as it is. An idempotency key has been bound by then, so a retry matches it
// whatever type the znode has by that time. No result depends on the type, so a caller who may only write learns nothing.
//
// This member's state decides, because a key keeps its type for a long time. Only two writes cost a linearizable read: one to a
// znode that may be too new for the member, and one that would remove a type, which a newer write may have stated.
func (s *Service) keepTypes(ctx context.Context, state *znode.State, txns []znode.Txn) (err error) {
	switch {
	case state.Rules >= znode.DeclaredTypeRules:
		return nil
	case anyOpOfBatch(txns, func(op *znode.Op) bool { return op.Type.IsDeclared() }):
		return s.requireDeclaredTypes(ctx)
	}
	tree := state.Tree
	mayGetType := func(op *znode.Op) bool {
		if !writesText(op) {
			return false
		}
		return document.DependsOnOldType(op.Data) || tree.HasTypes() && hasProvisionalType(tree.Get(op.Path))
	}
	if !anyOpOfBatch(txns, mayGetType) {
		return nil
	}
	needsLatestState := func(op *znode.Op) bool {
		if !writesText(op) {
			return false
		}
		if n := tree.Get(op.Path); n != nil {
			return document.TypeForText(n.Data(), n.Type(), op.Data) == znode.InferredType
		}
		return document.NeedsOldType(op.Data)
	}
	if anyOpOfBatch(txns, needsLatestState) {
		ctx, cancel := context.WithTimeout(ctx, s.settings.WriteWait)
		defer cancel()
		if state, err = s.reader.Linearizable(ctx); err != nil {
			return err
		}
		if state.Rules >= znode.DeclaredTypeRules {
			return nil
		}
	}
	values := batchValues{tree: state.Tree, written: make(map[znode.Path]typedValue), emptied: make(map[znode.Path]int)}
	for i := range txns {
		values.addTypes(txns[i].Ops)
	}
	return nil
}

func writesText(op *znode.Op) bool {
	return (op.Kind == znode.Put || op.Kind == znode.Set) && op.Type == znode.NoType
}

func hasProvisionalType(n *znode.Znode) bool {
	return n != nil && document.HasProvisionalType(n.Data(), n.Type())
}

// typedValue is the data of a znode with its recorded type.
type typedValue struct {
	exists   bool
	data     string
	recorded znode.Type
	position int // of the op that has written it, or 0
}

func (v typedValue) scalarType() znode.Type { return document.ScalarType(v.data, v.recorded) }

// batchValues predicts the values that the ops of a batch will replace.
type batchValues struct {
	tree     *znode.Tree
	position int                       // of the current op; the first has the position 1
	written  map[znode.Path]typedValue // by the earlier ops
	emptied  map[znode.Path]int        // the position of the last recursive delete of each path
}

// find returns the value at path before the current op.
func (b *batchValues) find(path znode.Path) typedValue {
	v, isWritten := b.written[path]
	if n := b.tree.Get(path); n != nil && !isWritten {
		v = typedValue{exists: true, data: n.Data(), recorded: n.Type()}
	}
	for p := path; len(b.emptied) > 0 && !p.IsRoot(); p = p.Parent() {
		if b.emptied[p] > v.position {
			return typedValue{}
		}
	}
	return v
}

// addTypes gives the ops of the next transaction their types, and records its effects.
//
// An op takes effect for the later ones of its transaction. A later transaction cannot know whether a condition has held, so it
// ignores a conditional write that would end a boolean or a number without stating a type. At worst, the key then returns to that type.
func (b *batchValues) addTypes(ops []znode.Op) {
	before := make(map[znode.Path]typedValue)
	for i := range ops {
		op := &ops[i]
		b.position++
		old := b.find(op.Path)
		if writesText(op) {
			op.Type = document.TypeForText(old.data, old.recorded, op.Data)
		}
		if op.Kind == znode.Delete && op.Recursive {
			b.emptied[op.Path] = b.position
		}
		next, changes := valueAfter(op, old)
		if !changes {
			continue
		}
		if _, ok := before[op.Path]; !ok {
			before[op.Path] = old
		}
		next.position = b.position
		b.written[op.Path] = next
	}
	if len(ops) == 1 && len(ops[0].If) == 0 {
		return
	}
	for path, old := range before {
		was, next := old.scalarType(), b.written[path]
		if was != znode.NoType && was != next.scalarType() && next.recorded != znode.StringType {
			old.position = b.position
			b.written[path] = old
		}
	}
}

// valueAfter returns the value that op leaves at its path, and whether op writes it at all.
func valueAfter(op *znode.Op, old typedValue) (_ typedValue, changes bool) {
	switch {
	case op.Kind == znode.Delete:
		return typedValue{}, true
	case op.Kind == znode.Put, op.Kind == znode.Set && old.exists, op.Kind == znode.Create && !op.Mode.Sequential() && !old.exists:
		next := typedValue{exists: true, data: op.Data, recorded: cmp.Or(op.Type, old.recorded)}
		if op.Type == znode.InferredType {
			next.recorded = znode.NoType
		}
		return next, true
	}
	return old, false
}
