package recipes

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
)

func TestBarrierStateAgreesWithARecountAfterRandomChanges(t *testing.T) {
	s := &barrierState{participants: map[string]participant{}}
	random := rand.New(rand.NewPCG(1, 2))
	for zxid := range uint64(2000) {
		if path := fmt.Sprint(random.IntN(10)); random.IntN(2) == 0 {
			s.remove(path)
		} else {
			s.add(path, participant{zxid, random.IntN(3)})
		}
		fresh := &barrierState{participants: maps.Clone(s.participants)}
		opened := zxid / 50 * 50
		if got, want := s.count(2, opened, opened+40), fresh.count(2, opened, opened+40); got != want {
			t.Fatalf("at zxid %d, count() = %d, want %d", zxid, got, want)
		}
		if got, want := s.oldestSize(), fresh.oldestSize(); got != want {
			t.Fatalf("at zxid %d, oldestSize() = %d, want %d", zxid, got, want)
		}
	}
}
