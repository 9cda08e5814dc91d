package httpapi

import (
	"net/http"
	"strconv"

	"holt/httpapi/wire"
	"holt/internal/service"
	"holt/raftfsm/znode"
)

// getChanged handles GET /v1/changed{path}. It tells a client whether its watch still owes it a message, which the silence of
// the stream cannot.
func (a *API) getChanged(req *request) error {
	path, err := req.znodePath()
	if err != nil {
		return err
	}
	text, _ := req.query.get("since")
	since, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		return badArguments("since must be a zxid, not " + quoted(text))
	}
	recursive, err := req.query.flag("recursive")
	if err != nil {
		return err
	}
	document, err := req.query.flag("document")
	if err != nil {
		return err
	}
	now, err := req.read()
	if err != nil {
		return err
	}
	filter := service.Filter{Paths: []znode.Path{path}, Recursive: recursive || document, Data: true}
	if err := now.RequireReadable(filter.Paths); err != nil {
		return err
	}
	response := wire.LastChange{Zxid: uint64(now.Zxid)}
	if last, known := now.LastChange(filter, znode.Zxid(since), document); known {
		response.Changed = new(uint64(last))
	}
	req.setZxid(now.Zxid)
	return req.writeValue(http.StatusOK, &response)
}
