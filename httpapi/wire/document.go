package wire

import "encoding/json"

// DocumentWritten is the response to PUT and PATCH /v1/documents{path}.
type DocumentWritten struct {
	// Zxid is that of the transaction, or of the state that was compared if there was none.
	Zxid uint64 `json:"zxid"`
	// Transaction is the zxid to undo. It is 0 if nothing was written.
	Transaction uint64 `json:"transaction,omitempty"`
	// Changes lists parents before their children. It is nil in the replay of an earlier request.
	Changes  []DocumentChange `json:"changes,omitzero"`
	Warnings []string         `json:"warnings,omitempty"`
	// Base is the base with which a PATCH makes the changes of a PUT. Only a dry run with include=data has it.
	Base json.RawMessage `json:"base,omitempty"`
}

// DocumentChange is one step of a write of a document.
type DocumentChange struct {
	Action string `json:"action"` // add, change or remove
	Path   string `json:"path"`

	// Only a dry run with include=data has the values, and the types with which they are read.
	Old      *string `json:"old,omitempty"`
	OldType  string  `json:"old_type,omitempty"`
	New      *string `json:"new,omitempty"`
	NewType  string  `json:"new_type,omitempty"`
	Encoding string  `json:"encoding,omitempty"` // base64 if either value is not UTF-8
}
