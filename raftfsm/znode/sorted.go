package znode

import (
	"cmp"

	"github.com/tidwall/btree"
)

// The fields of the state hold their B-trees as the interfaces below. If the type of a field named a B-tree, the compiler
// would instantiate all methods of that B-tree again in every package that uses a State, which takes seconds per package.
// The methods that take a function are not in the interfaces, because a dynamic call would move that function to the heap.

// sortedSet is always a *btree.BTreeG.
type sortedSet[T any] interface {
	Len() int
	Get(T) (T, bool)
	Set(T) (T, bool)
	Delete(T) (T, bool)
}

// sortedMap is always a *btree.Map.
type sortedMap[K cmp.Ordered, V any] interface {
	Len() int
	Get(K) (V, bool)
	Set(K, V) (V, bool)
	Delete(K) (V, bool)
}

func newBTree[T any](less func(a, b T) bool) sortedSet[T] {
	return btree.NewBTreeGOptions(less, btree.Options{NoLocks: true, Degree: degree})
}

func treeOf[T any](s sortedSet[T]) *btree.BTreeG[T] { return s.(*btree.BTreeG[T]) }

func mapOf[K cmp.Ordered, V any](m sortedMap[K, V]) *btree.Map[K, V] { return m.(*btree.Map[K, V]) }
