package raftfsm

import (
	"encoding/binary"
	"errors"

	"github.com/hashicorp/raft"

	"holt/raftfsm/journal"
)

// Flags in the response to an append.
const (
	appendSucceeded = 1 << iota
	appendNoRetryBackoff
	appendClientsWaiting
)

var errMalformedAppend = errors.New("malformed append")

// appendEncoder encodes the payload of a kindAppend frame in parts, so that the data of the entries is not copied.
// docs/design/format-peer.md gives the format.
type appendEncoder struct {
	heads []byte
	parts [][]byte
}

// encode returns the parts of the payload, which are valid until the next call.
func (a *appendEncoder) encode(req *raft.AppendEntriesRequest) [][]byte {
	a.heads = appendRequestHead(a.heads[:0], req)
	a.parts = append(a.parts[:0], a.heads)
	for _, e := range req.Entries {
		start := len(a.heads)
		a.heads = journal.AppendEntryHead(a.heads, e)
		a.parts = append(a.parts, a.heads[start:], e.Data, e.Extensions)
	}
	return a.parts
}

// appendRequestHead appends the part of the payload that precedes the entries.
func appendRequestHead(b []byte, req *raft.AppendEntriesRequest) []byte {
	for _, v := range [...]uint64{
		uint64(len(req.Entries)), req.Term, req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex,
		uint64(req.ProtocolVersion), uint64(len(req.ID)), uint64(len(req.Addr)),
	} {
		b = binary.AppendUvarint(b, v)
	}
	return append(append(b, req.ID...), req.Addr...)
}

// decodeAppend is the inverse of appendEncoder.encode. The result shares memory with b.
func decodeAppend(b []byte) (*raft.AppendEntriesRequest, error) {
	nums, b, ok := uvarints(b, 8)
	if !ok {
		return nil, errMalformedAppend
	}
	count, id, addr := nums[0], nums[6], nums[7]
	if id > uint64(len(b)) || addr > uint64(len(b))-id {
		return nil, errMalformedAppend
	}
	req := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersion(nums[5]), ID: b[:id:id], Addr: b[id : id+addr : id+addr]},
		Term:      nums[1], PrevLogEntry: nums[2], PrevLogTerm: nums[3], LeaderCommitIndex: nums[4],
	}
	for b = b[id+addr:]; len(b) > 0; {
		e, size := journal.ReadEntry(b)
		if size == 0 {
			return nil, errMalformedAppend
		}
		req.Entries, b = append(req.Entries, &e), b[size:]
	}
	if uint64(len(req.Entries)) != count {
		return nil, errMalformedAppend
	}
	return req, nil
}

// encodeAppendResponse returns the response to a kindAppend call.
func encodeAppendResponse(resp *raft.AppendEntriesResponse, clientsWaiting bool) []byte {
	var flags uint64
	if resp.Success {
		flags |= appendSucceeded
	}
	if resp.NoRetryBackoff {
		flags |= appendNoRetryBackoff
	}
	if clientsWaiting {
		flags |= appendClientsWaiting
	}
	b := binary.AppendUvarint(make([]byte, 0, 1+2*binary.MaxVarintLen64), flags)
	return binary.AppendUvarint(binary.AppendUvarint(b, resp.Term), resp.LastLog)
}

// decodeAppendResponse is the inverse of encodeAppendResponse.
func decodeAppendResponse(b []byte, resp *raft.AppendEntriesResponse) (clientsWaiting bool, err error) {
	nums, _, ok := uvarints(b, 3)
	if !ok {
		return false, errMalformedAppend
	}
	flags := nums[0]
	*resp = raft.AppendEntriesResponse{
		Term: nums[1], LastLog: nums[2], Success: flags&appendSucceeded != 0, NoRetryBackoff: flags&appendNoRetryBackoff != 0,
	}
	return flags&appendClientsWaiting != 0, nil
}
