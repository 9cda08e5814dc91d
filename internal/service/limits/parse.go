package limits

import "context"

// A parse takes many times the memory of its text, so the size of Compute alone would let that memory grow with the number
// of CPUs. A parse whose turn has come therefore gets its unit only together with its memory. Until then it steps aside,
// and holds neither. If Compute has one unit, no parse ever steps aside.
const (
	// MaxParseBytes bounds the estimated memory of the large parses that run at once. A larger one runs alone.
	MaxParseBytes = 128 << 20
	// A parse of up to smallParseBytes is small. Those share maxSmallParseBytes, so they never wait for a large one's memory.
	smallParseBytes    = 16 << 20
	maxSmallParseBytes = 64 << 20
	// minParseBytes is the least that a parse counts as, because even a short text can expand to long paths.
	minParseBytes = 2 << 20
)

// parseBudget is the memory for either the small or the large parses. It is guarded by Table.mu.
type parseBudget struct {
	limit, used int64
	aside       fairQueue // the tickets for Compute that wait for this memory
}

func (b *parseBudget) fits(bytes int64) bool { return b.used == 0 || b.used+bytes <= b.limit }

func (t *Table) budgetFor(parseBytes int64) *parseBudget {
	if parseBytes <= smallParseBytes {
		return &t.smallParses
	}
	return &t.largeParses
}

// BeginParse waits for a unit of Compute for work that needs the given memory while it runs. The caller must not block
// before it calls EndParse. A Claim can have only one parse at a time.
func (c *Claim) BeginParse(bytes int64) {
	if ticket, _ := c.enqueue(demand{pool: Compute, units: 1, parseBytes: max(bytes, minParseBytes)}, false); ticket != nil {
		<-ticket.granted
	}
}

// WaitToParse is like BeginParse, but gives up as Wait does. A small parse is not rejected for lack of memory, because it
// waits only for other small ones.
func (c *Claim) WaitToParse(ctx context.Context, bytes int64) error {
	return c.wait(ctx, demand{pool: Compute, units: 1, parseBytes: max(bytes, minParseBytes)})
}

// EndParse returns the unit and the memory of a parse.
func (c *Claim) EndParse() {
	t := c.table
	t.mu.Lock()
	defer t.mu.Unlock()
	t.budgetFor(c.parseBytes).used -= c.parseBytes
	c.parseBytes = 0
	c.release(Compute, 1)
	t.dispatch(Compute) // A closed Claim has no unit to release.
}

// takeParseBytes adds the memory of a parse, which may be 0, to the Claim. table.mu must be held.
func (c *Claim) takeParseBytes(bytes int64) {
	c.table.budgetFor(bytes).used += bytes
	c.parseBytes += bytes
}

// mustStepAside reports whether d is a parse that has to wait for memory. t.mu must be held.
func (t *Table) mustStepAside(d demand) bool {
	b := t.budgetFor(d.parseBytes)
	return d.parseBytes > 0 && (b.aside.tickets > 0 || !b.fits(d.parseBytes))
}

// resumeParses grants the tickets that have stepped aside and now fit. Their clients take turns. t.mu must be held.
func (t *Table) resumeParses(b *parseBudget) {
	for b.aside.tickets > 0 {
		next := b.aside.turns.Front().Value.(*clientQueue)
		ticket := next.oldest()
		if !b.fits(ticket.parseBytes) || !t.fits(Compute, next.client, ticket.units) {
			return
		}
		b.aside.turns.MoveToBack(next.turn)
		b.aside.remove(ticket)
		ticket.grant()
	}
}

// waitsForSmallParses reports whether the ticket has had its turn, and lacks only the memory of a small parse.
func (k *Ticket) waitsForSmallParses() bool {
	t := k.claim.table
	t.mu.Lock()
	defer t.mu.Unlock()
	return k.queue != nil && k.queue.parent == &t.smallParses.aside
}
