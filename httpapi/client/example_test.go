package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"strconv"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
	"holt/httpapi/wire"
)

// dial starts a separate in-memory cluster for each example. A real program passes its members' addresses to
// client.New.
func dial() (holt *client.Client, done func()) {
	cluster := clienttest.New()
	holt, err := client.New(client.Config{Endpoints: []string{cluster.URL}})
	if err != nil {
		log.Fatal(err)
	}
	return holt, cluster.Close
}

// A shared counter that uses compare-and-swap: a writer that loses the race reads the counter again.
func Example() {
	holt, done := dial()
	defer done()
	ctx := context.Background()

	add := func(n int) error {
		for {
			counter, err := holt.Get(ctx, "/counter", client.Local)
			if err != nil {
				return err
			}
			was, err := strconv.Atoi(string(counter.Data))
			if err != nil {
				return err
			}
			_, err = holt.Put(ctx, "/counter", strconv.AppendInt(nil, int64(was+n), 10), client.Tag(counter.Tag))
			if !errors.Is(err, client.BadVersion) {
				return err // nil on success
			}
		}
	}

	if _, err := holt.Create(ctx, "/counter", []byte("40"), client.Persistent); err != nil {
		log.Fatal(err)
	}
	if err := add(2); err != nil {
		log.Fatal(err)
	}
	counter, err := holt.Get(ctx, "/counter", client.Linearizable)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(counter.Data), "at version", counter.Stat.Version)
	// Output: 42 at version 1
}

// One client is enough for a program. New does not contact the cluster.
func ExampleNew() {
	holt, err := client.New(client.Config{Endpoints: []string{"10.0.0.1:7070", "10.0.0.2:7070", "10.0.0.3:7070"}})
	if err != nil {
		log.Fatal(err)
	}
	defer holt.Close()
	fmt.Println(holt.Zxid())
	// Output: 0
}

// A transaction changes both znodes or neither.
func ExampleClient_Txn() {
	holt, done := dial()
	defer done()
	ctx := context.Background()
	if _, err := holt.Create(ctx, "/todo", []byte("sweep"), client.Persistent); err != nil {
		log.Fatal(err)
	}

	move := []wire.Op{
		client.DeleteOp("/todo", client.Version(0)),
		client.CreateOp("/done", []byte("sweep"), client.Making{}),
	}
	_, err := holt.Txn(ctx, move)
	fmt.Println(err)
	_, err = holt.Txn(ctx, move)
	fmt.Println(errors.Is(err, client.NoNode))
	// Output:
	// <nil>
	// true
}

// A watch reports every change in a subtree in order, across any number of reconnections.
func ExampleClient_Watch() {
	holt, done := dial()
	defer done()
	ctx := context.Background()
	if _, err := holt.Create(ctx, "/config", []byte("debug=false"), client.Persistent); err != nil {
		log.Fatal(err)
	}

	options := client.WatchOptions{Paths: []string{"/config"}, Recursive: true, Initial: true, Data: true}
	for message, err := range holt.Watch(ctx, options) {
		if err != nil {
			log.Fatal(err) // ctx is done, or the request was rejected
		}
		switch message.Kind {
		case client.State: // the initial state of one znode
			fmt.Printf("%s is %s\n", message.Znode.Path, message.Data)
		case client.Open: // changes are reported from here on
			if _, err := holt.Put(ctx, "/config", []byte("debug=true"), client.Exists()); err != nil {
				log.Fatal(err)
			}
		case client.Changed:
			for _, event := range message.Events {
				fmt.Printf("%s: %s is %s\n", event.Type, event.Path, event.Data)
			}
			return
		case client.Reset: // changes may have been missed: discard the state, which is sent again
		}
	}
	// Output:
	// /config is debug=false
	// NodeDataChanged: /config is debug=true
}

// A worker stays listed for as long as its session is alive.
func ExampleClient_OpenSession() {
	holt, done := dial()
	defer done()
	ctx := context.Background()

	session, err := holt.OpenSession(ctx, 10*time.Second) // renews itself
	if err != nil {
		log.Fatal(err)
	}
	how := client.Making{Mode: client.Ephemeral, Parents: true}
	if _, err := session.Client().CreateAs(ctx, "/workers/a", []byte("10.0.0.1:80"), how); err != nil {
		log.Fatal(err)
	}
	select {
	case <-session.Lost(): // stop acting as /workers/a, which may have been deleted
		log.Fatal(session.Err())
	default: // do the work
	}
	workers, err := holt.Children(ctx, "/workers", client.ChildrenQuery{WithData: true})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s at %s\n", workers.Children[0].Name, workers.Children[0].Data)

	if err := session.Close(ctx); err != nil { // deletes the session's ephemeral znodes immediately
		log.Fatal(err)
	}
	_, err = holt.Get(ctx, "/workers/a", client.Linearizable)
	fmt.Println(errors.Is(err, client.NoNode))
	// Output:
	// a at 10.0.0.1:80
	// true
}

// A pipeline sends many writes in order over one connection without waiting for each result.
func ExampleClient_Pipeline() {
	holt, done := dial()
	defer done()
	ctx := context.Background()

	pipeline := holt.Pipeline(ctx)
	defer pipeline.Close()
	go func() {
		defer pipeline.CloseSend()
		for i := range 1000 {
			op := client.CreateOp(fmt.Sprintf("/job-%04d", i), nil, client.Making{})
			if pipeline.Send(wire.PipelineLine{Op: op}) != nil {
				return // Receive reports the error
			}
		}
	}()
	made := 0
	for {
		answer, err := pipeline.Receive()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			log.Fatal(err)
		}
		if answer.Code == "ok" {
			made++
		}
	}
	fmt.Println(made, "created")
	// Output: 1000 created
}

