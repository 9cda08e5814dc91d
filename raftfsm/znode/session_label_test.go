package znode

import (
	"bytes"
	"strings"
	"testing"
)

func openWith(l Label) Op {
	op := OpenSessionOp(key("ann"), 10_000)
	op.Session.Label = l
	return op
}

// A label stays with its session when that is used, and through bytes; members that differ in it differ in their digests.
func TestALabelIsPartOfTheState(t *testing.T) {
	digests := map[Digest]bool{}
	labels := []Label{{}, {Name: "::1"}, {From: "::1"}, {"büro 7", "10.0.0.7"}}
	for _, l := range labels {
		r := newRigByNewRules(t)
		r.do(openWith(l))
		r.by("ann", fleeting("/a"))
		s := decode(t, r.encoded())
		if got := s.Sessions.ByKey(key("ann")).Label; got != l || s.Format() != stateVersion || s.Digest() != r.Digest() {
			t.Errorf("%+v is read as %+v, in format %d", l, got, s.Format())
		}
		if plain := decode(t, encode(t, s.Plain())); plain.Format() != 3 {
			t.Errorf("to be restored it is in format %d, which not every member may read", plain.Format())
		}
		digests[s.Digest()] = true
		if l.Name != "" && l.From != "" {
			damage(t, r.encoded())
		}
	}
	if len(digests) != len(labels) {
		t.Errorf("%d digests of %d states", len(digests), len(labels))
	}
}

func TestOlderRulesKnowNoLabel(t *testing.T) {
	with, without := newRig(t), newRig(t)
	with.SetRules(FifthRules)
	without.SetRules(FifthRules)
	with.do(openWith(Label{"ann", "10.0.0.7"}))
	without.do(openWith(Label{}))
	if with.Digest() != without.Digest() || !bytes.Equal(with.encoded(), without.encoded()) || with.State().Format() != 6 {
		t.Error("the label left a trace")
	}
}

func TestLabelsThatCannotBe(t *testing.T) {
	closing := CloseSessionOp(key("ann"))
	closing.Session.Label.Name = "ann"
	for _, op := range []Op{closing, openWith(Label{Name: strings.Repeat("x", MaxSessionNameBytes+1)}), openWith(Label{Name: "a\nb"}),
		openWith(Label{Name: "\xff"}), openWith(Label{From: "host"}), openWith(Label{From: "fe80::1%eth0"})} {
		if op.Validate() == nil {
			t.Errorf("%s with %+v is valid", op.Kind, op.Session.Label)
		}
	}
}
