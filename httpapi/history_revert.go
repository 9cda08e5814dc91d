package httpapi

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/sessions/limits"
	"holt/sessions/service"
)

// revertedChangeBytes is the size of a wire.RevertedChange in JSON, without its path.
const revertedChangeBytes = len(`{"op":"set_acl","path":""},`)

// postRevert handles POST /v1/revert{path}.
func (a *API) postRevert(req *request) error {
	want, dryRun, err := req.revertRequest()
	if err != nil {
		return err
	}
	if a.cfg.RequirePrecondition && !dryRun && want.UnchangedSince == nil {
		return newProblem(wire.PreconditionRequired, "this server requires unchanged_since on a revert; use the zxid of a dry run").about(want.Path)
	}
	if err := req.claim.Acquire(limits.TreeReads, 1); err != nil {
		return err
	}
	plan, err := a.service.PlanRevert(req.r.Context(), &req.caller, want)
	if err != nil {
		return err
	}
	result, size := describeRevert(want.Path, plan, dryRun), 0
	for _, change := range result.Changes {
		size += len(change.Path) + revertedChangeBytes
	}
	if err := req.reserveResponse(size); err != nil {
		return err
	}
	if !dryRun {
		rejected, err := a.service.ApplyRevert(req.r.Context(), &req.caller, plan)
		req.setWriteDeadline(time.Now().Add(a.cfg.AnswerTimeout))
		if err != nil {
			return explainFailedRevert(problemOf(err), plan)
		}
		if rejected != nil {
			return explainFailedRevert(req.rejection(rejected), plan)
		}
	}
	req.setZxid(plan.Zxid)
	result.Zxid = uint64(plan.Zxid)
	return req.writeValue(http.StatusOK, result)
}

func (req *request) revertRequest() (r service.RevertRequest, dryRun bool, err error) {
	if r.Path, err = req.znodePath(); err != nil {
		return r, false, err
	}
	if r.To, err = req.pastState("to"); err != nil {
		return r, false, err
	}
	if r.Recursive, err = req.query.flag("recursive"); err != nil {
		return r, false, err
	}
	if text, ok := req.query.get("unchanged_since"); ok {
		z, err := strconv.ParseUint(text, 10, 63)
		if err != nil {
			return r, false, badArguments("unchanged_since must be a zxid, not " + quoted(text))
		}
		r.UnchangedSince = new(znode.Zxid(z))
	}
	if dryRun, err = req.query.flag("dry_run"); err != nil {
		return r, false, err
	}
	return r, dryRun, req.parseSeenZxid()
}

// explainFailedRevert adds the progress of a revert to its problem. A retryable code would claim that nothing was
// applied, so it is replaced once that is untrue.
func explainFailedRevert(p *problem, plan *service.Revert) *problem {
	switch {
	case p.Code == wire.OutcomeUnknown:
		p.Detail = "the outcome of a transaction of the revert is unknown"
	case plan.Applied == 0:
		return p
	case p.Retryable:
		p = newProblem(wire.OutcomeUnknown, p.Detail)
	}
	p.Applied = &plan.Applied
	p.Detail += fmt.Sprintf("; %d of %d changes had been applied before, and repeating the revert applies the rest", plan.Applied, plan.Changes)
	return p
}

func describeRevert(path znode.Path, plan *service.Revert, dryRun bool) *wire.Reverted {
	r := &wire.Reverted{
		Path: path.String(), DryRun: dryRun, Transactions: len(plan.Transactions),
		Changes: make([]wire.RevertedChange, 0, plan.Changes),
	}
	for _, ops := range plan.Transactions {
		for i, op := range ops {
			switch {
			case op.Kind == znode.Raise:
				continue
			case op.Kind == znode.Create:
				r.Created++
			case op.Kind == znode.Delete:
				r.Deleted++
			case i == 0 || ops[i-1].Path != op.Path:
				r.Updated++
			}
			r.Changes = append(r.Changes, wire.RevertedChange{Op: op.Kind.String(), Path: op.Path.String()})
		}
	}
	return r
}
