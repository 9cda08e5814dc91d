package httpapi

import (
	"math"
	"net/http"
	"net/textproto"
	"slices"
	"strconv"
	"strings"

	"holt/httpapi/wire"
	"holt/raftfsm/znode"
)

// precondition holds the If-Match and If-None-Match headers of a write. The zero value is unconditional.
type precondition struct {
	exists bool        // If-Match is present, so the znode must exist
	tags   []znode.Tag // the versions that If-Match accepts; empty for "*"
	absent bool        // If-None-Match: *
	match  []string    // If-Match as it was sent
}

func (p *precondition) asks() bool { return p.exists || p.absent }

// unmatchableTag is a tag that matches no znode.
var unmatchableTag = znode.Tag{Version: math.MaxInt64}

// precondition parses the preconditions of a PUT or DELETE of path.
func (req *request) precondition(path znode.Path) (precondition, error) {
	p, err := req.unparsedPrecondition()
	if err == nil && p.exists {
		p.tags, err = matchTags(p.match, path)
	}
	return p, err
}

// unparsedPrecondition is like precondition, but leaves the ETags of If-Match to the caller.
func (req *request) unparsedPrecondition() (precondition, error) {
	var p precondition
	match, none := req.r.Header["If-Match"], req.r.Header["If-None-Match"]
	if len(match) == 0 && len(none) == 0 {
		return p, nil
	}
	if len(none) > 0 {
		if len(none) > 1 || textproto.TrimString(none[0]) != "*" {
			return p, badArguments("If-None-Match on a write must be *, not " + quoted(strings.Join(none, ", ")))
		}
		p.absent = true
	}
	if len(match) > 0 {
		if p.absent {
			return p, badArguments("If-Match and If-None-Match: * contradict each other")
		}
		p.exists, p.match = true, match
	}
	return p, nil
}

func putNeedsPrecondition(path znode.Path) *problem {
	return newProblem(wire.PreconditionRequired, "this server requires a precondition on a PUT: If-Match to update, or If-None-Match: * to create").about(path)
}

// matchTags converts If-Match to the tags of an op. It returns no tags for "*".
func matchTags(values []string, path znode.Path) ([]znode.Tag, error) {
	if len(values) == 1 && textproto.TrimString(values[0]) == "*" {
		return nil, nil
	}
	tags := make([]znode.Tag, 0, 1)
	seen := 0
	err := eachTag(values, func(t etag) error {
		if seen++; seen > znode.MaxTags {
			return badArguments("If-Match has more than " + strconv.Itoa(znode.MaxTags) + " ETags")
		}
		tag, ok := t.tag(path)
		switch {
		case ok:
			tags = append(tags, tag)
		case !t.quoted:
			return badArguments("If-Match has " + quoted(t.opaque) + "; expected an ETag of the form \"<version>.<czxid>\", or a version")
		}
		return nil // A weak or foreign ETag is valid, but never matches.
	})
	if err == nil && len(tags) == 0 {
		tags = append(tags, unmatchableTag)
	}
	return tags, err
}

var preconditionHeaders = []string{"If-Match", "If-None-Match"}

// checkPreconditions rejects a precondition that the endpoint does not support. Ignoring it could apply a write that
// the client meant to prevent.
func (req *request) checkPreconditions() error {
	isRead := req.r.Method == http.MethodGet || req.r.Method == http.MethodHead
	for _, name := range preconditionHeaders {
		if values, ok := req.r.Header[name]; ok && !slices.Contains(req.endpoint.preconditions, name) {
			if isRead && name == "If-Match" && slices.Equal(values, []string{"*"}) {
				continue // It matches whatever the read finds, even without an ETag.
			}
			return badArguments(name + " is not supported for " + req.r.Method + " on this route")
		}
	}
	// A 412 would make a compare-and-swap loop retry forever.
	if match, ok := req.r.Header["If-Match"]; ok && strings.Trim(strings.Join(match, ""), "\", \t") == "" {
		return badArguments("If-Match is empty; check that the read of the ETag succeeded, and that no proxy removes it")
	}
	return nil
}

