package wire

// DocumentWritten is the response to PUT /v1/documents{path}.
type DocumentWritten struct {
	// Zxid is that of the transaction, or of the state that was compared if there was none.
	Zxid uint64 `json:"zxid"`
	// Changes lists parents before their children. It is nil in the replay of an earlier request.
	Changes  []DocumentChange `json:"changes,omitzero"`
	Warnings []string         `json:"warnings,omitempty"`
}

// DocumentChange is one step of a write of a document.
type DocumentChange struct {
	Action string `json:"action"` // add, change or remove
	Path   string `json:"path"`
}
