package wire

// Found is a line of the response to GET /v1/find{path}: a znode that matches the search. If the match is in the data,
// Offset is its byte offset, and Excerpt is the surrounding text.
type Found struct {
	Path    string `json:"path"`
	In      string `json:"in"` // "name" or "data"
	Offset  int64  `json:"offset,omitempty"`
	Excerpt string `json:"excerpt,omitempty"`
}

// FindEnd is the last line of the response to GET /v1/find{path}. A response without it was cut off. If there may be
// more matches, Next is the path to pass as the after parameter.
type FindEnd struct {
	Looked int64  `json:"looked"` // the number of znodes searched
	Found  int64  `json:"found"`
	Next   string `json:"next"`
}
