package ui

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holt/tests/harness"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// awaitSeverity waits until the header has the colour of a severity, or the normal one if nothing is failing.
func awaitSeverity(p *Page, severity string) {
	p.t.Helper()
	want := fmt.Sprintf("severity %q, coloured: %t", severity, severity != "" && severity != "risk")
	p.until("the header has the "+want, func() (bool, string) {
		got, err := evaluate[string](p, `"severity " + JSON.stringify(document.body.dataset.severity) +
			", coloured: " + (getComputedStyle(document.querySelector("header")).boxShadow !== "none")`)
		return err == nil && got == want, "it has the " + got + text(err)
	})
}

// With one of three members dead, the Cluster view warns that one more failure will lose quorum, and suggests repairs
// with removal last. Removing the member requires typing its name, and the view then warns that two voters remain.
func TestTheOverviewGuidesThroughTheLossOfAMember(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	at, dead := c.Members[0], c.Members[2]
	dead.Kill()
	c.Of(c.Members[:2]...).Leader()
	p := chromium.Open(t, at.URL+"/ui/#/cluster", Options{Size: Phone})
	findings, members, timeline := p.Within("region", "Findings"), p.Within("table", "Members"), p.Within("region", "Timeline")
	p.See("Cluster Members Download a backup… c is unreachable. One more failure will lose quorum.")
	findings.See("Warning c does not respond to a", "Only 2 of 3 voters work")
	findings.NotSee("dial", "holt cluster remove")
	findings.Click("DisclosureTriangle", "c does not respond to a")
	findings.See("member_unreachable · since ", "holt cluster remove c")
	findings.Gone("button", "Copy holt cluster remove c")
	p.Until("the state of c is readable", `[...document.querySelectorAll(".state")].some((e) =>
		e.textContent === "unreachable" && e.getClientRects().length === 1 && e.getBoundingClientRect().right <= innerWidth)`)
	timeline.See("became the leader in term")
	checkAppearance(p, "the overview of a degraded cluster")

	members.Click("button", "Repair c")
	p.Until("the removal is offered last", `/Restart it.*HOLT_REPLACE=true.*HOLT_JOIN.*Remove it/s.test(document.querySelector("dialog")?.innerText)`)
	checkAppearance(p, "repairing a member")
	p.Within("dialog", "Repair c").Click("button", "Remove c")
	d := p.Within("dialog", "Remove c")
	d.See("The quorum changes from 2 of 3 voters to 2 of 2 voters. After that, the cluster cannot tolerate any failure.")
	d.Click("button", "Remove the member")
	d.Until("the name is required", `!!document.querySelector("dialog [aria-invalid]")`)
	d.Fill("Name of the member", "c")
	checkAppearance(p, "removing a member")
	d.Click("button", "Remove the member")
	timeline.See("c was removed from the cluster")
	members.NotSee("unreachable")
	findings.See("The cluster has two voters")
}

// The header shows a warning for an exceeded quota, and a critical problem instead while the quorum is lost. During
// that time, the overview suggests holt recover and refuses to remove a member.
func TestTheHeaderShowsTheMostSevereFinding(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	at := c.Members[0]
	p := chromium.Open(t, at.URL+"/ui/", Options{NoRoute: true})
	p.See("The tree is empty")
	awaitSeverity(p, "")

	// The members are healthy, so only the server's checks know of this problem.
	put(t, at, "/app/one", "")
	send(t, at, "", "PUT", "/v1/quotas/app", `{"count":1}`)
	p.See("Warning: /app has 2 znodes", "Show the overview")
	awaitSeverity(p, "risk")
	p.NotSee("Degraded")

	c.Members[1].Kill()
	c.Members[2].Kill()
	p.See("Critical: b and c are unreachable.")
	awaitSeverity(p, "critical")
	first := p.Tab(at.URL+"/ui/", Options{NoRoute: true})
	awaitSeverity(first, "critical")
	first.Find("treeitem", "app")
	p.AxeInBoth("a critical cluster")
	p.Click("link", "Show the overview")
	p.Within("region", "Findings").See("Critical", "holt recover --help")
	p.Within("region", "Timeline").See("The latest entries of b, c may be missing.")
	p.Within("region", "Requests").See("a HTTP", "c HTTP –")
	p.Click("button", "Repair c")
	p.Within("dialog", "Repair c").Click("button", "Remove c")
	p.Within("dialog", "Remove c").See("A member cannot be removed without a leader.")
	p.Press("Escape")

	c.Members[1].Start()
	c.Members[2].Start()
	p.NotSee("Critical") // A warning about the elections may remain.
	p.Until("the header still has a finding", `["risk", "warning"].includes(document.body.dataset.severity)`)
}

