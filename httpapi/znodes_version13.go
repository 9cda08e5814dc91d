package httpapi

import (
	"strings"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// At cluster version 13, a put can lose a race with another client.

// suggestRepeat adds the other cause of a refused put in a pipeline, whose lines are not always proposed again after a race.
func (req *request) suggestRepeat(p *problem) *problem {
	if p.Code == wire.NodeExists && req.api.service.MayBeAtVersion13() {
		const race = "if it lost a race with a client that created the znode, repeat the line, and otherwise "
		p.Detail = strings.Replace(p.Detail, putRefused, putRefused+race, 1)
	}
	return p
}

// explainDeletedTarget explains p if the znode of a put was deleted after the put had been judged, and reports whether it was.
func explainDeletedTarget(p *problem, code znode.Code, put *znode.Op) bool {
	if code != znode.BadVersion && (code != znode.NoNode || p.Path != put.Path.String()) {
		return false
	}
	p.Detail = "another client deleted " + p.Path + " while the put was in flight, so nothing was written; repeat the put"
	return true
}
