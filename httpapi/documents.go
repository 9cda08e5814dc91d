package httpapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
	"holt/sessions/document"
	"holt/sessions/limits"
	"holt/sessions/service"
)

const (
	// MaxDocumentBodyBytes bounds the body of a PUT of a document.
	MaxDocumentBodyBytes = 1 << 20
	// maxDocumentValues is as many values as such a body can have without aliases.
	maxDocumentValues = MaxDocumentBodyBytes / len("0,")
	// parsedZnodeBytes is the memory of a znode in a parsed document, besides its path and data.
	parsedZnodeBytes = 128

	uploadAdvice = wire.HTTPAdvice + "send a file with curl -T FILE, because -d @FILE removes its newlines"
)

// getDocument handles GET /v1/documents{path}.
func (a *API) getDocument(req *request) error {
	path, err := req.znodePath()
	if err != nil {
		return err
	}
	var format document.Format
	if format.YAML, err = req.query.either("format", "json", "yaml"); err != nil {
		return err
	}
	if format.Text, err = req.query.either("values", "typed", "text"); err != nil {
		return err
	}
	known, err := req.knownVersions(documentAspect)
	if err != nil {
		return err
	}
	d, err := req.readDocument(path, format, &known)
	if err != nil {
		return err
	}
	if d.Tag.Znodes == 0 {
		return newProblem(wire.NoNode, "znode "+path.String()+" does not exist or is ephemeral").atPath(path, d.Zxid)
	}
	req.setZxid(d.Zxid)
	req.Header()["ETag"] = []string{d.Tag.String()}
	if known.includeDocument(d.Tag) {
		return req.notModified()
	}
	if err := req.reserveResponse(len(d.Body)); err != nil {
		return err
	}
	if format.YAML {
		return req.writeWhole(http.StatusOK, typeYAML, d.Body)
	}
	return req.writeJSON(http.StatusOK, d.Body)
}

// readDocument returns the document in the state that the request selects, after the long poll if there is one.
func (req *request) readDocument(path znode.Path, format document.Format, known *knownVersions) (*service.Document, error) {
	if req.readsPast() {
		if err := req.claim.Acquire(limits.TreeReads, 1); err != nil {
			return nil, err
		}
		_, past, err := req.readPast(path, znode.Scope{Depth: service.AnyDepth, MaxZnodes: znode.MaxDocumentZnodes})
		if err != nil {
			return nil, err
		}
		return past.Document(path, format, known.includeDocument)
	}
	reader := req.api.service.OpenDocument(path, format)
	defer reader.Close()
	v, err := req.read()
	if err != nil {
		return nil, err
	}
	if !req.mayPoll() {
		return reader.Read(v, v.Zxid, known.includeDocument)
	}
	p, err := req.newPoll(path, documentAspect)
	if err != nil {
		return nil, err
	}
	p.reader = reader
	if v, err = p.run(v); err != nil || p.changed != nil {
		return p.changed, err
	}
	return &service.Document{Zxid: v.Zxid, Tag: p.unchanged}, nil
}

// putDocument handles PUT /v1/documents{path}.
func (a *API) putDocument(req *request) error {
	w, err := req.documentWrite()
	if err != nil {
		return err
	}
	r, err := a.service.WriteDocument(req.writeContext(), &req.caller, w)
	if err != nil {
		req.markReplayed(nil, err)
		if service.ErrorOf(err).Code == service.NodeExists {
			p := problemOf(err)
			p.Status = http.StatusPreconditionFailed
			return p
		}
		return err
	}
	req.markReplayed(r.Result, nil)
	if r.Code != znode.OK {
		return req.rejection(r.Result)
	}
	req.setZxid(r.Zxid)
	if r.Tag != nil {
		req.Header()["ETag"] = []string{r.Tag.String()}
	}
	written := wire.DocumentWritten{Zxid: uint64(r.Zxid), Warnings: w.Source.Warnings}
	if r.Plan != nil {
		written.Changes = make([]wire.DocumentChange, len(r.Plan.Steps))
		for i, step := range r.Plan.Steps {
			written.Changes[i] = wire.DocumentChange{Action: string(step.Action), Path: step.Path.String()}
		}
		if _, hasACL := req.query.get("acl"); r.Plan.Exposed != "" && !hasACL {
			written.Warnings = append(written.Warnings, "ACLs are not inherited, so new znodes such as "+r.Plan.Exposed+
				" are open to everyone unless a policy protects them")
		} else if r.Plan.StaysOpen != "" && hasACL {
			written.Warnings = append(written.Warnings, "acl applies only to new znodes, so existing ones such as "+r.Plan.StaysOpen+
				" keep their open ACL")
		}
	}
	return req.writeValue(http.StatusOK, &written)
}

