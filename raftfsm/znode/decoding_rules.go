package znode

import "fmt"

// rules reads the rules section, which also holds the retained spent watches.
func (d *decoder) rules(s *State) error {
	if err := d.section(sectionRules); err != nil {
		return err
	}
	rules := d.num()
	switch {
	case d.bad != nil:
		return d.bad
	case rules == 0 && d.version < formatACLs:
		return corrupt("the rules section must not name the first rules in this format")
	case d.aclEvents && rules < uint64(FourthRules):
		return corrupt("the history contains ACLs, which rules version %d does not support", rules)
	case rules > uint64(NewestRules):
		return fmt.Errorf("%w: rules version %d is newer than the supported version %d", ErrLaterFormat, rules, NewestRules)
	case (rules >= uint64(SixthRules)) != (d.version >= formatLabels), (rules >= uint64(SeventhRules)) != (d.version >= formatOptional),
		(rules >= uint64(EighthRules)) != (d.version >= formatDigest):
		return corrupt("rules version %d does not match format version %d", rules, d.version)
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
			return corrupt("invalid spent watch: %v", err)
		}
		if (w.Mode == AnyWatch) != (w.Type == 0) || w.Mode == AnyWatch && !w.Path.IsRoot() || d.sessions.Get(w.Owner) == nil ||
			w.Zxid <= Zxid(w.Owner) || w.Zxid > s.History.floor || last != nil && !lessSpent(*last, w) {
			return corrupt("the spent watch of session %s on %s is invalid", w.Owner, w.Path)
		}
		d.sessions.keepSpent(w)
		last = &w
	}
	return d.bad
}
