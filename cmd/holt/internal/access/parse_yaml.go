package access

import (
	"go.yaml.in/yaml/v3"

	"holt/internal/base/yamlfile"
)

// eachField calls visit with each key of a mapping and its value. A missing value is an empty mapping. what names the
// mapping in errors.
func eachField(n *yaml.Node, what string, visit func(key, value *yaml.Node) error) error {
	if yamlfile.IsNull(n) {
		return nil
	}
	if n.Kind != yaml.MappingNode {
		return errorAt(n, "%s must consist of lines of the form 'name: value'; see 'holt access export' for an example", what)
	}
	lines := make(map[string]int)
	for i := 0; i < len(n.Content); i += 2 {
		key, value := yamlfile.Resolve(n.Content[i]), yamlfile.Resolve(n.Content[i+1])
		if key.Kind != yaml.ScalarNode || key.ShortTag() == "!!merge" {
			return errorAt(key, "expected a name in %s", what)
		}
		if first, repeated := lines[key.Value]; repeated {
			return errorAt(key, "%.200q is already defined on line %d", key.Value, first)
		}
		lines[key.Value] = key.Line
		if err := visit(key, value); err != nil {
			return err
		}
	}
	return nil
}

// eachOfAtMost is eachField for a section with a limited number of keys.
func eachOfAtMost(section *yaml.Node, name string, limit int, visit func(key, value *yaml.Node) error) error {
	if len(section.Content) > 2*limit {
		return errorAt(section.Content[2*limit], "a cluster can have at most %d %s", limit, name)
	}
	return eachField(section, "the section "+name, visit)
}

// maxItems limits a list, so that aliases cannot make a small file expensive.
const maxItems = 10_000

// eachItem calls visit for each item of a list, or for a single value in its place. what describes one item.
func eachItem(n *yaml.Node, what string, visit func(item *yaml.Node) error) error {
	items := []*yaml.Node{n}
	switch {
	case yamlfile.IsNull(n):
		return nil
	case n.Kind == yaml.SequenceNode && len(n.Content) > maxItems:
		return errorAt(n, "the list has more than %d items", maxItems)
	case n.Kind == yaml.SequenceNode:
		items = n.Content
	}
	for _, item := range items {
		if item = yamlfile.Resolve(item); item.Kind != yaml.ScalarNode {
			return errorAt(item, "expected %s", what)
		}
		if err := visit(item); err != nil {
			return err
		}
	}
	return nil
}
