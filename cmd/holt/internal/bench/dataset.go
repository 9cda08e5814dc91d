package bench

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"strconv"

	"holt/httpapi/client"
	"holt/httpapi/wire"
)

const (
	fillOps      = 256     // maximum znodes created per transaction
	fillBytes    = 1 << 20 // maximum data per transaction
	removeOps    = 512
	removeRounds = 5
)

// dataset is the benchmark's part of the tree: one top-level znode with the keys as its children.
type dataset struct {
	cfg   Config
	root  string
	hosts []host // one per endpoint
	data  []byte
	cl    *client.Client
}

// newDataset prepares a dataset without creating any znodes.
func newDataset(cfg Config) (*dataset, error) {
	id := make([]byte, 6)
	rand.Read(id)
	a := &dataset{cfg: cfg, root: "/holt-bench-" + hex.EncodeToString(id), data: make([]byte, cfg.Size)}
	rand.Read(a.data)
	for _, e := range cfg.Endpoints {
		u, err := parseEndpoint(e)
		if err != nil {
			return nil, err
		}
		h := host{addr: u.Host}
		port := ":80"
		if u.Scheme == "https" {
			port, h.secure = ":443", cmp.Or(cfg.TLS, &tls.Config{})
		}
		if u.Port() == "" {
			h.addr += port
		}
		if cfg.User != "" {
			h.login = h.addr + "\r\nAuthorization: Basic " + base64.StdEncoding.EncodeToString([]byte(cfg.User+":"+cfg.Password))
		}
		a.hosts = append(a.hosts, h)
	}
	cl, err := client.New(client.Config{Endpoints: cfg.Endpoints, Timeout: callTimeout, Logger: cfg.Log, TLS: cfg.TLS, User: cfg.User, Password: cfg.Password})
	if err != nil {
		return nil, err
	}
	a.cl = cl.Keyless() // Stored outcomes of the setup would affect the measurement.
	return a, nil
}

// fill creates the znodes and waits until every endpoint has applied them.
func (a *dataset) fill(ctx context.Context) error {
	if _, err := a.cl.Create(ctx, a.root, nil, client.Persistent); err != nil {
		return fmt.Errorf("creating the benchmark's root znode: %w", err)
	}
	batch := min(fillOps, max(1, fillBytes/max(1, a.cfg.Size)))
	data := base64.StdEncoding.EncodeToString(a.data)
	for at := 0; at < a.cfg.Keys; at += batch {
		var ops []wire.Op
		for k := at; k < min(at+batch, a.cfg.Keys); k++ {
			ops = append(ops, wire.Op{Op: "create", Path: a.root + "/" + string(appendKey(nil, k)), Data: &data, Encoding: wire.Base64})
		}
		if _, err := a.cl.Txn(ctx, ops); err != nil {
			return fmt.Errorf("creating the benchmark's znodes: %w", err)
		}
	}
	for _, e := range a.cfg.Endpoints {
		one, err := client.New(client.Config{Endpoints: []string{e}, Timeout: callTimeout, Logger: a.cfg.Log, TLS: a.cfg.TLS, User: a.cfg.User, Password: a.cfg.Password})
		if err != nil {
			return err
		}
		one.Seen(a.cl.Zxid())
		_, err = one.Stat(ctx, a.root, client.Local)
		one.Close()
		if err != nil {
			return fmt.Errorf("waiting for %s to have the znodes: %w", e, err)
		}
	}
	return nil
}

// remove deletes the dataset, retrying if a transaction fails.
func (a *dataset) remove(ctx context.Context) error {
	defer a.cl.Close()
	var err error
	for range removeRounds {
		if err = a.removeOnce(ctx); err == nil || errors.Is(err, client.NoNode) {
			return nil
		}
	}
	return fmt.Errorf("could not remove %s; delete it manually: %w", a.root, err)
}

func (a *dataset) removeOnce(ctx context.Context) error {
	for {
		p, err := a.cl.Children(ctx, a.root, client.ChildrenQuery{Limit: removeOps})
		if err != nil {
			return err
		}
		if len(p.Children) == 0 {
			break
		}
		var ops []wire.Op
		for _, child := range p.Children {
			ops = append(ops, wire.Op{Op: "delete", Path: a.root + "/" + child.Name})
		}
		if _, err := a.cl.Txn(ctx, ops); err != nil {
			return err
		}
	}
	_, err := a.cl.Delete(ctx, a.root, client.Any())
	return err
}

// request returns the request generator for a workload.
func (a *dataset) request(work Work, mix int) requestFunc {
	target := " /v1/znodes" + a.root + "/"
	length := strconv.Itoa(len(a.data))
	get := func(query string) requestFunc {
		return func(out []byte, host string, rnd *mathrand.Rand) []byte {
			out = appendKey(append(append(out, "GET"...), target...), rnd.IntN(a.cfg.Keys))
			return append(append(append(out, query+" HTTP/1.1\r\nHost: "...), host...), "\r\n\r\n"...)
		}
	}
	put := func(out []byte, host string, rnd *mathrand.Rand) []byte {
		out = appendKey(append(append(out, "PUT"...), target...), rnd.IntN(a.cfg.Keys))
		out = append(append(out, " HTTP/1.1\r\nHost: "...), host...)
		out = append(append(out, "\r\nContent-Type: application/octet-stream\r\nContent-Length: "...), length...)
		return append(append(out, "\r\n\r\n"...), a.data...)
	}
	switch work {
	case Linear:
		return get("?consistency=linearizable")
	case Write:
		return put
	case Mixed:
		read := get("")
		return func(out []byte, host string, rnd *mathrand.Rand) []byte {
			if rnd.IntN(100) < mix {
				return read(out, host, rnd)
			}
			return put(out, host, rnd)
		}
	}
	return get("")
}

// bareRequest returns a generator of requests for the bare server that are as long as those for holt.
func bareRequest() requestFunc {
	return func(out []byte, host string, rnd *mathrand.Rand) []byte {
		out = appendKey(append(out, "GET /v1/znodes/holt-bench-000000000000/"...), rnd.IntN(MaxKeys))
		return append(append(append(out, " HTTP/1.1\r\nHost: "...), host...), "\r\n\r\n"...)
	}
}

// appendKey appends the name of znode k.
func appendKey(out []byte, k int) []byte {
	for div := 100_000; div > 0; div /= 10 {
		out = append(out, byte('0'+k/div%10))
	}
	return out
}
