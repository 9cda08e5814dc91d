package yamlfile

import (
	"encoding/json"
	"strings"

	"go.yaml.in/yaml/v3"
)

// JSONScanner splits valid JSON into tokens, without the allocations of json.Decoder.
type JSONScanner struct {
	// Rest is the text that has not been read.
	Rest  string
	lines int // the line breaks that have been read
}

func (s *JSONScanner) skipSeparators() {
	for ; s.Rest[0] <= ' ' || s.Rest[0] == ',' || s.Rest[0] == ':'; s.Rest = s.Rest[1:] {
		if s.Rest[0] == '\n' {
			s.lines++
		}
	}
}

// Next returns the text of the next key, scalar or opening bracket, which must exist.
func (s *JSONScanner) Next() string {
	s.skipSeparators()
	end := 1
	switch s.Rest[0] {
	case '[', '{':
	case '"':
		for ; s.Rest[end] != '"'; end++ {
			if s.Rest[end] == '\\' {
				end++
			}
		}
		end++
	default:
		if end = strings.IndexAny(s.Rest, ",]} \t\r\n"); end < 0 {
			end = len(s.Rest)
		}
	}
	token := s.Rest[:end]
	s.Rest = s.Rest[end:]
	return token
}

// More reports whether the current list or object has another element. If not, it reads the closing bracket.
func (s *JSONScanner) More() bool {
	s.skipSeparators()
	if s.Rest[0] != ']' && s.Rest[0] != '}' {
		return true
	}
	s.Rest = s.Rest[1:]
	return false
}

// Unquote decodes a valid JSON string. ok is false if it has half of a surrogate pair.
func Unquote(token string) (text string, ok bool) {
	if !strings.Contains(token, `\`) {
		return token[1 : len(token)-1], true
	}
	var decoded string
	_ = json.Unmarshal([]byte(token), &decoded)
	replaced := strings.Count(decoded, "\ufffd") - strings.Count(token, "\ufffd")
	return decoded, replaced == 0 || replaced == strings.Count(strings.ToLower(strings.ReplaceAll(token, `\\`, "")), `\ufffd`)
}

// IsJSON reports whether Parse has read n as JSON. Only the YAML library records columns.
func IsJSON(n *yaml.Node) bool { return n.Column == 0 }

// node converts the next value to a node. The YAML library cannot, because it rejects surrogate pairs and long keys.
func (s *JSONScanner) node() (*yaml.Node, error) {
	token := s.Next()
	n := &yaml.Node{Kind: yaml.ScalarNode, Line: s.lines + 1}
	switch token[0] {
	case '"':
		text, ok := Unquote(token)
		if !ok {
			return nil, ErrorAt(n, "the string has half of a surrogate pair")
		}
		n.Value = text
		n.Style = yaml.DoubleQuotedStyle
	case '[', '{':
		n.Kind = yaml.SequenceNode
		if token == "{" {
			n.Kind = yaml.MappingNode
		}
		for s.More() {
			child, err := s.node()
			if err != nil {
				return nil, err
			}
			n.Content = append(n.Content, child)
		}
	default:
		n.Value = token
	}
	return n, nil
}
