package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/internal/base/background"
)

const (
	// maxTopRows bounds --limit. Each member is asked for this many clients, so that a client that is spread over the
	// members is added up completely.
	maxTopRows = 1000
	// minTopEvery is the shortest interval between reports.
	minTopEvery = 100 * time.Millisecond
	// busyPoolPercent is the usage from which a pool is mentioned below the table.
	busyPoolPercent = 75
)

type Top struct {
	cli.ClientFlags
	Sort  string        `enum:"load,requests,bytes,connections,streams,sessions,watches,rejections" default:"load" help:"Order of the clients: load (default), requests, bytes, connections, streams, sessions, watches or rejections."`
	Limit int           `short:"n" default:"20" placeholder:"N" help:"Number of clients to show (default 20)."`
	Every time.Duration `placeholder:"TIME" help:"Repeat the report at this interval until interrupted."`
}

// Help returns the detailed description for --help.
func (*Top) Help() string {
	return "A client is a verified user, or else an address. LOAD is the largest share of any member's budget that the client holds, " +
		"and POOL names that budget. Rates are averages over about ten seconds.\n\n" +
		"Each member knows only its own clients. holt asks every member in --endpoints, or all members with --discover, and adds up their reports."
}

// topReport is the sum of the members' reports.
type topReport struct {
	Members []topMember   `json:"members"`
	Missing []string      `json:"missing"` // members that were not asked or did not respond
	Clients []wire.Client `json:"clients"`
}

type topMember struct {
	Member string      `json:"member"`
	Pools  []wire.Pool `json:"pools"`
}

// Run prints the heaviest clients.
func (cmd *Top) Run(ctx context.Context, con *cli.Console) error {
	if cmd.Limit < 1 || cmd.Limit > maxTopRows {
		return cli.Usagef("--limit must be between 1 and %d", maxTopRows)
	}
	if cmd.Every != 0 && cmd.Every < minTopEvery {
		return cli.Usagef("--every must be at least %v", minTopEvery)
	}
	names, clients, err := cmd.ConnectEach(ctx)
	for err == nil {
		if err = cmd.printOnce(ctx, con, names, clients); err != nil || cmd.Every == 0 {
			break
		}
		if !background.Sleep(ctx, cmd.Every) {
			return nil
		}
		if !cmd.JSON {
			fmt.Fprintln(con.Out)
		}
	}
	if cmd.Every != 0 && ctx.Err() != nil {
		return nil
	}
	return err
}

// printOnce asks all members concurrently and prints the sum. It fails only if no member responds.
func (cmd *Top) printOnce(ctx context.Context, con *cli.Console, names []string, clients []*client.Client) error {
	reports, errs := make([]*wire.Clients, len(clients)), make([]error, len(clients))
	var wg sync.WaitGroup
	for i, c := range clients {
		wg.Go(func() { reports[i], errs[i] = c.Clients(ctx, client.ClientsOptions{Sort: cmd.Sort, Limit: maxTopRows}) })
	}
	wg.Wait()
	if !slices.Contains(errs, nil) {
		return errs[0]
	}
	r := mergeClients(names, reports, cmd.Sort)
	r.Clients = r.Clients[:min(len(r.Clients), cmd.Limit)]
	if cmd.JSON {
		return errors.Join(cli.WriteJSON(con.Out, r), con.Flush())
	}
	return errors.Join(r.write(con.Out), con.Flush())
}

// mergeClients adds up the reports, which may be nil or repeat a member, and sorts the clients with the heaviest first.
func mergeClients(names []string, reports []*wire.Clients, sort string) *topReport {
	r := &topReport{Missing: append([]string{}, names...), Clients: []wire.Client{}}
	type clientKey struct{ user, client string } // A user's name may look like an address.
	index := make(map[clientKey]int)
	for _, report := range reports {
		if report == nil || slices.ContainsFunc(r.Members, func(m topMember) bool { return m.Member == report.Member }) {
			continue
		}
		r.Members = append(r.Members, topMember{report.Member, report.Pools})
		r.Missing = slices.DeleteFunc(r.Missing, func(name string) bool { return name == report.Member })
		for _, c := range report.Clients {
			if i, ok := index[clientKey{c.User, c.Client}]; ok {
				addClient(&r.Clients[i], &c)
			} else {
				index[clientKey{c.User, c.Client}] = len(r.Clients)
				r.Clients = append(r.Clients, c)
			}
		}
	}
	slices.SortFunc(r.Clients, func(a, b wire.Client) int {
		return cmp.Or(cmp.Compare(sortValue(&b, sort), sortValue(&a, sort)), cmp.Compare(b.RequestRate, a.RequestRate), strings.Compare(a.Client, b.Client))
	})
	return r
}

