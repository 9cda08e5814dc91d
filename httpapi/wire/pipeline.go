package wire

import "encoding/json"

// CheckedLines is the media type of a pipeline whose lines have the form "NUMBER SUM JSON": the line number, starting
// at 1; the CRC-32C of the JSON, as eight hexadecimal digits; and a PipelineLine. The pipeline ends with the reason Gap
// at the first line whose number or checksum is wrong.
const CheckedLines = "application/vnd.holt.checked-lines"

// Gap is the Reason of a PipelineEnd if a line was lost or corrupted in transit.
const Gap = "gap"

// Cut is the Reason of a PipelineEnd if a line ended in the middle of a JSON value.
const Cut = "cut"

// PipelineLine is one line of the body of POST /v1/pipeline. It contains either a single Op or a transaction in Txn,
// but not both.
type PipelineLine struct {
	// ID is any JSON string, number or boolean. The result repeats it exactly as it was written.
	ID json.RawMessage `json:"id,omitempty"`
	// Key is the idempotency key of this line.
	Key *string `json:"idempotency_key,omitempty"`
	Op
	Txn []Op `json:"txn,omitempty"`
}

// PipelineResult is the result of one pipeline line. On success, Code is "ok", and either Result (for a single op) or
// Results (for a transaction) is set. On failure, Code is the error code, and the relevant fields of Problem are set.
type PipelineResult struct {
	// Line is the number of the request line, starting at 1. Empty lines are counted, but get no result.
	Line uint64          `json:"line"`
	ID   json.RawMessage `json:"id,omitempty"` // absent if the line had no readable ID
	// Zxid is the zxid of the transaction if the line was applied. Otherwise, it has the same meaning as in Problem.
	Zxid     uint64 `json:"zxid"`
	Code     Code   `json:"code"`
	Replayed bool   `json:"replayed,omitempty"` // the result is the stored outcome of an earlier attempt

	Result *TxnResult `json:"result,omitempty"`
	// Results is a list of TxnResult, or a list of TxnError if the line failed.
	Results json.RawMessage `json:"results,omitempty"`

	Status         int    `json:"status,omitempty"`
	Detail         string `json:"detail,omitempty"`
	Path           string `json:"path,omitempty"`
	Retryable      bool   `json:"retryable,omitempty"`
	CurrentVersion *int64 `json:"current_version,omitempty"`
	Reason         string `json:"reason,omitempty"`
	Done           bool   `json:"done,omitempty"`
	Evicted        bool   `json:"evicted,omitempty"`
	Limit          *int64 `json:"limit,omitempty"`
	Size           *int64 `json:"size,omitempty"`
	Failed         *int   `json:"failed,omitempty"`
}

// PipelineEnd is the last line of the response if the pipeline ended before its request did. Every non-empty line up to
// and including Answered has a result, and no later line was or will be applied.
type PipelineEnd struct {
	Ended    bool   `json:"ended"` // always true
	Answered uint64 `json:"answered"`
	Code     Code   `json:"code"`
	Status   int    `json:"status"`
	Detail   string `json:"detail"`
	Reason   string `json:"reason,omitempty"` // Gap, Cut or empty
}
