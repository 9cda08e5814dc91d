package demo

import (
	"context"
	"errors"
	"fmt"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
	"holt/httpapi/wire"
	"holt/internal/base/background"
)

// Worker runs the tasks that are assigned to it.
type Worker struct {
	Name string
	Holt *client.Client
	Say  func(format string, args ...any)
}

// Run processes tasks until ctx is done. If its session expires, it opens a new one.
func (w *Worker) Run(ctx context.Context) { runSessions(ctx, w.Say, w.runSession) }

// runSession processes tasks for the lifetime of one session.
func (w *Worker) runSession(ctx context.Context) error {
	s, err := w.Holt.OpenNamedSession(ctx, w.Name, sessionTimeout)
	if err != nil {
		return err
	}
	defer s.Close(context.WithoutCancel(ctx))
	mine := assign + "/" + w.Name
	if _, err := w.Holt.PutAs(ctx, mine, nil, client.Any(), client.Making{Parents: true}); err != nil {
		return err
	}
	if err := recipes.Join(ctx, s, workers, recipes.Member{Name: w.Name}); err != nil {
		return err
	}
	for tag := ""; ; {
		list, err := s.Client().AwaitChildren(ctx, mine, client.ChildrenQuery{}, tag, pollInterval)
		if errors.Is(err, client.NotModified) {
			continue
		}
		if err != nil {
			return err // for example, SessionExpired
		}
		for _, task := range list.Children {
			if err := w.runTask(ctx, s, task.Name); err != nil {
				return err
			}
		}
		tag = list.Tag
	}
}

// runTask runs one task while holding its lock.
func (w *Worker) runTask(ctx context.Context, s *client.Session, task string) error {
	assigned, err := w.Holt.Get(ctx, assign+"/"+w.Name+"/"+task, client.Local)
	if errors.Is(err, client.NoNode) {
		return nil // The task has been reassigned.
	}
	if err != nil {
		return err
	}
	lock, err := s.Lock(ctx, locks+"/"+task, client.LockOptions{Data: []byte(w.Name)})
	if err != nil {
		return err
	}
	defer func() { _ = lock.Unlock(context.WithoutCancel(ctx)) }() // On failure, the lock ends with the session.
	w.Say(worksOn+"%s", task)
	work(ctx, assigned.Data)
	return w.finish(ctx, lock, task)
}

// finish records the task as completed, provided that this worker still holds the lock and the task was not completed
// before.
func (w *Worker) finish(ctx context.Context, lock *client.Held, task string) error {
	_, err := w.Holt.Txn(ctx, []wire.Op{
		client.CheckOp(lock.Path, client.Tag(fmt.Sprint("0.", lock.Token))),          // the fencing token
		client.CreateOp(status+"/"+task, []byte(donePrefix+w.Name), client.Making{}), // the completion mark
		client.CreateOp(ledger+"/line-", []byte(task), client.Making{Mode: client.PersistentSequential}),
		client.DeleteOp(tasks+"/"+task, client.Any()),
		client.DeleteOp(assign+"/"+w.Name+"/"+task, client.Any()),
	})
	switch {
	case errors.Is(err, client.NodeExists):
		w.Say("%s was done before: refused by its completion mark", task)
		_, err = w.Holt.Delete(ctx, assign+"/"+w.Name+"/"+task, client.Any())
	case errors.Is(err, client.NoNode):
		w.Say("too late with %s: refused by the fencing token %d", task, lock.Token)
		return nil
	}
	return err
}

// work sleeps for the duration given in the task. Like many real jobs, it does not check whether the lock is still
// held.
func work(ctx context.Context, task []byte) {
	takes, _ := time.ParseDuration(string(task))
	background.Sleep(ctx, takes)
}