// The dialog for removing an unreachable member removes nothing if the member responds again before the user confirms.
func TestAMemberThatComesBackIsNotRemoved(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	c.Members[2].Kill()
	p := chromium.Open(t, c.Of(c.Members[:2]...).Leader().URL+"/ui/#/cluster", Options{})
	p.Click("button", "Repair c")
	p.Within("dialog", "Repair c").Click("button", "Remove c")
	d := p.Within("dialog", "Remove c")
	d.Fill("Name of the member", "c")
	c.Members[2].Start().Ready()
	p.Until("c is shown as ready", `![...document.querySelectorAll(".state")].some((e) => e.textContent !== "ready")`)
	d.Click("button", "Remove the member")
	d.See("c responds again.", "nothing was removed")
	if !c.Known("c").Voter {
		t.Error("c was removed although it responded again, want it to remain a voter")
	}
}

// In the Cluster view, only a superuser can transfer leadership and download a backup, which can be restored. The
// monitor group sees the findings and the timeline, and other users see neither.
func TestOnlyASuperuserHasTheActionsOfTheOverview(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	hash := sha256.Sum256([]byte("root:secret-of-root"))
	c := bin.NewCluster(t, 3, harness.Env{"HOLT_SUPER": "root:" + base64.StdEncoding.EncodeToString(hash[:]), "HOLT_MONITOR_GROUP": "oncall"}).Start()
	at := c.Leader()
	next := c.Followers()[0]
	for user, group := range map[string]string{"ann": "search", "pager": "oncall"} {
		harness.Eventually(t, harness.SettleTime, "the user "+user+" is created", func() bool {
			status, _ := request(t, at, "root", "secret-of-root", "PUT", "/v1/users/"+user, `{"password":"secret-of-`+user+`","groups":["`+group+`"]}`)
			return status < http.StatusMultipleChoices
		})
	}
	send(t, at, "root", "PUT", "/v1/znodes/payroll/key?parents=true", "the planted value")
	send(t, at, "root", "PUT", "/v1/policies/payroll", `{"acl":[{"scheme":"group","id":"pay","perms":"cdrwa"}]}`)
	send(t, at, "root", "PUT", "/v1/quotas/payroll", `{"count":1}`)
	open := func(user string) *Page {
		p := chromium.Open(t, at.URL+"/ui/#/cluster", Options{})
		signInAs(p, user)
		p.See("is the leader in term", "a HTTP")
		return p
	}

	team := open("ann")
	team.See("All members are healthy.", "Sign in as a superuser or as a member of the monitor group")
	team.NotSee("payroll", "became the leader", "Make leader", "Download a backup")

	monitor := open("pager")
	monitor.See("/payroll has 2 znodes", "became the leader")
	monitor.NotSee("Make leader", "Download a backup")

	root := open("root")
	root.Click("button", "Make leader: "+next.Name)
	checkAppearance(root, "transferring leadership")
	root.Within("dialog", "Make "+next.Name).Click("button", "Transfer leadership")
	root.See("Member "+next.Name+" is the leader in term", next.Name+" became the leader in term")
	root.Click("button", "Download a backup")
	root.Within("dialog", "Download a backup").Click("button", "Download")
	backup := root.Downloaded(".snapshot")
	send(t, at, "root", "PUT", "/v1/znodes/payroll/key", "a later value")
	send(t, at, "root", "PUT", "/v1/snapshot?replace=true", string(backup))
	if value := send(t, at, "root", "GET", "/v1/znodes/payroll/key?consistency=linearizable", ""); value != "the planted value" {
		t.Errorf("the restored znode has %q, want its value at the time of the backup", value)
	}
	root.Option("Read-only")
	root.NotSee("Make leader")
}