// With a fixed idempotency key, another program, or this one after a restart, can repeat a write without applying it
// twice.
func ExampleClient_Keyed() {
	holt, done := dial()
	defer done()
	ctx := context.Background()

	for range 2 {
		order, err := holt.Keyed("order-4711").Create(ctx, "/order-", nil, client.PersistentSequential)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(order.Path, order.Replayed)
	}
	// Output:
	// /order-0000000000 false
	// /order-0000000000 true
}

// A lock holder works only while it certainly holds the lock, and the protected resource rejects stale fencing tokens.
func ExampleSession_Mutex() {
	holt, done := dial()
	defer done()
	ctx := context.Background()

	session, err := holt.OpenSession(ctx, 10*time.Second)
	if err != nil {
		log.Fatal(err)
	}
	defer session.Close(ctx)
	lock, err := session.Mutex("/locks/printer").Lock(ctx)
	if err != nil {
		log.Fatal(err)
	}
	printed := lock.Err() == nil && printPage(lock.Context(), lock.Token)
	if err := lock.Unlock(ctx); err != nil {
		log.Fatal(err)
	}
	fmt.Println("printed:", printed)
	// Output: printed: true
}

func ExampleHeld_CheckOp() {
	holt, done := dial()
	defer done()
	ctx := context.Background()

	session, err := holt.OpenSession(ctx, 10*time.Second)
	if err != nil {
		log.Fatal(err)
	}
	defer session.Close(ctx)
	lock, err := session.Mutex("/locks/printer").Lock(ctx)
	if err != nil {
		log.Fatal(err)
	}
	_, err = holt.Txn(ctx, []wire.Op{lock.CheckOp(), client.PutOp("/printed", []byte("page 1"), client.Making{})})
	fmt.Println("recorded:", err == nil)
	// Output: recorded: true
}

// printPage stands for work that stops when its context is done. The printer remembers the highest fencing token and
// rejects lower ones.
func printPage(ctx context.Context, token uint64) bool { return ctx.Err() == nil && token > 0 }

// Many readers can hold the lock together, but a writer holds it alone.
func ExampleSession_RWMutex() {
	holt, done := dial()
	defer done()
	ctx := context.Background()

	session, err := holt.OpenSession(ctx, 10*time.Second)
	if err != nil {
		log.Fatal(err)
	}
	defer session.Close(ctx)
	book := session.RWMutex("/locks/book")
	for range 2 { // both readers hold the lock at once
		if _, err := book.RLock(ctx); err != nil {
			log.Fatal(err)
		}
	}
	_, err = book.TryLock(ctx)
	fmt.Println("read:", errors.Is(err, client.Locked))
	// Output: read: true
}

// A semaphore admits a limited number of holders.
func ExampleSession_Semaphore() {
	holt, done := dial()
	defer done()
	ctx := context.Background()

	session, err := holt.OpenSession(ctx, 10*time.Second)
	if err != nil {
		log.Fatal(err)
	}
	defer session.Close(ctx)
	licences := session.Semaphore("/locks/licences", 5)
	licence, err := licences.Acquire(ctx)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("in use:", licence.Context().Err() == nil)
	if err := licence.Unlock(ctx); err != nil {
		log.Fatal(err)
	}
	// Output: in use: true
}

// A candidate waits until it is the leader, and an observer sees every leader in order.
func ExampleSession_Election() {
	holt, done := dial()
	defer done()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	session, err := holt.OpenSession(ctx, 10*time.Second)
	if err != nil {
		log.Fatal(err)
	}
	defer session.Close(ctx)
	lead, err := session.Election("/leader").Campaign(ctx, []byte("10.0.0.1:80"))
	if err != nil {
		log.Fatal(err)
	}
	for leader, err := range holt.Leaders(ctx, "/leader") {
		if err != nil {
			log.Fatal(err)
		}
		if leader.Path == "" {
			fmt.Println("nobody leads")
			break
		}
		fmt.Printf("%s leads\n", leader.Data)
		if err := lead.Unlock(ctx); err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// 10.0.0.1:80 leads
	// nobody leads
}

// A document that is edited as a map keeps the types of its values. The write fails if the document has changed since the read.
func ExampleClient_DocumentJSON() {
	holt, done := dial()
	defer done()
	ctx := context.Background()
	if _, err := holt.PutDocument(ctx, "/app", "port: 8080", client.DocumentOptions{Values: client.TypedValues}); err != nil {
		log.Fatal(err)
	}

	body, read, err := holt.DocumentJSON(ctx, "/app", client.Local)
	if err != nil {
		log.Fatal(err)
	}
	var config map[string]any
	if err := json.Unmarshal(body, &config); err != nil {
		log.Fatal(err)
	}
	config["debug"] = true
	if _, err := holt.PutDocument(ctx, "/app", config, client.DocumentOptions{If: client.Tag(read.Tag)}); err != nil {
		log.Fatal(err)
	}

	body, _, err = holt.DocumentJSON(ctx, "/app", client.Local)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(body))
	// Output: {"debug":true,"port":8080}
}