// addClient adds another member's report about the same client to sum.
func addClient(sum, c *wire.Client) {
	if c.Load > sum.Load {
		sum.Load, sum.Pool = c.Load, c.Pool
	}
	sum.Address = cmp.Or(sum.Address, c.Address)
	sum.Requests, sum.Bytes, sum.Rejections = sum.Requests+c.Requests, sum.Bytes+c.Bytes, sum.Rejections+c.Rejections
	sum.RequestRate, sum.ByteRate, sum.RejectionRate = sum.RequestRate+c.RequestRate, sum.ByteRate+c.ByteRate, sum.RejectionRate+c.RejectionRate
	sum.RequestsInFlight, sum.BytesInFlight = sum.RequestsInFlight+c.RequestsInFlight, sum.BytesInFlight+c.BytesInFlight
	sum.Connections, sum.Streams, sum.Pipelines = sum.Connections+c.Connections, sum.Streams+c.Streams, sum.Pipelines+c.Pipelines
	sum.Sessions, sum.Watches = max(sum.Sessions, c.Sessions), max(sum.Watches, c.Watches) // Every member counts the whole cluster.
}

func sortValue(c *wire.Client, sort string) float64 {
	switch sort {
	case "requests":
		return c.RequestRate
	case "bytes":
		return c.ByteRate
	case "connections":
		return float64(c.Connections)
	case "streams":
		return float64(c.Streams)
	case "sessions":
		return float64(c.Sessions)
	case "watches":
		return float64(c.Watches)
	case "rejections":
		return c.RejectionRate
	}
	return c.Load
}

// write prints the table of clients, followed by the busy pools and the missing members.
func (r *topReport) write(w io.Writer) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "CLIENT\tADDRESS\tLOAD\tPOOL\tREQUESTS/S\tDATA/S\tREJECTED/S\tIN FLIGHT\tCONNECTIONS\tSTREAMS\tSESSIONS\tWATCHES")
	for _, c := range r.Clients {
		fmt.Fprintf(t, "%s\t%s\t%.0f%%\t%s\t%.1f\t%s\t%.1f\t%d\t%d\t%d\t%d\t%d\n", tableCell(c.Client), tableCell(c.Address), c.Load*100, tableCell(c.Pool),
			c.RequestRate, cli.FormatSize(uint64(c.ByteRate)), c.RejectionRate, c.RequestsInFlight, c.Connections, c.Streams, c.Sessions, c.Watches)
	}
	for _, m := range r.Members {
		for _, p := range m.Pools {
			// A pool with a single unit is full during any ordinary use.
			if p.Limit > 1 && p.InUse*100 >= p.Limit*busyPoolPercent || p.Waiting > 0 {
				fmt.Fprintf(t, "busy pool on member %s: %s, %d of %d in use, %d waiting\n", tableCell(m.Member), tableCell(p.Name), p.InUse, p.Limit, p.Waiting)
			}
		}
	}
	if len(r.Missing) > 0 {
		fmt.Fprintf(t, "no report from %s: the members are down, or are not in --endpoints (--discover asks all)\n", strings.Join(r.Missing, ", "))
	}
	return t.Flush()
}

// tableCell returns text as one word that is safe for a terminal, or "-" if it is empty.
func tableCell(text string) string {
	if quoted := strconv.Quote(text); quoted[1:len(quoted)-1] != text || strings.Contains(text, " ") {
		return quoted
	}
	return cmp.Or(text, "-")
}
