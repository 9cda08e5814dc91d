package client

import (
	"encoding/json"
	"regexp"

	"holt/httpapi/wire"
)

// nextEntry matches a comma that begins another entry. Other commas belong to the subject of a certificate.
var nextEntry = regexp.MustCompile(`,[a-z0-9]+:`)

// encodeACL converts Making.ACL to the JSON of an op. A malformed entry becomes one that the server rejects, so that it
// never leaves a znode open.
func encodeACL(text string) json.RawMessage {
	if text == "" {
		return nil
	}
	var parts []string
	start := 0
	for _, comma := range nextEntry.FindAllStringIndex(text, -1) {
		parts, start = append(parts, text[start:comma[0]]), comma[0]+1
	}
	entries, err := ParseACL(append(parts, text[start:])...)
	if err != nil {
		entries = []wire.ACLEntry{{Scheme: text}}
	}
	encoded, _ := json.Marshal(entries) // Strings can always be encoded.
	return encoded
}
