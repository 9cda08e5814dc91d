package znode

import "slices"

// outcomes reads the outcomes section, which holds the outcomes that were stored before EighthRules.
func (d *decoder) outcomes(s *State) error {
	if err := d.section(sectionOutcomes); err != nil {
		return err
	}
	return d.outcomeQueue(s, noClient)
}

// sectionClientOutcomes is the tag of clientOutcomesSection.
const sectionClientOutcomes = 20

// clientOutcomesSection stores the outcomes that were stored under EighthRules. It holds the number of clients, and then
// the key and the outcomes of each, sorted by key.
var clientOutcomesSection = optionalSection{
	tag:     sectionClientOutcomes,
	present: func(s *State) bool { return s.Outcomes.count > s.Outcomes.queue(noClient).count },
	encode: func(e *encoder, s *State) {
		queues := slices.DeleteFunc(slices.Collect(s.Outcomes.queues()), func(q *outcomeQueue) bool { return q.client == noClient })
		e.num(uint64(len(queues)))
		for _, q := range queues {
			e.num(uint64(q.client))
			e.outcomeQueue(q)
		}
	},
	decode: (*decoder).clientOutcomes,
}

func (d *decoder) clientOutcomes(s *State) error {
	if s.Rules < EighthRules {
		return corrupt("the outcomes have clients, which rules version %d does not support", s.Rules)
	}
	last := noClient
	for range d.count(MaxOutcomes) {
		client, before := clientKey(d.num()), s.Outcomes.count
		if err := d.outcomeQueue(s, client); err != nil {
			return err
		}
		if client <= last || client%2 == 0 || s.Outcomes.count == before {
			return corrupt("a client of the stored outcomes is invalid, is out of order or has no outcome")
		}
		last = client
	}
	return d.bad
}

// outcomeQueue reads and validates the outcomes of one client.
func (d *decoder) outcomeQueue(s *State, client clientKey) error {
	q, last := &outcomeQueue{client: client}, int64(0)
	for range d.count(uint64(MaxOutcomes - s.Outcomes.count)) {
		b, err := d.str(maxOneOutcomeBytes)
		if err != nil {
			return err
		}
		one, ok := checkOutcome(b, s)
		if !ok || one.due < last {
			return corrupt("a stored outcome is invalid")
		}
		last = one.due
		q.push(one)
		if s.Outcomes.bytes+q.bytes > MaxOutcomeBytes {
			return corrupt("the stored outcomes exceed the size limit")
		}
	}
	s.Outcomes.insert(q)
	return d.bad
}

// maxOneOutcomeBytes is an upper bound on the size of one outcome: a stat and a sequence number for each op, plus the
// data that the ops read.
const maxOneOutcomeBytes = MaxKeyedTxnWork*256 + 2*MaxKeptReadBytes + MaxPathBytes

// checkOutcome decodes and validates an outcome from untrusted bytes.
func checkOutcome(b []byte, s *State) (one outcome, ok bool) {
	c := checkedReader{b: b}
	copy(one.key[:], c.take(len(one.key)))
	copy(one.fingerprint[:], c.take(len(one.fingerprint)))
	one.zxid, one.due, one.owner = Zxid(c.num()), int64(c.num()), Owner(c.num())
	size := c.num()
	if c.bad || size != uint64(len(c.b)) || one.zxid == 0 || one.zxid > s.Zxid || Zxid(one.owner) > one.zxid ||
		one.due < OutcomeTime || one.due > s.Time+OutcomeTime {
		return one, false
	}
	one.body = c.b
	return one, c.outcome(&Result{}, one.zxid, -1)
}
