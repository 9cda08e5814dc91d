package web

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// The size budget of the UI, in bytes after gzip compression. Tests enforce it. It leaves room for ordinary changes, and
// is meant to catch a large new dependency.
const (
	// MaxFirstBytes limits the files that a browser loads before it shows the tree.
	MaxFirstBytes = 208 << 10
	// MaxBytes limits all files together, except for the editor library.
	MaxBytes = 344 << 10
	// MaxLibraryBytes limits the editor library, which is loaded at the first edit.
	MaxLibraryBytes = 200 << 10
)

//go:embed static
var static embed.FS

// library is the bundle of CodeMirror and a YAML parser that codemirror/build.js produces.
//
//go:embed codemirror/codemirror.js
var library []byte

// Config describes the server to the UI. The zero value is valid.
type Config struct {
	Member   string // the name of the member that serves the UI
	Version  string // the version of holt
	Banner   Banner // shown above every view
	ReadOnly bool   // hides all controls that make changes; the API still accepts writes

	// Members returns the client URLs of all members, to which the UI may fail over. Nil disables failover.
	Members func() []string
}

// Pages serves the files of the UI. It is safe for concurrent use.
type Pages struct {
	files   map[string]*file // by path below /ui/
	members func() []string
}

// connectSelf is the policy directive that allows requests to the UI's own origin. The members' URLs are appended to it.
const connectSelf = "connect-src 'self'"

// policy is the Content Security Policy. It allows only the UI's own scripts, forbids parsing strings as HTML, and
// prevents clickjacking by forbidding frames.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; " + connectSelf + "; img-src 'self' data:; worker-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// headers are sent with every file. Browsers may cache files but must revalidate them, so the UI is never older than
// the server.
var headers = map[string][]string{
	"Cache-Control":                {"no-cache"},
	"Cross-Origin-Opener-Policy":   {"same-origin"},
	"Cross-Origin-Resource-Policy": {"same-origin"},
	"Referrer-Policy":              {"no-referrer"},
	"X-Content-Type-Options":       {"nosniff"},
}

// config is the content of config.json, which the UI reads at startup.
type config struct {
	Member       string `json:"member"`
	Version      string `json:"version"`
	Banner       string `json:"banner"`
	BannerColour Colour `json:"banner_colour"`
	ReadOnly     bool   `json:"read_only"`
}

// New loads the embedded files. It fails only if one of them has an extension without a known content type.
func New(cfg Config) (*Pages, error) {
	p := &Pages{files: map[string]*file{}, members: cfg.Members}
	if p.members == nil {
		p.members = func() []string { return nil }
	}
	configJSON, err := json.Marshal(config{cfg.Member, cfg.Version, cfg.Banner.Text, cfg.Banner.Colour, cfg.ReadOnly})
	if err != nil {
		return nil, fmt.Errorf("web: %w", err)
	}
	bodies := map[string][]byte{"codemirror.js": library, "config.json": append(configJSON, '\n')}
	err = fs.WalkDir(static, "static", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			bodies[strings.TrimPrefix(name, "static/")], err = static.ReadFile(name)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("web: %w", err)
	}
	for name, body := range bodies {
		if p.files[name], err = newFile(name, body); err != nil {
			return nil, fmt.Errorf("web: %w", err)
		}
	}
	p.files[""] = p.files["index.html"]
	return p, nil
}

// Serve handles a GET or HEAD request for the named file below /ui/. The empty name is index.html. If there is no such
// file, Serve returns false and writes nothing.
func (p *Pages) Serve(w http.ResponseWriter, r *http.Request, name string) bool {
	f := p.files[name]
	if f == nil {
		return false
	}
	h := w.Header()
	maps.Copy(h, headers)
	h.Add("Vary", "Accept-Encoding")
	// Browsers cache the policy together with the file, so the ETag must change when the members do.
	policy, policyHash := p.policy()
	h.Set("Content-Security-Policy", policy)
	version, gzipped := f.hash+policyHash, acceptsGzip(r.Header["Accept-Encoding"])
	if gzipped {
		version += "-gzip"
	}
	etag := `"` + version + `"`
	h.Set("Etag", etag)
	if matchesETag(r.Header["If-None-Match"], etag) {
		w.WriteHeader(http.StatusNotModified)
		return true
	}
	body := f.body
	if gzipped {
		body = f.gzipped()
		h.Set("Content-Encoding", "gzip")
	}
	h.Set("Content-Type", f.contentType)
	h.Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(http.StatusOK)
	if r.Method != http.MethodHead {
		_, _ = w.Write(body) // an error means that the client has disconnected
	}
	return true
}

// plainOrigin matches the URLs that are safe to put in a policy. Any other character could inject a directive.
var plainOrigin = regexp.MustCompile(`^https?://[A-Za-z0-9.:\[\]-]+$`)

// policy returns the Content Security Policy, extended to allow requests to the members, and an ETag suffix that
// identifies the members. The suffix is empty if there are none.
func (p *Pages) policy() (text, etagSuffix string) {
	var origins []string
	for _, u := range p.members() {
		if u = strings.TrimRight(u, "/"); plainOrigin.MatchString(u) {
			origins = append(origins, u)
		}
	}
	if len(origins) == 0 {
		return policy, ""
	}
	slices.Sort(origins)
	list := strings.Join(origins, " ")
	hash := sha256.Sum256([]byte(list))
	return strings.Replace(policy, connectSelf, connectSelf+" "+list, 1), "-" + hex.EncodeToString(hash[:4])
}
