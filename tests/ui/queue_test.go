package ui

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"holt/tests/tier"
)

// The UI counts a queue's ready, running and delayed items as they change, and shows each item's state with its worker
// or its last error. A long queue shows 50 items until the user clicks "Show more".
func TestAQueueShowsItsItemsAndDepth(t *testing.T) {
	byMouseAndKeyboard(t, func(t *testing.T, o Options) {
		s := securedSite(t)
		s.put("/app/greeting", "hello")
		for _, job := range []string{"sweep", "mail", "report"} {
			s.send("POST", "/v1/queues/app/jobs", job)
		}
		// claim returns the path of an item with the token of its claim.
		claim := func(worker string) string {
			var c struct {
				Path  string
				Token int64 `json:"fencing_token"`
			}
			if err := json.Unmarshal([]byte(s.send("POST", "/v1/claims/app/jobs?ttl=10m", worker)), &c); err != nil {
				t.Fatal(err)
			}
			return fmt.Sprint(c.Path, "?fencing_token=", c.Token)
		}
		p := s.open("/app", o)
		awaitTable(p, "greeting hello", "jobs Queue: 3 ready, 0 running, 0 delayed.")
		p.Click("button", "Children of /app/jobs")
		s.send("DELETE", "/v1/claims"+claim("web-1"), "")
		running := claim("<b>web-2")
		s.send("DELETE", "/v1/claims"+claim("web-3")+"&delay=1h", "exit status 3")
		p.See("Queue: 1 ready, 1 running, 1 delayed.", "sweep Running attempt 2 by <b>web-2", "mail Delayed for",
			"after attempt 1: exit status 3", "report Ready")
		p.Find("button", "Children of /app/jobs/item-0000000001")
		p.NotSee("taken")
		checkAppearance(p, "a queue in an outline")

		p.Click("link", "jobs")
		s.send("DELETE", "/v1/queues"+running, "")
		for i := range 50 {
			s.send("POST", "/v1/queues/app/jobs", fmt.Sprint("job ", i))
		}
		p.See("jobs persistent", "Queue: 51 ready, 0 running, 1 delayed.", "Showing the first 50 of 52")
		checkAppearance(p, "a queue")
		if !o.Keyboard {
			p.Click("button", "Show more")
			p.Until("the last item has a state", `/job 49\s*Ready/.test(document.querySelector(".children").textContent)`)
		}
	})
}

// A claim shows its time left, and a dead letter its reason. Retry refuses a queue that does not exist.
func TestADeadLetterShowsItsReasonAndCanBeRetried(t *testing.T) {
	t.Parallel()
	s := securedSite(t)
	s.send("POST", "/v1/queues/app/jobs", "sweep")
	var claim struct {
		Token int64 `json:"fencing_token"`
	}
	if err := json.Unmarshal([]byte(s.send("POST", "/v1/claims/app/jobs?ttl=10m", "web-1")), &claim); err != nil {
		t.Fatal(err)
	}
	p := s.open("/app/jobs", Options{})
	p.See("Running attempt 1 by web-1, ", " left")
	s.send("DELETE", fmt.Sprint("/v1/queues/app/jobs/item-0000000000?to=/app/failed&fencing_token=", claim.Token), "<b>no broom")

	p = s.open("/app/failed", Options{})
	p.See("Dead letter: <b>no broom. It was /app/jobs/item-0000000000; web-1 gave up at attempt 1.")
	checkAppearance(p, "a dead letter")
	p.Click("button", "Retry /app/failed/item-0000000000")
	p.Value("Queue", "/app/jobs")
	p.Fill("Queue", "/app/jbos")
	p.Press("Enter")
	p.See("The queue /app/jbos does not exist.")
	p.Fill("Queue", "/app/jobs")
	p.Press("Enter")
	p.See("Moved /app/failed/item-0000000000 to /app/jobs.")
	if got := s.send("GET", "/v1/znodes/app/jobs/item-0000000001", ""); got != "sweep" {
		t.Errorf("the item has returned with the data %q, want sweep", got)
	}
}

// While an application takes locks and processes jobs, the last row of the outline (the table of descendants) keeps its
// position. The column of values is at least as wide as that of names.
func TestOutlineRowsDoNotMoveWhileLocksAndQueuesChange(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := securedSite(t)
	s.put("/app/zone", "a value that is long enough to need most of its column")
	s.put("/app/leader/"+strings.Repeat("0123456789abcdef", 4), "web-1")
	s.put("/app/tasks/lock", "") // A container would disappear whenever it is found empty.
	s.put("/app/tasks/jobs", "")
	s.startApplication()
	p := s.open("/app", Options{})
	p.See("jobs Queue:", "Live")
	p.Find("link", "lock")
	Eval[bool](p, `window.positions = new Set(), setInterval(() => positions.add(document.querySelector(".children tbody").lastChild.offsetTop), 20), true`)
	for range 4 {
		s.awaitJob()
	}
	if positions := Eval[[]int](p, "[...positions]"); len(positions) != 1 {
		t.Errorf("while jobs ran, the top of the last row was at %v px, want a single position", positions)
	}
	if widths := Eval[[]int](p, `[...document.querySelector(".children tbody tr").children].map((e) => e.offsetWidth)`); widths[0] > widths[1] {
		t.Errorf("the names have %d px, and the values only %d px, want at least as much", widths[0], widths[1])
	}
	checkAppearance(p, "an outline beside an application")
}

// Compare, Import and Undo each meet another job with the same number, and add theirs at the end.
func TestJobsWithTheSameNumberAreAllKept(t *testing.T) {
	tier.Long(t)
	byMouseAndKeyboard(t, func(t *testing.T, o Options) {
		s := site{Member: serve(t, nil), t: t}
		s.send("POST", "/v1/queues/from", "copied")
		s.send("POST", "/v1/queues/jobs", "deleted")
		p := s.open("/jobs", o)
		deleteShownSubtree(p, "jobs")
		s.send("POST", "/v1/queues/jobs", "newer")
		p.Click("button", "Undo")
		p.See("New jobs have the numbers of the deleted ones")
		checkAppearance(p, "an undo that meets a new job")
		p.Click("button", "Add the jobs at the end")
		p.See("with 1 job under new numbers")

		p.Go(s.URL + "/ui/#/compare?a=/from&b=/jobs")
		p.Click("button", "Copy to B: item-0000000000")
		p.Within("dialog", "Copy a job").See("is another job with the same number", "copied")
		checkAppearance(p, "a copy that meets another job")
		p.Click("button", "Add at the end")
		p.See("The job was added to /jobs.")

		p.Go(s.URL + "/ui/#/tree/jobs")
		p.AwaitZnode()
		toTree(p)
		p.Click("button", "Import")
		chooseFile(p, "dialog", "jobs.ndjson", `{"path":"/jobs/item-0000000000","data":"imported"}`)
		d := p.Within("dialog", "Import")
		d.Choose("Jobs", "Add them at the end of their queues")
		d.See("1 new", "at the end of the queue")
		checkAppearance(p, "an import that meets another job")
		d.Click("button", "Import")
		p.See("1 created")
		for i, want := range []string{"newer", "deleted", "copied", "imported"} {
			s.wantData(fmt.Sprintf("/jobs/item-%010d", i), want)
		}
	})
}