// checkConditional enforces Config.RequirePreconditionInTxns. It returns the index of the first unconditional put, set
// or delete.
func (a *API) checkConditional(ops []znode.Op) (failed int, err error) {
	if !a.cfg.RequirePreconditionInTxns {
		return 0, nil
	}
	checked := make(map[znode.Path]bool)
	documents := make(map[znode.Path]bool)
	for i := range ops {
		op := &ops[i]
		switch {
		case op.Kind == znode.CheckDocument:
			documents[op.Path] = true
		case len(documents) > 0 && isWithin(op.Path, documents):
		case op.Kind == znode.Check:
			checked[op.Path] = true
		case op.Kind == znode.Put && !checked[op.Path]:
			return i, newProblem(wire.PreconditionRequired, "put requires an earlier check of the same path on this server; or use create, or set with a version").about(op.Path)
		case (op.Kind == znode.Set || op.Kind == znode.Delete) && len(op.If) == 0 && !checked[op.Path]:
			return i, newProblem(wire.PreconditionRequired, op.Kind.String()+" requires version or czxid on this server, or an earlier check of the same path").about(op.Path)
		}
	}
	return 0, nil
}

// isWithin reports whether path or one of its ancestors is among the roots.
func isWithin(path znode.Path, roots map[znode.Path]bool) bool {
	return roots[path] || !path.IsRoot() && isWithin(path.Parent(), roots)
}

// knownVersions holds the versions that a client already has, according to If-None-Match on a read.
type knownVersions struct {
	of      aspect
	all     bool        // the header is "*"
	exact   []znode.Tag // the complete ETags
	bare    []int64     // the versions of the data that were given without a czxid
	foreign string      // one of the ETags that this route cannot have issued, or ""
}

// knownVersions parses If-None-Match. The comparison is weak, so it disregards W/ and the suffix that a compressing proxy
// adds, such as -gzip. An empty ETag, which curl sends until it has saved one, names no version.
func (req *request) knownVersions(of aspect) (knownVersions, error) {
	return parseVersions(req.r.Header["If-None-Match"], of)
}

// parseDocumentTags parses the ETags of a condition on a document, which has the given name. A document has the same ETag
// in every encoding, so the marks of a compressing proxy do no harm. Any other ETag is an error, because a compare-and-swap
// loop would retry forever.
func parseDocumentTags(name string, values []string) (tags []znode.DocumentTag, _ error) {
	k, err := parseVersions(values, documentAspect)
	switch {
	case err != nil:
		return nil, err
	case len(k.exact) == 0:
		return nil, badArguments(name + " must be the ETag of a document from /v1/documents, not " + quoted(k.foreign))
	case len(k.exact) > znode.MaxTags:
		return nil, badArguments(name + " has more than " + strconv.Itoa(znode.MaxTags) + " ETags")
	}
	for _, tag := range k.exact {
		tags = append(tags, tag.DocumentTag())
	}
	return tags, nil
}

func parseVersions(values []string, of aspect) (knownVersions, error) {
	k := knownVersions{of: of, all: len(values) == 1 && textproto.TrimString(values[0]) == "*"}
	if k.all {
		return k, nil
	}
	err := eachTag(values, func(t etag) error {
		text, hasPrefix := strings.CutPrefix(t.opaque, tagPrefixes[of])
		first, second, whole := strings.Cut(text, ".")
		if suffix := strings.IndexAny(second, "-;:+_"); suffix >= 0 {
			second = second[:suffix]
		}
		version, hasVersion := parseCanonical(first)
		czxid, hasCzxid := parseCanonical(second)
		switch {
		case hasPrefix && hasVersion && hasCzxid:
			k.exact = append(k.exact, znode.Tag{Version: version, Czxid: znode.Zxid(czxid)})
		case of == dataAspect && hasVersion && !whole:
			k.bare = append(k.bare, version)
		case t.opaque != "":
			k.foreign = t.opaque
		}
		return nil
	})
	return k, err
}

func (k *knownVersions) isEmpty() bool { return !k.all && len(k.exact) == 0 && len(k.bare) == 0 }

// include reports whether the client has the version with the stat s.
func (k *knownVersions) include(s *znode.Stat) bool {
	version := k.of.version(s)
	return k.all || slices.Contains(k.exact, znode.Tag{Version: version, Czxid: s.Czxid}) || slices.Contains(k.bare, version)
}

