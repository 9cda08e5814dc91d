package znode

import (
	"slices"
	"strings"
	"testing"
)

// triggerEvents maps the letters in the table below to events.
var triggerEvents = map[byte]string{
	'c': "NodeCreated /g/p/x", 's': "NodeDataChanged /g/p/x", 'd': "NodeDeleted /g/p/x", 'e': "NodeDeleted /g/p/x killed",
	'p': "NodeChildrenChanged /g/p",
}

// triggers is ZooKeeper's table of watch triggers, for each path that a watch can have. A letter is the delivered
// event, "-" means no event, and "!" means that the watch cannot be added because its znode is missing.
const triggers = `
change     watch at    data  exists  children  persistent  persistent_recursive

create     /g/p/x      !     c       !         c           c
create     /g/p        -     -       p         p           c
create     /g          -     -       -         -           c
create     /           -     -       -         -           c
create     /g/p/x/c    !     -       !         -           -
create     /g/p/xx     -     -       -         -           -
create     /g/p/w      -     -       -         -           -
create     /g/q        !     -       !         -           -

put-new    /g/p/x      !     c       !         c           c
put-new    /g/p        -     -       p         p           c

set        /g/p/x      s     s       -         s           s
set        /g/p        -     -       -         -           s
set        /g          -     -       -         -           s
set        /           -     -       -         -           s
set        /g/p/x/c    !     -       !         -           -
set        /g/p/xx     -     -       -         -           -

same       /g/p/x      s     s       -         s           s
put-old    /g/p/x      s     s       -         s           s
put-old    /g/p        -     -       -         -           s

delete     /g/p/x      d     d       d         d           d
delete     /g/p        -     -       p         p           d
delete     /g          -     -       -         -           d
delete     /           -     -       -         -           d
delete     /g/p/x/c    !     -       !         -           -
delete     /g/p/xx     -     -       -         -           -

end        /g/p/x      e     e       e         e           e
end        /g/p        -     -       p         p           e
end        /g          -     -       -         -           e
end        /           -     -       -         -           e

check      /g/p/x      -     -       -         -           -
check      /g/p        -     -       -         -           -
refused    /g/p/x      -     -       -         -           -
refused    /g/p        -     -       -         -           -
refused    /           -     -       -         -           -
open       /           -     -       -         -           -
`

// change applies the change that a row names.
func (r *rig) change(what string) {
	r.Helper()
	switch what {
	case "create":
		r.do(create("/g/p/x"))
	case "put-new":
		r.do(put("/g/p/x", "x"))
	case "set":
		r.do(set("/g/p/x", "x"))
	case "same":
		r.do(set("/g/p/x", "old"))
	case "put-old":
		r.do(put("/g/p/x", "x"))
	case "delete":
		r.do(remove("/g/p/x"))
	case "end":
		r.do(KillSessionOp(r.owner("owner")))
	case "check":
		r.do(check("/g/p/x"), absent("/no"))
	case "refused":
		r.wantRejected(NodeExists, "/", set("/g/p/x", "x"), remove("/g/p/x"), create("/g/p/x"), create("/g/p/x/c"), create("/"))
	case "open":
		r.open("another")
	default:
		r.Fatalf("unknown change %s in the table", what)
	}
}

// For each change, watched path and watch mode in the triggers table, a session gets exactly the listed event or none,
// or cannot add the watch. A watch is removed only if it is one-shot and has fired.
func TestWatchesFireAsInTheTriggerTable(t *testing.T) {
	var modes []WatchMode
	rows := 0
	for line := range strings.Lines(triggers) {
		f := strings.Fields(line)
		switch {
		case len(f) == 0:
		case f[0] == "change":
			for _, name := range f[3:] {
				m, ok := ParseWatchMode(name)
				if !ok {
					t.Fatalf("unknown mode %s in the table", name)
				}
				modes = append(modes, m)
			}
		default:
			rows++
			for i, want := range f[2:] {
				t.Run(f[0]+f[1]+" "+modes[i].String(), func(t *testing.T) { trigger(t, f[0], f[1], modes[i], want) })
			}
		}
	}
	if rows < 30 || len(modes) != 5 {
		t.Errorf("the table has %d rows of %d modes, want at least 30 rows of 5", rows, len(modes))
	}
}

func trigger(t *testing.T, what, at string, mode WatchMode, want string) {
	r := newRig(t)
	r.open("ann", "owner")
	r.do(create("/g"), create("/g/p"), create("/g/p/xx"), create("/g/p/w"))
	switch what {
	case "end":
		r.doInSession("owner", createEphemeral("/g/p/x"))
	case "create", "put-new":
	default:
		r.do(createWith("/g/p/x", "old"))
	}
	if want == "!" {
		r.wantTxnRejected(NoNode, 0, sessionTxn("ann", watch(at, mode)))
		return
	}
	r.doInSession("ann", watch(at, mode))
	z := r.Zxid()
	r.change(what)
	ann := r.owner("ann")
	if want == "-" {
		if r.Zxid() > z {
			r.wantNotified(ann)
		}
		r.wantWatches("ann", mode.String()+" "+at)
		return
	}
	r.wantNotified(ann, triggerEvents[want[0]])
	if mode == DataWatch || mode == ExistsWatch || mode == ChildrenWatch {
		r.wantWatches("ann")
	} else {
		r.wantWatches("ann", mode.String()+" "+at)
	}
	r.wantCounts()
}

func (r *rig) wantWatches(name string, want ...string) {
	r.Helper()
	if got := watchesOf(r.State().Sessions, r.owner(name)); !slices.Equal(got, want) {
		r.Errorf("session %s watches %q, want %q", name, got, want)
	}
	at := 0
	for n := range r.tree.All() {
		at += len(slices.Collect(r.sessions.WatchesAt(n.Path())))
	}
	if r.sessions.byPath.Len() != r.sessions.NumWatches() || at > r.sessions.NumWatches() {
		r.Errorf("%d watches are indexed by path and %d by session, and %d are on existing znodes; want equal indexes that include those",
			r.sessions.byPath.Len(), r.sessions.NumWatches(), at)
	}
}
