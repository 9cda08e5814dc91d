package access

import (
	"encoding/json"
	"io"

	"go.yaml.in/yaml/v3"
)

// document is the layout of a file. Both encoders sort the keys of maps, so equal rules give equal files.
type document struct {
	Users    map[string]documentUser  `json:"users" yaml:"users"`
	Policies map[string][]string      `json:"policies" yaml:"policies"`
	Quotas   map[string]documentQuota `json:"quotas" yaml:"quotas"`
}

type documentUser struct {
	Groups []string `json:"groups" yaml:"groups,flow"`
}

type documentQuota struct {
	Count *int64 `json:"count,omitempty" yaml:"count,omitempty"`
	Bytes *int64 `json:"bytes,omitempty" yaml:"bytes,omitempty"`
	Hard  bool   `json:"hard" yaml:"hard"`
}

func (r *Rules) document() *document {
	d := &document{map[string]documentUser{}, map[string][]string{}, map[string]documentQuota{}}
	for name, u := range r.Users {
		d.Users[name] = documentUser{append([]string{}, u.Groups...)}
	}
	for path, p := range r.Policies {
		d.Policies[path] = p.masked()
	}
	for path, q := range r.Quotas {
		d.Quotas[path] = documentQuota{limitOrNil(q.Count), limitOrNil(q.Bytes), q.Hard}
	}
	return d
}

// WriteYAML writes the rules as a file, without password hashes.
func (r *Rules) WriteYAML(w io.Writer) error {
	var top yaml.Node
	if err := top.Encode(r.document()); err != nil {
		return err
	}
	for _, section := range top.Content {
		for i := 0; i < len(section.Content); i += 2 {
			if key := section.Content[i]; hasInvisible(key.Value) || key.Value == "<<" {
				key.Tag, key.Style = "!!str", yaml.DoubleQuotedStyle // Parse requires quotes around these.
			}
		}
	}
	encoder := yaml.NewEncoder(w)
	encoder.SetIndent(2)
	if err := encoder.Encode(&top); err != nil {
		return err
	}
	return encoder.Close()
}

// WriteJSON is like WriteYAML, in JSON.
func (r *Rules) WriteJSON(w io.Writer) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	return encoder.Encode(r.document())
}