// includeDocument reports whether the client has the document with the given tag.
func (k *knownVersions) includeDocument(tag znode.DocumentTag) bool {
	return k.all && tag.Znodes > 0 || slices.Contains(k.exact, tag.Tag())
}

// includePage reports whether the client has the page of children with the given tag.
func (k *knownVersions) includePage(tag znode.Tag) bool {
	return k.all || slices.Contains(k.exact, tag)
}

// reachedBy reports whether s is provably at least as recent as all of the versions. That needs their czxids, because
// versions start again when a znode is recreated.
func (k *knownVersions) reachedBy(s *znode.Stat) bool {
	isNewer := func(t znode.Tag) bool { return t.Czxid > s.Czxid || t.Czxid == s.Czxid && t.Version > k.of.version(s) }
	return !k.all && len(k.bare) == 0 && !slices.ContainsFunc(k.exact, isNewer)
}

// isUnchanged reports whether If-None-Match names the version with the stat s.
func (req *request) isUnchanged(of aspect, s *znode.Stat) (bool, error) {
	known, err := req.knownVersions(of)
	return known.include(s), err
}

// checkMatch evaluates If-Match for a read that found n at zxid z.
func (req *request) checkMatch(of aspect, n *znode.Znode, z znode.Zxid) error {
	values := req.r.Header["If-Match"]
	if len(values) == 0 || len(values) == 1 && textproto.TrimString(values[0]) == "*" {
		return nil
	}
	stat := n.Stat()
	current := strings.Trim(of.tag(&stat), `"`)
	version, _, _ := strings.Cut(current, ".")
	if matches, err := hasStrongTag(values, current, version); matches || err != nil {
		return err
	}
	return mismatchOnRead(current, explainMismatch(values, of, n.Path(), &stat)).atPath(n.Path(), z)
}

// checkPageMatch is checkMatch for a page of the children of n, whose ETag is current. As for every other listing, the
// ETag of the names matches too.
func (req *request) checkPageMatch(current string, n *znode.Znode, z znode.Zxid) error {
	if req.checkMatch(childrenAspect, n, z) == nil {
		return nil
	}
	current = strings.Trim(current, `"`)
	if matches, err := hasStrongTag(req.r.Header["If-Match"], current); matches || err != nil {
		return err
	}
	return mismatchOnRead(current, "").atPath(n.Path(), z)
}

func mismatchOnRead(current, explanation string) *problem {
	return newProblem(wire.BadVersion, "If-Match does not match the ETag "+quoted(current)+explanation)
}

// hasStrongTag reports whether a header has a strong ETag with one of the given texts.
func hasStrongTag(values []string, texts ...string) (found bool, err error) {
	err = eachTag(values, func(t etag) error {
		found = found || !t.weak && slices.Contains(texts, t.opaque)
		return nil
	})
	return found, err
}

// explainMismatch returns a clause for the detail of a 412, given the valid If-Match header that did not match the stat s.
// It returns "" if the znode has merely changed. The caller must be allowed to read the znode.
func explainMismatch(values []string, of aspect, path znode.Path, s *znode.Stat) string {
	var ours []znode.Tag
	var foreign string
	_ = eachTag(values, func(t etag) error {
		foreign = t.opaque
		opaque, hasPrefix := strings.CutPrefix(t.opaque, tagPrefixes[of])
		t.opaque = opaque
		if tag, ok := t.tag(path); ok && hasPrefix {
			ours = append(ours, tag)
		}
		return nil
	})
	if len(ours) == 0 {
		return "; " + quoted(foreign) + " in If-Match is not an ETag of this route, so it can never match: " +
			"send the ETag of a read, and check that no proxy changes it"
	}
	return explainRecreation(ours, s)
}

// explainRecreation returns a clause for the detail of a 412 if all tags are older than the znode with the stat s, and ""
// otherwise. The versions alone can then look equal, because they start again at 0.
func explainRecreation(tags []znode.Tag, s *znode.Stat) string {
	mayBeCurrent := func(t znode.Tag) bool { return t.Czxid == 0 || t.Czxid >= s.Czxid }
	if len(tags) == 0 || slices.ContainsFunc(tags, mayBeCurrent) {
		return ""
	}
	return "; the condition has the czxid " + strconv.FormatUint(uint64(tags[0].Czxid), 10) +
		", so the znode was deleted and created again, unless the condition belongs to another path"
}

