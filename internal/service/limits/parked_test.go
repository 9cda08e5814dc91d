package limits

import (
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Connections of a few clients hold their requests while they wait for the memory of responses, and other work waits for the memory
// of its body. All of them finish, the responses stay within the limit and its headroom, and the pool ends empty.
func TestParkedRequestsNeverKeepMemoryFromResponses(t *testing.T) {
	const limit = 1000
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			table := newTable(t, Config{MaxBytes: limit})
			var mu sync.Mutex // guards responses
			var responses int64
			sending := func(n int64) {
				mu.Lock()
				defer mu.Unlock()
				if responses += n; responses > limit*5/4 {
					t.Errorf("seed %d: responses hold %d bytes, want at most %d", seed, responses, limit*5/4)
				}
			}
			var work sync.WaitGroup
			for i := range 60 {
				random := rand.New(rand.NewPCG(seed, uint64(i)))
				var c Claim
				table.Open(&c, address(random.IntN(1+int(seed%5))), time.Now())
				work.Go(func() {
					defer c.Close()
					for range 10 {
						request, response := 1+random.Int64N(100), 1+random.Int64N(400)
						if i%3 > 0 {
							c.Force(Bytes, request)
						} else if err := c.Block(t.Context(), Bytes, request); err != nil {
							t.Error(err)
						}
						if err := c.BlockParked(t.Context(), Bytes, response); err != nil {
							t.Error(err)
						}
						sending(response)
						time.Sleep(time.Duration(random.IntN(10)) * time.Millisecond)
						sending(-response)
						c.Release(Bytes, request+response)
					}
				})
			}
			work.Wait()
			if u := table.Usage(Bytes); u.InUse != 0 || u.Waiting != 0 || table.parked.bytes != 0 {
				t.Errorf("seed %d: the pool ends with %+v and %d parked bytes, want it empty", seed, u, table.parked.bytes)
			}
		})
	}
}

// Responses keep arriving for a full pool, so that there is never room beside them.
func TestResponsesDoNotStarveABody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newTable(t, Config{MaxBytes: 1000})
		var readers sync.WaitGroup
		defer readers.Wait()
		for range 30 {
			readers.Go(func() {
				c := open(table, "app")
				defer c.Close()
				c.Force(Bytes, 25)
				for range 100 {
					if err := c.BlockParked(t.Context(), Bytes, 100); err != nil {
						t.Error(err)
					}
					time.Sleep(100 * time.Millisecond)
					c.Release(Bytes, 100)
				}
			})
		}
		time.Sleep(time.Second)
		for _, user := range []string{"app", "other"} {
			writer := open(table, user)
			if err := writer.Wait(t.Context(), Bytes, 300); err != nil {
				t.Errorf("Wait() for a body of %s = %v, want nil", user, err)
			}
			writer.Close()
		}
	})
}

func TestARequestThatIsAloneMayOutgrowThePool(t *testing.T) {
	table := newTable(t, Config{MaxBytes: 1000})
	first, second := open(table, "app"), open(table, "app")
	if !first.TryExtend(600) || !first.TryExtend(700) {
		t.Error("TryExtend() = false for the only request, want true")
	}
	second.Force(Bytes, 1)
	if first.TryExtend(1) || second.TryExtend(600) {
		t.Error("TryExtend() = true beside another request in a full pool, want false")
	}
}

// Other clients keep the pool full with their responses, and hold nothing while they wait. Only the response that a client waits
// for can free its parked requests, so they must not put it behind the others.
func TestParkedRequestsDoNotCostAClientItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, response, others = 1000, 250, 12
		table := newTable(t, Config{MaxBytes: limit})
		var work sync.WaitGroup
		defer work.Wait()
		for i := range others {
			var c Claim
			table.Open(&c, address(i), time.Now())
			work.Go(func() {
				defer c.Close()
				for range 20 {
					if err := c.BlockParked(t.Context(), Bytes, response); err != nil {
						t.Error(err)
					}
					time.Sleep(time.Second)
					c.Release(Bytes, response)
				}
			})
		}
		synctest.Wait()

		var pipelining Claim
		table.Open(&pipelining, address(others), time.Now())
		defer pipelining.Close()
		pipelining.Force(Bytes, 10)
		began := time.Now()
		if err := pipelining.BlockParked(t.Context(), Bytes, response); err != nil {
			t.Error(err)
		}
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("the client with parked requests was served after %v, want it to take turns with the others", took)
		}
	})
}
