// Command sse follows a watch with github.com/r3labs/sse and prints each change as a line of JSON. When a member stops, it
// resumes on the next one without missing a change. To log in, put user:password@ into the members' URLs.
//
//	go run ./httpapi/clients/sse '/v1/watch/app?recursive=true&include=data' http://holt1:7070 http://holt2:7070
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"time"

	"github.com/r3labs/sse/v2"
	"gopkg.in/cenkalti/backoff.v1"
)

const (
	maxEventBytes  = 64 << 20    // The library's default of 64 KiB is less than one znode can hold.
	connectionTime = time.Minute // The library does not notice a frozen member, and reconnecting loses nothing.
	reconnectDelay = 250 * time.Millisecond
)

func main() {
	if len(os.Args) < 3 {
		log.Fatal("usage: sse WATCH MEMBER...")
	}
	watch, members := os.Args[1], os.Args[2:]
	position := map[string]string{} // the headers that resume the stream
	// The library returns when a member ends the stream, and knows only one URL, so this loop does the reconnecting.
	for i := 0; ; i++ {
		if err := follow(members[i%len(members)]+watch, position); err != nil {
			log.Print(err)
		}
		time.Sleep(reconnectDelay)
	}
}

// follow prints the changes of one connection, and advances position.
func follow(url string, position map[string]string) error {
	ctx, cancel := context.WithTimeout(context.Background(), connectionTime)
	defer cancel()
	client := sse.NewClient(url, sse.ClientMaxBufferSize(maxEventBytes))
	client.Headers = position
	client.ReconnectStrategy = &backoff.StopBackOff{}
	client.ResponseValidator = func(_ *sse.Client, resp *http.Response) error {
		if resp.StatusCode != http.StatusOK {
			defer func() { _ = resp.Body.Close() }()
			problem, _ := io.ReadAll(resp.Body)
			return fmt.Errorf("%s: %s", resp.Status, problem)
		}
		if lineage := resp.Header.Get("Holt-Lineage"); lineage != "" {
			position["Holt-Lineage"] = lineage // A cluster that was wiped then refuses the old position.
		}
		return nil
	}
	return client.SubscribeWithContext(ctx, "messages", func(event *sse.Event) {
		if !json.Valid(event.Data) {
			return // The library also delivers an event that was cut off. Its ID must not advance the position.
		}
		switch string(event.Event) {
		case "":
			fmt.Println(string(event.Data))
		case "open":
			log.Print("the stream is open")
		case "reset":
			log.Print("changes may be missing; read the znodes again")
		}
		if len(event.ID) > 0 {
			position["Last-Event-ID"] = string(event.ID)
		}
	})
}
