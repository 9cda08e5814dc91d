package httpapi_test

import "testing"

func TestAnItemMovesWithoutItsRecordBeforeTheRaise(t *testing.T) {
	s := start(t)
	raise := s.ResetBeforeDeclaredTypes()
	s.addJobs(2)
	s.do(giveUp(s.claim("")) + "\n\nno broom").is(200)
	raise()
	s.do(giveUp(s.claim("")) + "\n\nno mop").is(200)
	if items := s.deadLetters(""); len(items) != 2 || items[0].DeadLetter != nil || items[1].DeadLetter == nil {
		t.Errorf("the queue has %+v, want an item without a record, and one with a record", items)
	}
}