// The dialog for a transfer names another winner, and says so if it does not know the result.
func TestATransferThatFailsAnnouncesNoLeader(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil).Start()
	next := c.Followers()[0]
	b := startProxy(t, c.Leader())
	p := chromium.Open(t, b.URL+"/ui/#/cluster", Options{})
	p.Click("button", "Make leader: "+next.Name)
	d := p.Within("dialog", "Make "+next.Name)
	for _, result := range []struct {
		status        int
		problem, want string
	}{
		{http.StatusConflict, `{"status":409,"code":"reconfig_unsafe","detail":"z won the election"}`, "z won the election"},
		{http.StatusGatewayTimeout, `{"status":504,"code":"outcome_unknown"}`, "It is not known whether " + next.Name + " has taken over."},
	} {
		b.intercept(func(w http.ResponseWriter, r *http.Request, _ http.Handler) bool {
			if r.URL.Path != "/v1/cluster/leader" {
				return false
			}
			w.Header().Set("Content-Type", "application/problem+json")
			w.Header().Set("Holt-Zxid", "1")
			w.WriteHeader(result.status)
			_, _ = w.Write([]byte(result.problem))
			return true
		})
		d.Click("button", "Transfer leadership")
		d.See(result.want)
		p.NotSee("is now the leader")
	}
}

// chartedRequests reads the rates of one line from the legend of the chart of requests, for each of the last n intervals.
func chartedRequests(p *Page, line string, n int) (rates []float64) {
	p.t.Helper()
	texts := Eval[[]string](p, `(() => {
		const chart = document.querySelector(".chart[aria-label=Requests]"), press = (key) => chart.querySelector(".plot").dispatchEvent(new KeyboardEvent("keydown", { key }))
		press("End")
		const texts = Array.from({ length: `+strconv.Itoa(n)+` }, () => {
			const entry = [...chart.querySelectorAll(".legend li")].find((e) => e.textContent.startsWith(`+quote(line)+`))
			press("ArrowLeft")
			return entry?.lastChild.textContent ?? ""
		})
		chart.querySelector(".plot").dispatchEvent(new FocusEvent("blur")) // The legend returns to the latest values.
		return texts
	})()`)
	for _, text := range texts {
		rate, _ := strconv.ParseFloat(strings.TrimSuffix(text, "/s"), 64) // A gap counts as 0.
		rates = append(rates, rate)
	}
	return rates
}

// A ZooKeeper client sends 27 requests per second to one member. A page that is opened later on another member charts them, even
// after the first member has been killed and restarted.
func TestTheChartsShowTheRequestsOfAZooKeeperClient(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const rate, sent, interval = 27, 27 * 16, 5
	c := zktest.Start(t, bin, 3, nil)
	at, loaded := c.Members[0], c.Members[1]
	conn := zktest.Connect(t, 4*time.Second, zktest.Addr(loaded)) // The short timeout makes it ping often.
	ticker := time.NewTicker(time.Second / rate)
	defer ticker.Stop()
	for range sent {
		<-ticker.C
		if _, _, err := conn.Exists("/"); err != nil {
			t.Fatal(err)
		}
	}
	p := chromium.Open(t, at.URL+"/ui/#/cluster", Options{})
	p.Within("region", "Requests").See("per second", "a HTTP", "b ZooKeeper", "c ZooKeeper")
	var rates []float64
	addsUp := func() (bool, string) {
		rates = chartedRequests(p, "b ZooKeeper", 60)
		var total float64
		for _, r := range rates {
			total += r * interval
		}
		return math.Abs(total-sent) < 0.05*sent, fmt.Sprint(rates)
	}
	p.until("the charted requests add up to those that were sent", addsUp)
	t.Logf("sent %d requests at %d/s; charted, the latest first: %v", sent, rate, rates[:8])

	loaded.Kill()
	p.Within("region", "Requests").See("b ZooKeeper –")
	loaded.Start()
	p.Go(loaded.Ready().URL + "/ui/#/cluster")
	p.Until("the line of b has a gap", `document.querySelectorAll(".chart[aria-label=Requests] polyline.colour-1.dashed").length >= 2`)
	p.until("the restart has neither added nor lost requests", addsUp)
	p.AxeInBoth("the charts")
}

// With two voters, the UI shows a warning but not "Degraded", opens on the tree, and adds no button to the header.
func TestARiskySettingNeitherDegradesTheClusterNorHidesTheTree(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 2, nil).Start()
	p := chromium.Open(t, c.Leader().URL+"/ui/", Options{NoRoute: true})
	p.See("Warning: The cluster has two voters", "Live")
	p.NotSee("Degraded")
	p.Find("tree", "Znodes")
	if got := p.Within("banner", "").Names("button"); !slices.Equal(got, []string{"Sign in", "Options"}) {
		t.Errorf("the header has the buttons %q, want Sign in and Options", got)
	}
}
