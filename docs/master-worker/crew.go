// Crew is a master or a worker, as docs/guides/master-worker.md explains.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
	"holt/httpapi/wire"
)

const (
	sessionTimeout = 10 * time.Second
	checkInterval  = 10 * time.Second // between two searches for unreadable tasks
)

func main() {
	roles := map[string]func(context.Context, *client.Client, string) error{"master": lead, "worker": work}
	if len(os.Args) != 3 || roles[os.Args[1]] == nil {
		log.Fatal("usage: crew master|worker ROOT")
	}
	holt, err := client.NewFromEnv(client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(roles[os.Args[1]](context.Background(), holt, os.Args[2]))
}

// run does the work of one task, and returns its result.
func run(name string, task []byte) []byte {
	fmt.Println("running", name)
	return bytes.ToUpper(task)
}

// work runs the assigned tasks until the worker is no longer registered.
func work(ctx context.Context, holt *client.Client, root string) error {
	// The directory must not get the ACL of the first result.
	if _, err := holt.CreateAs(ctx, root+"/status", nil, client.Making{Parents: true}); err != nil && !errors.Is(err, client.NodeExists) {
		return err
	}
	session, err := holt.OpenSession(ctx, sessionTimeout)
	if err != nil {
		return err
	}
	defer func() { _ = session.Close(ctx) }() // Otherwise, it expires.
	registration := root + "/workers/" + session.Owner
	inbox := root + "/assign/" + session.Owner
	join := []wire.Op{
		client.CreateOp(registration, nil, client.Making{Mode: client.Ephemeral, Parents: true}),
		client.CreateOp(inbox, nil, client.Making{Parents: true}),
	}
	if _, err := session.Client().Txn(ctx, join); err != nil {
		return err
	}
	assigned, err := recipes.FollowMembers(ctx, holt, inbox)
	if err != nil {
		return err
	}
	defer assigned.Close()
	registered, err := recipes.Follow(ctx, holt, registration)
	if err != nil {
		return err
	}
	defer registered.Close()
	go reportUnreadable(ctx, holt, inbox, func() (names []string) {
		for _, task := range assigned.List() {
			names = append(names, task.Name)
		}
		return names
	})
	for {
		if err := assigned.CatchUp(ctx); err != nil {
			return err
		}
		changed := assigned.Changed()
		unregistered := registered.Changed()
		if _, ok := registered.Get(registration); !ok {
			return errors.New("the worker is no longer registered")
		}
		for _, task := range assigned.List() {
			err := finish(ctx, session.Client(), inbox+"/"+task.Name, root+"/status/"+task.Name, task.Data)
			if skipTask(task.Name, err) != nil {
				return err
			}
		}
		select {
		case <-changed:
		case <-unregistered:
		case <-session.Lost():
			return session.Err()
		}
	}
}

// finish runs a task, and replaces it with its result, which gets the same ACL.
func finish(ctx context.Context, session *client.Client, task, result string, data []byte) error {
	acl, err := copyACL(ctx, session, task)
	if err != nil {
		return err
	}
	output := run(path.Base(task), data)
	if acl == "world:anyone:cdrwa" { // The put keeps the ACL of an earlier result.
		_, err = session.Txn(ctx, []wire.Op{client.DeleteOp(task, client.Any()), client.PutOp(result, output, client.Making{Parents: true})})
		if !errors.Is(err, client.NoAuth) { // An earlier result may be protected.
			return err
		}
	}
	return record(ctx, session, task, client.CreateOp(result, output, client.Making{Parents: true, ACL: acl}))
}

// record deletes a task and creates its result atomically. It deletes an earlier result, whose ACL a put would keep.
func record(ctx context.Context, session *client.Client, task string, createResult wire.Op) error {
	deleteTask := client.DeleteOp(task, client.Any())
	replace := false
	for {
		ops := []wire.Op{deleteTask}
		if replace {
			ops = append(ops, client.DeleteOp(createResult.Path, client.Any()))
		}
		_, err := session.Txn(ctx, append(ops, createResult))
		switch {
		case errors.Is(err, client.NodeExists) && !replace:
			replace = true
		case errors.Is(err, client.NoNode) && replace: // Its reader may have just deleted the earlier result.
			replace = false
		default:
			return err
		}
	}
}

// skipTask keeps a task that was withdrawn, or whose ACL is an obstacle, from stopping the others.
func skipTask(name string, err error) error {
	if errors.Is(err, client.NoAuth) || errors.Is(err, client.InvalidACL) || errors.Is(err, client.NotEmpty) {
		log.Printf("task %s is stuck: %v", name, err)
	} else if !errors.Is(err, client.NoNode) {
		return err
	}
	return nil
}

// reportUnreadable keeps naming the tasks that a live list omits because this process may not read them.
func reportUnreadable(ctx context.Context, holt *client.Client, directory string, listed func() []string) {
	for ctx.Err() == nil {
		time.Sleep(checkInterval)
		names, _ := children(ctx, holt, directory) // The next search follows a failed one.
		readable := listed()
		slices.Sort(readable)
		for _, name := range names {
			if _, found := slices.BinarySearch(readable, name); !found {
				_, err := holt.Stat(ctx, directory+"/"+name, client.Local)
				_ = skipTask(name, err)
			}
		}
	}
}

// master assigns tasks for as long as it holds its term.
type master struct {
	holt *client.Client
	root string
	term *client.Held
	turn int
}

// lead waits as a standby, and then acts as the master until it loses the leadership.
func lead(ctx context.Context, holt *client.Client, root string) error {
	host, _ := os.Hostname() // It only informs observers.
	return recipes.Lead(ctx, holt, root+"/master", client.LockOptions{Data: []byte(host)}, sessionTimeout,
		func(ctx context.Context, term *client.Held) error {
			return (&master{holt: holt, root: root, term: term}).serve(ctx)
		})
}

func (m *master) serve(ctx context.Context) error {
	if _, err := m.holt.Create(ctx, m.root+"/assign", nil, client.Persistent); err != nil && !errors.Is(err, client.NodeExists) {
		return err
	}
	workers, err := recipes.Follow(ctx, m.holt, m.root+"/workers")
	if err != nil {
		return err
	}
	defer workers.Close()
	tasks, err := recipes.Follow(ctx, m.holt, m.root+"/tasks")
	if err != nil {
		return err
	}
	defer tasks.Close()
	go reportUnreadable(ctx, m.holt, m.root+"/tasks", func() []string { return tasks.Children(m.root + "/tasks") })
	for {
		workersChanged := workers.Changed()
		tasksChanged := tasks.Changed()
		alive, err := m.checkWorkers(ctx, workers)
		if err == nil && len(alive) > 0 {
			err = m.assign(ctx, tasks, alive)
		}
		if err != nil {
			return err
		}
		select {
		case <-workersChanged:
		case <-tasksChanged:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// checkWorkers returns the live workers, and lets the tasks of the dead ones wait again.
func (m *master) checkWorkers(ctx context.Context, workers *recipes.Copy) ([]string, error) {
	inboxes, err := children(ctx, m.holt, m.root+"/assign")
	if err != nil {
		return nil, err
	}
	// The copy then includes every live worker whose inbox has just been listed.
	if err := workers.CatchUp(ctx); err != nil {
		return nil, err
	}
	alive := workers.Children(m.root + "/workers")
	for _, worker := range inboxes {
		if slices.Contains(alive, worker) {
			continue
		}
		if err := m.takeBack(ctx, m.root+"/assign/"+worker); err != nil {
			return nil, err
		}
	}
	return alive, nil
}

func (m *master) takeBack(ctx context.Context, inbox string) error {
	names, err := children(ctx, m.holt, inbox)
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := m.skipRefusal(m.move(ctx, inbox+"/"+name, m.root+"/tasks/"+name)); err != nil {
			return err
		}
	}
	_, err = m.holt.Txn(ctx, []wire.Op{m.term.CheckOp(), client.DeleteOp(inbox, client.Any())})
	return m.skipRefusal(err)
}

func (m *master) assign(ctx context.Context, tasks *recipes.Copy, alive []string) error {
	if err := tasks.CatchUp(ctx); err != nil {
		return err
	}
	for _, name := range tasks.Children(m.root + "/tasks") {
		m.turn++
		chosen := alive[m.turn%len(alive)]
		whileAlive := client.CheckOp(m.root+"/workers/"+chosen, client.Exists())
		if err := m.skipRefusal(m.move(ctx, m.root+"/tasks/"+name, m.root+"/assign/"+chosen+"/"+name, whileAlive)); err != nil {
			return err
		}
	}
	return nil
}

// move moves a task with its ACL atomically, so that it is never lost or in two places.
func (m *master) move(ctx context.Context, source, target string, checks ...wire.Op) error {
	task, err := m.holt.Get(ctx, source, client.Local)
	if err != nil {
		return err
	}
	acl, err := copyACL(ctx, m.holt, source)
	if err != nil {
		return err
	}
	_, err = m.holt.Txn(ctx, append(checks,
		m.term.CheckOp(),
		client.DeleteOp(source, client.Tag(task.Tag)),
		client.CreateOp(target, task.Data, client.Making{ACL: acl})))
	return err
}

var hiddenHash = regexp.MustCompile(`^digest:.*:x:`)

// copyACL omits the entries that only an administrator can copy, unless that leaves none, which would open the task.
func copyACL(ctx context.Context, holt *client.Client, task string) (string, error) {
	acl, err := holt.ACL(ctx, task, client.Local)
	if err != nil {
		return "", err
	}
	var entries []string
	for _, e := range acl.ACL {
		entries = append(entries, e.Scheme+":"+e.ID+":"+e.Perms)
	}
	if visible := slices.DeleteFunc(slices.Clone(entries), hiddenHash.MatchString); len(visible) > 0 {
		entries = visible
	}
	return strings.Join(entries, ","), nil
}

// skipRefusal keeps a withdrawn task or a dead worker from stopping the master. An outage does stop it.
func (m *master) skipRefusal(err error) error {
	if err == nil || client.IsOutage(err) || m.term.Err() != nil {
		return err
	}
	log.Print("skipping a step: ", err)
	return nil
}

func children(ctx context.Context, holt *client.Client, directory string) (names []string, err error) {
	for child, err := range holt.AllChildren(ctx, directory, client.ChildrenQuery{}) {
		if err != nil {
			return nil, err
		}
		names = append(names, child.Name)
	}
	return names, nil
}
