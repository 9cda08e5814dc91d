package znode

// outcomes reads the outcomes section and validates every outcome.
func (d *decoder) outcomes(s *State) error {
	if err := d.section(sectionOutcomes); err != nil {
		return err
	}
	o, x := &s.Outcomes, outcomeIndex{byKey: make(map[[16]byte]outcomePos)}
	last := int64(0)
	for range d.count(MaxOutcomes) {
		b, err := d.str(maxOneOutcomeBytes)
		if err != nil {
			return err
		}
		one, ok := checkOutcome(b, s)
		if !ok || one.due < last {
			return corrupt("a stored outcome is invalid")
		}
		last = one.due
		if o.add(one, &x); o.bytes > MaxOutcomeBytes {
			return corrupt("the stored outcomes exceed the size limit")
		}
	}
	return d.bad
}

// maxOneOutcomeBytes is an upper bound on the size of one outcome: a stat and a sequence number for each op, plus the
// data that the ops read.
const maxOneOutcomeBytes = MaxTxnOps*256 + 2*MaxKeptReadBytes + MaxPathBytes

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
