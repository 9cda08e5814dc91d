package znode

import "slices"

// Type says how a document reads the data of a znode. The machine stores it and never parses the data, so a reader must test
// whether the data still fits. Its values are stored in three bits, and all but NoType require TypeRules.
type Type uint8

// The types.
const (
	// NoType leaves it to readers to infer the type.
	NoType Type = iota
	StringType
	NumberType
	BooleanType
	NullType
	ListType
	MappingType
	// InferredType occurs only in an op, where it removes the znode's type.
	InferredType
)

var typeNames = [...]string{"", "string", "number", "boolean", "null", "list", "mapping", "inferred"}

// String returns the name that the API uses, which is "" for NoType.
func (t Type) String() string {
	if t > InferredType {
		return "unknown"
	}
	return typeNames[t]
}

// ParseType is the inverse of Type.String.
func ParseType(name string) (t Type, ok bool) {
	i := slices.Index(typeNames[:], name)
	return Type(max(i, 0)), i >= 0
}

// To returns the Op.Type with which a Set changes t to next.
func (t Type) To(next Type) Type {
	switch next {
	case t:
		return NoType
	case NoType:
		return InferredType
	}
	return next
}

// Matches reports whether an import takes two recorded types for the same. A znode with children is a mapping in any case.
func (t Type) Matches(other Type, hasChildren bool) bool {
	return t == other || hasChildren && min(t, other) == NoType && max(t, other) == MappingType
}

// Type returns the recorded type, which is NoType for most znodes.
func (n *Znode) Type() Type { return n.valueType }

// typeAfter returns the type of a znode after the op has written its data.
func (op *Op) typeAfter(before Type) Type {
	switch {
	case op.Type == InferredType:
		return NoType
	case op.Type == NoType && op.Kind != Load:
		return before
	}
	return op.Type
}

// hasValueOf reports whether n already has the data and the type of a Load op.
func (n *Znode) hasValueOf(op *Op) bool {
	return n.Data() == op.Data && n.valueType.Matches(op.typeAfter(NoType), n.NumChildren() > 0)
}

// HasTypes reports whether any znode records a type.
func (t *Tree) HasTypes() bool { return t.typed > 0 }