// documentWrite parses a PUT of a document.
func (req *request) documentWrite() (*service.DocumentWrite, error) {
	path, err := req.znodePath()
	if err != nil {
		return nil, err
	}
	w := &service.DocumentWrite{Key: req.key, Reserve: req.reserveResponse}
	if w.Prune, err = req.query.flag("prune"); err != nil {
		return nil, err
	}
	if w.DryRun, err = req.query.flag("dry_run"); err != nil {
		return nil, err
	}
	if w.ACL, err = req.aclParameter(); err != nil {
		return nil, err
	}
	if err := req.documentPrecondition(path, w); err != nil {
		return nil, err
	}
	if w.Source, w.Text, err = req.documentBody(path); err != nil {
		return nil, err
	}
	return w, req.parseSeenZxid()
}

func (req *request) documentPrecondition(path znode.Path, w *service.DocumentWrite) error {
	pre, err := req.unparsedPrecondition()
	switch {
	case err != nil:
	case pre.absent:
		w.Absent = true
	case slices.Equal(pre.match, []string{"*"}):
		w.Exists = true
	case pre.exists:
		w.Match, err = parseDocumentTags("If-Match", pre.match)
	case req.api.cfg.RequirePrecondition && !w.DryRun:
		return putNeedsPrecondition(path)
	}
	return err
}

// documentBody parses the body as the subtree at path. It also returns a text that determines that subtree.
func (req *request) documentBody(path znode.Path) (tree *document.Tree, text string, err error) {
	media, _, _ := strings.Cut(strings.ToLower(req.r.Header.Get("Content-Type")), ";")
	options := document.Options{
		OnlyJSON: media == "application/json", MaxBytes: service.MaxDocumentBytes, MaxValues: maxDocumentValues, MaxZnodes: znode.MaxDocumentZnodes,
	}
	if options.ListsAsChildren, err = req.query.either("lists", "json", "children"); err != nil {
		return nil, "", err
	}
	const useApply = "; use 'holt apply' for a larger document"
	body, err := req.body(MaxDocumentBodyBytes)
	if p, ok := errors.AsType[*problem](err); ok && p.Code == wire.TooLarge {
		p.Detail += useApply
	}
	if err != nil {
		return nil, "", err
	}
	// A parse takes up to two hundred times the memory of its text, and aliases can make even a small text expensive.
	// It can last a second, so unlike in beginCompute, the wait for a turn has a limit.
	if err := req.claim.Wait(req.r.Context(), limits.Compute, 1); err != nil {
		return nil, "", err
	}
	tree, err = document.Parse([]byte(body), path, options)
	req.endCompute()
	mayBeJoined := media == "application/x-www-form-urlencoded" && !strings.Contains(body, "\n") && !json.Valid([]byte(body))
	switch limit, exceeded := errors.AsType[*document.LimitError](err); {
	case exceeded:
		return nil, "", tooLargeProblem(err.Error()+useApply, limit.Limit, -1)
	case err != nil && (mayBeJoined || media == "multipart/form-data"):
		return nil, "", badArguments(err.Error() + uploadAdvice)
	case err != nil:
		return nil, "", badArguments(err.Error())
	case !tree.IsCollection:
		return nil, "", badArguments("the document is empty, or is a single value instead of a mapping" + uploadAdvice)
	case mayBeJoined && (strings.HasPrefix(body, "---") || strings.Contains(body, " #") || strings.Contains(body, "# ")):
		return nil, "", badArguments("the lines of the document seem to have been joined" + uploadAdvice)
	}
	err = req.reserveBody(len(body) + tree.Bytes + len(tree.Znodes)*parsedZnodeBytes)
	return tree, fmt.Sprint(options.ListsAsChildren, body), err
}
