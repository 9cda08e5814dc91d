package recipes_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"sync"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
	"holt/httpapi/client/recipes"
)

// dial gives each example its own cluster and a session. A real program passes the addresses of its members instead.
func dial(ctx context.Context) (holt *client.Client, session *client.Session, done func()) {
	cluster := clienttest.New()
	holt, err := client.New(client.Config{Endpoints: []string{cluster.URL}})
	if err != nil {
		log.Fatal(err)
	}
	if session, err = holt.OpenSession(ctx, 10*time.Second); err != nil {
		log.Fatal(err)
	}
	return holt, session, func() {
		session.Close(ctx)
		cluster.Close()
	}
}

// Each job is processed at least once. A job that is not done within a minute is given to another worker.
func ExampleQueue() {
	ctx := context.Background()
	_, session, done := dial(ctx)
	defer done()

	jobs := recipes.NewQueue(session, "/jobs")
	for _, job := range []string{"sweep", "water"} {
		if _, err := jobs.Put(ctx, []byte(job)); err != nil {
			log.Fatal(err)
		}
	}
	for range 2 {
		job, err := jobs.Take(ctx, time.Minute)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s\n", job.Data)
		result := client.CreateOp("/results/"+job.UID, []byte("done"), client.Making{Parents: true})
		if err := job.DoneWith(ctx, result); err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// sweep
	// water
}

func ExampleCounter() {
	ctx := context.Background()
	holt, _, done := dial(ctx)
	defer done()

	visitors := recipes.NewCounter(holt, "/visitors")
	for range 3 {
		if _, err := visitors.Add(ctx, 1); err != nil {
			log.Fatal(err)
		}
	}
	fmt.Println(visitors.Value(ctx))
	// Output: 3 <nil>
}

// A service is listed for as long as its session is alive. An outage of holt does not remove it from a client's list.
func ExampleMembers() {
	ctx := context.Background()
	holt, session, done := dial(ctx)
	defer done()

	if err := recipes.Join(ctx, session, "/services/print", recipes.Member{Name: "a", Data: []byte("10.0.0.1:80")}); err != nil {
		log.Fatal(err)
	}
	printers, err := recipes.FollowMembers(ctx, holt, "/services/print")
	if err != nil {
		log.Fatal(err)
	}
	defer printers.Close()
	for _, p := range printers.List() {
		fmt.Printf("%s at %s\n", p.Name, p.Data)
	}
	// Output: a at 10.0.0.1:80
}

type settings struct{ Colour string }

// The value is always the latest configuration that could be parsed.
func ExampleValue() {
	ctx := context.Background()
	holt, _, done := dial(ctx)
	defer done()
	if _, err := holt.Create(ctx, "/settings", []byte(`{"colour":"blue"}`), client.Persistent); err != nil {
		log.Fatal(err)
	}

	current, err := recipes.FollowValue(ctx, holt, "/settings", func(data []byte) (s settings, err error) {
		err = json.Unmarshal(data, &s)
		return s, err
	})
	if err != nil {
		log.Fatal(err)
	}
	defer current.Close()
	changed := current.Changed()
	if _, err := holt.Put(ctx, "/settings", []byte(`{"colour":"green"}`), client.Any()); err != nil {
		log.Fatal(err)
	}
	<-changed
	fmt.Println(current.Get().Colour)
	// Output: green
}

// Clients wait until the barrier is lifted.
func ExampleBarrier() {
	ctx := context.Background()
	holt, _, done := dial(ctx)
	defer done()

	closed := recipes.NewBarrier(holt, "/closed")
	if err := closed.Raise(ctx); err != nil {
		log.Fatal(err)
	}
	go func() {
		fmt.Println("ready")
		if err := closed.Lift(ctx); err != nil {
			log.Fatal(err)
		}
	}()
	if err := closed.Wait(ctx); err != nil {
		log.Fatal(err)
	}
	fmt.Println("through")
	// Output:
	// ready
	// through
}

// No participant starts before all three have arrived, and none continues before all have finished.
func ExampleDoubleBarrier() {
	ctx := context.Background()
	holt, _, done := dial(ctx)
	defer done()

	var workers sync.WaitGroup
	for range 3 {
		workers.Go(func() {
			session, err := holt.OpenSession(ctx, 10*time.Second)
			if err != nil {
				log.Fatal(err)
			}
			defer session.Close(ctx)
			step := recipes.NewDoubleBarrier(session, "/step", 3)
			if err := step.Enter(ctx); err != nil {
				log.Fatal(err)
			}
			fmt.Println("working")
			if err := step.Leave(ctx); err != nil {
				log.Fatal(err)
			}
		})
	}
	workers.Wait()
	// Output:
	// working
	// working
	// working
}

func ExampleLiveDocument() {
	ctx := context.Background()
	holt, _, done := dial(ctx)
	defer done()

	type Database struct {
		Host string `json:"host"`
		Port int    `json:"port"`
	}
	if _, err := holt.PutDocument(ctx, "/app/db", Database{"db.internal", 6432}, client.DocumentOptions{}); err != nil {
		log.Fatal(err)
	}
	var app struct {
		DB Database `json:"db"`
	}
	if _, err := holt.Document(ctx, "/app", &app, client.Local); err != nil {
		log.Fatal(err)
	}
	db, err := recipes.LiveDocument(ctx, holt, "/app/db", func(d Database) (Database, error) { return d, nil })
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(app.DB.Host, db.Get().Port)
	db.Close()
	// Output: db.internal 6432
}
