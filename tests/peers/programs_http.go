package main

import (
	"errors"
	"fmt"
	"runtime"
	"sync"

	"holt/tests/peers/client"
)

// httpPrograms returns the programs that compare holt's HTTP API with etcd.
func httpPrograms() []program {
	small := randomValue(100)
	return []program{
		{"http-lock", "a lock with 12 contenders", 12, 0, nil, exclusiveSection(), 1},
		{"http-swap", "compare-and-swap with 12 contenders", 12, 1, small, swapUntilDone, 1},
		{"http-txn", "transactions of 100 writes", 6, 100, small, writeAllChildren, 1},
		{"http-event", "a write and its event on another member", 1, 1, small, writeAndAwaitEvent, 1},
		{"document-read", "reads of 1,000 keys", 6, 1000, small, readDocument, 1},
		{"document-swap", "compare-and-swap of ten among 1,000 keys", 1, 1000, small, swapDocument, 1},
	}
}

// exclusiveSection returns a step that takes a lock, checks that nobody else holds it, and releases it.
func exclusiveSection() func(*worker) error {
	var held sync.Mutex
	return func(w *worker) error {
		return w.conn.(client.Coordinator).WithLock(w.root+"/lock", func() error {
			if !held.TryLock() {
				return errors.New("the lock has two holders")
			}
			defer held.Unlock()
			runtime.Gosched()
			return nil
		})
	}
}

// maxSwapAttempts is far more than a client can lose within one slice.
const maxSwapAttempts = 100_000

func swapUntilDone(w *worker) error {
	for range maxSwapAttempts {
		if done, err := w.conn.(client.Coordinator).Swap(w.children[0], w.value); done || err != nil {
			return err
		}
	}
	return errors.New("no compare-and-swap succeeded")
}

func writeAllChildren(w *worker) error {
	znodes := make([]client.Znode, len(w.children))
	for i, path := range w.children {
		znodes[i] = client.Znode{Path: path, Value: w.value}
	}
	return w.conn.(client.Coordinator).WriteAll(znodes)
}

func writeAndAwaitEvent(w *worker) (err error) {
	if w.watcher == nil {
		if w.watcher, err = w.connect(1); err != nil {
			return err
		}
		if err := w.watcher.Watch(w.children[0]); err != nil {
			return err
		}
	}
	value := w.distinctValue()
	if err := w.conn.Write(w.children[0], value); err != nil {
		return err
	}
	return w.watcher.AwaitValue(value)
}

func readDocument(w *worker) error {
	keys, err := w.conn.(client.Documents).ReadDocument(w.root)
	if err == nil && keys != len(w.children) {
		return fmt.Errorf("a document has %d keys instead of %d", keys, len(w.children))
	}
	return err
}

func swapDocument(w *worker) error {
	if w.steps == 1 {
		if err := readDocument(w); err != nil {
			return err
		}
	}
	znodes := make([]client.Znode, 10)
	for i := range znodes {
		znodes[i] = client.Znode{Path: w.children[(w.steps*len(znodes)+i)%len(w.children)], Value: w.distinctValue()}
	}
	return w.conn.(client.Documents).SwapDocument(w.root, znodes)
}
