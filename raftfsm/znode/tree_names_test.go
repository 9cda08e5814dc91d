package znode

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"

	"holt/tests/tier"
)

func formatWithSuffix(suffix byte) *NameFormat {
	return &NameFormat{Append: func(b []byte, name string) []byte { return append(append(b, name...), suffix) }}
}

func encodeNames(t *testing.T, names NameCursor, f *NameFormat) (b []byte) {
	for names.More() {
		before := len(b)
		if b = names.AppendRun(b, f); len(b)-before > MaxNameRunBytes+MaxPathBytes {
			t.Errorf("a run has %d bytes, want at most MaxNameRunBytes+MaxPathBytes", len(b)-before)
		}
	}
	return b
}

// checkNames compares the cursor with a plain walk, three times, so that the last comparison reads the cache.
func checkNames(t *testing.T, tree *Tree, dir Path, f *NameFormat, page func(children int) (first, count int)) {
	t.Helper()
	all := names(tree.Children(dir, ""))
	if scanned := names(tree.ScanChildren(dir, "")); !slices.Equal(scanned, all) {
		t.Errorf("ScanChildren(%s) yields %d names that differ from the %d of Children", dir, len(scanned), len(all))
	}
	first, count := page(len(all))
	var want []byte
	for _, name := range all[first : first+count] {
		want = f.Append(want, name)
	}
	for attempt := range 3 {
		if got := encodeNames(t, tree.Names(dir, first, count), f); !bytes.Equal(got, want) {
			t.Errorf("listing %d of Names(%s, %d, %d) has %d bytes that differ from the %d of a plain walk", attempt, dir, first, count, len(got), len(want))
		}
	}
}

func wholePage(children int) (first, count int) { return 0, children }

// reloaded builds the tree again from its znodes, as reading a snapshot or a backup does.
func reloaded(tree *Tree) *Tree {
	loaded := emptyTree()
	for n := range tree.All() {
		loaded.load(n)
	}
	return loaded
}

// Tree.Names, which caches encoded child names, lists the same names as Children while trees that share branches are
// randomly changed, copied, packed and reloaded.
func TestCachedNamesMatchAPlainWalk(t *testing.T) {
	tier.Slow(t)
	rng := rand.New(rand.NewPCG(59, 1))
	formats := []*NameFormat{formatWithSuffix(','), formatWithSuffix(';')}
	dirs := []string{"", "/a", "/a!", "/a/long"}
	randomChild := func(dir string) *Znode {
		name := fmt.Sprint(rng.IntN(9000))
		if dir == "/a/long" {
			name += strings.Repeat("n", 300)
		}
		return newZnode(path(dir+"/"+name), pick(rng, "", "data"))
	}
	randomPage := func(children int) (first, count int) {
		first = rng.IntN(children + 1)
		return first, rng.IntN(children - first + 1)
	}
	tree := newTree()
	for range 14_000 {
		tree.set(randomChild(pick(rng, dirs...)))
	}
	trees := []*Tree{tree, tree.Copy(), newTree()}
	for step := 0; step < 400 && !t.Failed(); step++ {
		i, dir := rng.IntN(len(trees)), pick(rng, dirs...)
		parent := Root
		if dir != "" {
			parent = path(dir)
		}
		tree := trees[i]
		checkNames(t, tree, parent, pick(rng, formats...), wholePage)
		switch rng.IntN(12) {
		case 0, 1, 2:
			trees[rng.IntN(len(trees))] = tree.Copy()
		case 3:
			trees[i] = reloaded(tree).Copy()
		case 4:
			tree.znodes.pack()
		case 5:
			for _, n := range slices.Collect(tree.Children(parent, fmt.Sprint(rng.IntN(10)))) {
				tree.remove(n)
			}
		case 6:
			for range 1500 {
				tree.set(randomChild(dir))
			}
		default:
			if n := tree.Nth(parent, rng.IntN(2000)); n != nil {
				tree.remove(n)
			}
			tree.set(randomChild(dir))
		}
		checkNames(t, trees[i], parent, pick(rng, formats...), pick(rng, wholePage, randomPage))
	}
}

func treeWithChildren(count int) *Tree {
	tree := newTree()
	for i := range count {
		tree.set(newZnode(path(fmt.Sprintf("/node-%010d", i)), "data"))
	}
	tree.pack()
	return tree
}

// Tree.Names caches encoded child names. After one child is added to 20,000, a listing encodes at most a tenth of the
// names again. A garbage collection empties the cache, so the next listing encodes them all.
func TestOnlyChangedNamesAreEncodedAgainUntilAGarbageCollection(t *testing.T) {
	const children = 20_000
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	tree, encoded := treeWithChildren(children), 0
	format := &NameFormat{Append: func(b []byte, name string) []byte { encoded++; return append(b, name...) }}
	list := func() int {
		encoded = 0
		encodeNames(t, tree.Copy().Names(Root, 0, tree.Len()-1), format)
		return encoded
	}
	list()
	list()
	tree.set(newZnode(path("/node-0000010000a"), ""))
	if got := list(); got > children/10 {
		t.Errorf("after one change, %d names were encoded, want at most %d", got, children/10)
	}
	runtime.GC()
	if got := list(); got != children+1 {
		t.Errorf("after a garbage collection, %d names were encoded, want all %d", got, children+1)
	}
}

func TestCopiesOfATreeListTheirChildrenCorrectlyWhileTheOriginalChanges(t *testing.T) {
	tree, formats := treeWithChildren(3000), []*NameFormat{formatWithSuffix(','), formatWithSuffix(';')}
	var readers sync.WaitGroup
	for i := range 20 {
		published := tree.Copy()
		for _, f := range formats {
			readers.Go(func() { checkNames(t, published, Root, f, wholePage) })
		}
		tree.remove(tree.Nth(Root, i*140))
	}
	readers.Wait()
}

func BenchmarkNames(b *testing.B) {
	const children = 20_000
	for name, tree := range map[string]*Tree{"walk": treeWithChildren(children), "cached": treeWithChildren(children).Copy()} {
		b.Run(name, func(b *testing.B) {
			format, out := formatWithSuffix(','), []byte{}
			for b.Loop() {
				out = out[:0]
				for names := tree.Names(Root, 0, children); names.More(); {
					out = names.AppendRun(out, format)
				}
			}
		})
	}
}
