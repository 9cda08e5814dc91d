package demo

import (
	"context"
	"errors"
	"fmt"

	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
	"holt/httpapi/wire"
)

// Master is a candidate in the election. While it is the leader, it assigns tasks to the live workers.
type Master struct {
	Name string
	Holt *client.Client
	Say  func(format string, args ...any)
}

// Run campaigns and leads until ctx is done.
func (m *Master) Run(ctx context.Context) { runSessions(ctx, m.Say, m.runSession) }

// runSession campaigns and leads for the lifetime of one session.
func (m *Master) runSession(ctx context.Context) error {
	s, err := m.Holt.OpenNamedSession(ctx, m.Name, sessionTimeout)
	if err != nil {
		return err
	}
	defer s.Close(context.WithoutCancel(ctx))
	leadership, err := s.Election(masters).Campaign(ctx, []byte(m.Name))
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = leadership.Unlock(context.WithoutCancel(ctx)) })() // Step down on shutdown.
	return m.lead(leadership)
}

// lead assigns tasks until this master loses the leadership.
func (m *Master) lead(leadership *client.Held) error {
	ctx := leadership.Context()
	tree, err := recipes.Follow(ctx, m.Holt, "/")
	if err != nil {
		return err
	}
	defer tree.Close()
	for ordered := uint64(0); ; {
		changed := tree.Changed()
		if tree.Zxid() >= ordered { // Otherwise the local copy does not include the last assignment yet.
			if ordered, err = m.commitPlan(ctx, leadership, plan(tree)); err != nil {
				return err
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// commitPlan applies the transactions, each on the condition that this master is still the leader. It returns the zxid
// of the last one that succeeded.
func (m *Master) commitPlan(ctx context.Context, leadership *client.Held, all [][]wire.Op) (last uint64, err error) {
	leads := client.CheckOp(leadership.Path, client.Tag(fmt.Sprint("0.", leadership.Token)))
	for _, ops := range all {
		done, err := m.Holt.Txn(ctx, append([]wire.Op{leads}, ops...))
		switch {
		case err == nil:
			last = done.Zxid
		case !errors.Is(err, client.NoNode) && !errors.Is(err, client.NodeExists): // These two mean that the tree changed, which triggers a new plan.
			return last, err
		}
	}
	return last, nil
}

// plan returns one transaction for each task that is unassigned or whose worker is gone. The transaction assigns the
// task to the worker with the fewest tasks.
func plan(tree *recipes.Copy) (orders [][]wire.Op) {
	load, assignee := map[string]int{}, map[string]string{}
	for _, worker := range tree.Children(workers) {
		load[worker] = len(tree.Children(assign + "/" + worker))
	}
	for _, worker := range tree.Children(assign) {
		for _, task := range tree.Children(assign + "/" + worker) {
			assignee[task] = worker
		}
	}
	for _, task := range tree.Children(tasks) {
		from := assignee[task]
		if _, alive := load[from]; alive || len(load) == 0 {
			continue
		}
		data, _ := tree.Get(tasks + "/" + task)
		to := leastLoaded(load)
		load[to]++
		ops := []wire.Op{client.CheckOp(tasks+"/"+task, client.Exists()), client.CreateOp(assign+"/"+to+"/"+task, data, client.Making{})}
		if from != "" {
			ops = append(ops, client.DeleteOp(assign+"/"+from+"/"+task, client.Any()))
		}
		orders = append(orders, ops)
	}
	return orders
}

// leastLoaded returns the worker with the fewest tasks, breaking ties by name.
func leastLoaded(load map[string]int) (worker string) {
	for w, n := range load {
		if worker == "" || n < load[worker] || n == load[worker] && w < worker {
			worker = w
		}
	}
	return worker
}
