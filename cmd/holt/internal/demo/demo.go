// Package demo implements the master-worker system that is often used to explain ZooKeeper, and a scenario that injects
// failures into it. A master assigns tasks to workers, and a backup master is ready to take over. Any of them may crash
// or be partitioned.
//
// All shared state is in the tree, in the conventional layout:
//
//	/master            the election of the master
//	/workers/NAME      an ephemeral znode for each live worker
//	/tasks/TASK        a task that has not been completed
//	/assign/NAME/TASK  the assignment of a task to a worker
//	/status/TASK       the completion mark of a task
//
// In addition, a worker holds the lock /locks/TASK while it runs a task, and /ledger is the protected resource. The
// ledger gets one child for each completed task, so it shows whether a task ran twice.
package demo

import (
	"context"
	"errors"
	"time"

	"holt/httpapi/client"
	"holt/internal/base/background"
)

const (
	masters = "/master"
	workers = "/workers"
	tasks   = "/tasks"
	assign  = "/assign"
	status  = "/status"
	locks   = "/locks"
	ledger  = "/ledger"

	donePrefix = "done by "  // prefix of a completion mark's data, followed by the worker's name
	worksOn    = "works on " // prefix of the line that a worker prints when it starts a task
)

const (
	// sessionTimeout is the time until a dead process's work is taken over. It is the shortest timeout that members
	// allow by default.
	sessionTimeout = 2 * time.Second
	// pollInterval is how long a worker waits for tasks before it checks that its session is still alive.
	pollInterval = time.Second
	// Patience is the clients' request timeout. It is longer than any partition in the demo.
	Patience = time.Minute
	// retryDelay is the delay before a failed operation is retried.
	retryDelay = 200 * time.Millisecond
)

// runSessions calls live repeatedly, once per session, until ctx is done.
func runSessions(ctx context.Context, say func(string, ...any), live func(context.Context) error) {
	for ctx.Err() == nil {
		switch err := live(ctx); {
		case ctx.Err() != nil:
		case errors.Is(err, client.SessionExpired):
			say("session expired; opening a new one")
		case err != nil:
			say("restarting after an error: %v", err)
		}
		background.Sleep(ctx, retryDelay)
	}
}
