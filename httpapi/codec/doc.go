// Package codec encodes and decodes the most frequent JSON of the HTTP API, and the text of event streams, without
// reflection.
//
// The Append functions append znodes, results and events to a buffer, in the formats that package wire defines. Tests
// compare their output with that of encoding/json.
//
// The Scan functions are fast paths for typical lines of pipelines and tree imports. If one returns false, the caller
// must fall back to wire.Decode. If it returns true, the result is the one that wire.Decode would give, which fuzz
// tests verify. All other JSON goes through encoding/json and wire.Decode.
//
// The package also has the checks of input that the server shares with package treeline, such as DecodeData. Their errors have the
// type *Error. NewProblem gives every error code its HTTP status and title.
package codec
