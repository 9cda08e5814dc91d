package znode

import "fmt"

// rules reads the last section: the rules, and the spent watches that are kept by them.
func (d *decoder) rules(s *State) error {
	if err := d.section(sectionRules); err != nil {
		return err
	}
	rules := d.num()
	switch {
	case d.bad != nil:
		return d.bad
	case rules == 0 && d.version < formatACLs:
		return corrupt("it has the first rules, which are not written")
	case d.aclEvents && rules < uint64(FourthRules):
		return corrupt("it has ACLs in its history by rules %d", rules)
	case rules > uint64(NewestRules):
		return fmt.Errorf("%w: it goes by rules %d, this knows those up to %d", ErrLaterFormat, rules, NewestRules)
	case (rules >= uint64(SixthRules)) != (d.version >= formatLabels):
		return corrupt("it goes by rules %d in format %d", rules, d.version)
	}
	s.Rules = Rules(rules)
	var last *SpentWatch
	for range d.count(MaxWatches + MaxSessions) {
		w := SpentWatch{Watch{Owner: Owner(d.num()), Mode: WatchMode(d.count(uint64(ChildrenWatch)))}, EventType(d.count(uint64(NodeChildrenChanged))), Zxid(d.num())}
		path, err := d.str(MaxPathBytes)
		if err != nil {
			return err
		}
		if w.Path, err = ParsePath(string(path)); err != nil {
			return corrupt("a spent watch: %v", err)
		}
		if (w.Mode == AnyWatch) != (w.Type == 0) || w.Mode == AnyWatch && !w.Path.IsRoot() || d.sessions.Get(w.Owner) == nil ||
			w.Zxid <= Zxid(w.Owner) || w.Zxid > s.History.floor || last != nil && !lessSpent(*last, w) {
			return corrupt("a spent watch of session %s at %s cannot be", w.Owner, w.Path)
		}
		d.sessions.keepSpent(w)
		last = &w
	}
	return d.bad
}