// etag is one entity tag of a header, without its quotes.
type etag struct {
	opaque string
	weak   bool
	quoted bool
}

// tag returns the data version that t denotes, by strong comparison. ok is false if it denotes none.
func (t etag) tag(path znode.Path) (tag znode.Tag, ok bool) {
	version, czxid, whole := strings.Cut(t.opaque, ".")
	v, ok := parseCanonical(version)
	if !ok || t.weak {
		return znode.Tag{}, false
	}
	tag.Version = v
	if whole {
		z, ok := parseCanonical(czxid)
		if !ok || z == 0 && !path.IsRoot() {
			return znode.Tag{}, false // Only the root has czxid 0, and a Tag with czxid 0 compares only the version.
		}
		tag.Czxid = znode.Zxid(z)
	}
	return tag, true
}

// foreignTag explains why an ETag in If-Match can never match, or returns "". Without this hint, a compare-and-swap
// loop with such an ETag would retry forever.
func (p *precondition) foreignTag(path znode.Path) (why string) {
	_ = eachTag(p.match, func(t etag) error { // The header has been parsed successfully before.
		if _, ok := t.tag(path); ok || why != "" {
			return nil
		}
		whole, _, packed := strings.Cut(strings.ReplaceAll(t.opaque, ";", "-"), "-")
		_, ours := etag{opaque: whole}.tag(path)
		_, children := etag{opaque: strings.TrimPrefix(t.opaque, "c")}.tag(path)
		const compressed = ": a proxy between the client and this server compresses responses and changes their ETags; turn its compression off" +
			" (nginx: gzip off)"
		switch {
		case t.weak:
			why = `the ETag W/"` + t.opaque + `" is weak, and a weak ETag never matches (RFC 9110, 13.1.1)` + compressed
		case packed && ours:
			why = `the ETag "` + t.opaque + `" has been altered` + compressed
		case children:
			why = `the ETag "` + t.opaque + `" belongs to a list of children, not to the data`
		}
		return nil
	})
	return why
}

// parseCanonical parses a non-negative number without a sign or leading zeros.
func parseCanonical(s string) (int64, bool) {
	if s == "" || len(s) > 1 && s[0] == '0' || s[0] == '+' || s[0] == '-' {
		return 0, false
	}
	n, err := strconv.ParseInt(s, 10, 64)
	return n, err == nil
}

// eachTag calls f for each ETag in a header. Unlike RFC 9110, it accepts ETags without quotes, because shells strip
// them so easily.
func eachTag(values []string, f func(etag) error) error {
	for _, list := range values {
		rest := list
		for {
			rest = strings.TrimLeft(rest, " \t,")
			if rest == "" {
				break
			}
			t, tail, err := cutTag(rest)
			if err != nil {
				return err
			}
			if err := f(t); err != nil {
				return err
			}
			tail = strings.TrimLeft(tail, " \t")
			if tail != "" && tail[0] != ',' {
				return badArguments("the list of ETags lacks a comma before " + quoted(tail))
			}
			rest = tail
		}
	}
	return nil
}

// cutTag parses the first ETag of a list that does not start with a space or a comma.
func cutTag(s string) (t etag, rest string, err error) {
	if s, t.weak = strings.CutPrefix(s, "W/"); s == "" || s[0] != '"' {
		end := strings.IndexAny(s, " \t,")
		if end < 0 {
			end = len(s)
		}
		t.opaque = s[:end]
		if t.opaque == "" || t.opaque == "*" || strings.Contains(t.opaque, `"`) {
			return t, "", badArguments("invalid ETag " + quoted(t.opaque))
		}
		return t, s[end:], nil
	}
	end := strings.IndexByte(s[1:], '"')
	if end < 0 {
		return t, "", badArguments("an ETag has no closing quote")
	}
	t.quoted, t.opaque = true, s[1:1+end]
	return t, s[end+2:], nil
}
