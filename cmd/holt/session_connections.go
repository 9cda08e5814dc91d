package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
)

const (
	// zooKeeperSessionName is the name of the sessions that the ZooKeeper port opens.
	zooKeeperSessionName = "zookeeper"
	// connectionSearchTime limits the wait for the members that may have a session's connection.
	connectionSearchTime = 5 * time.Second
)

// askEachMember calls ask concurrently with a client for each URL in --endpoints. With --discover, it also uses the URLs
// that the members advertise. ask is responsible for its own errors, since one member's response may be enough.
func (f clientFlags) askEachMember(ctx context.Context, first *client.Client, ask func(context.Context, *client.Client)) error {
	urls := f.endpoints()
	if f.Discover {
		cluster, err := first.Cluster(ctx)
		if err != nil {
			return err
		}
		secure := strings.HasPrefix(urls[0], "https://")
		for _, m := range cluster.Members {
			if m.URL != "" && !slices.Contains(urls, m.URL) && (!secure || strings.HasPrefix(m.URL, "https://")) {
				urls = append(urls, m.URL)
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, connectionSearchTime)
	defer cancel()
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, url := range urls {
		f.Endpoints, f.Discover = []string{url}, false
		c, err := f.connect()
		if err != nil {
			return err
		}
		wg.Go(func() {
			defer c.Close()
			ask(ctx, c)
		})
	}
	return nil
}

// newerConnection reports whether found replaces known. For a moment after a reconnect, two members may report one.
func newerConnection(found, known *wire.SessionConnection) bool {
	return found != nil && (known == nil || found.Opened > known.Opened)
}

// findConnections returns the connections of ZooKeeper sessions by their public names. A member that does not respond
// contributes none.
func (f clientFlags) findConnections(ctx context.Context, first *client.Client) (map[string]*wire.SessionConnection, error) {
	var mu sync.Mutex // guards found
	found := map[string]*wire.SessionConnection{}
	err := f.askEachMember(ctx, first, func(ctx context.Context, c *client.Client) {
		for s, err := range c.Sessions(ctx) {
			if err != nil {
				return
			}
			mu.Lock()
			if newerConnection(s.Connection, found[s.Owner]) {
				found[s.Owner] = s.Connection
			}
			mu.Unlock()
		}
	})
	return found, err
}

// addConnection adds the connection of a ZooKeeper session and its watches to s, if another member has them.
func (f clientFlags) addConnection(ctx context.Context, first *client.Client, s *wire.Session) error {
	if s.Name != zooKeeperSessionName || s.Connection != nil {
		return nil
	}
	var mu sync.Mutex // guards s.Connection and s.Watches
	return f.askEachMember(ctx, first, func(ctx context.Context, c *client.Client) {
		there, err := c.Session(ctx, s.Owner)
		mu.Lock()
		defer mu.Unlock()
		if err == nil && newerConnection(there.Connection, s.Connection) {
			s.Connection, s.Watches = there.Connection, there.Watches
		}
	})
}

// connectionColumns formats the member and the number of watches for holt session ls.
func connectionColumns(c *wire.SessionConnection) string {
	if c == nil {
		return fmt.Sprintf("  %-10s %7s", "-", "-")
	}
	return fmt.Sprintf("  %-10s %7d", c.Member, c.Watches)
}
