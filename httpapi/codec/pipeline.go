package codec

import (
	"strconv"

	"holt/httpapi/wire"
)

// AppendPipelineEnd appends a wire.PipelineEnd and a newline.
func AppendPipelineEnd(b []byte, end *wire.PipelineEnd) []byte {
	b = strconv.AppendUint(append(b, `{"ended":true,"answered":`...), end.Answered, 10)
	b = append(append(b, `,"code":"`...), end.Code...)
	b = strconv.AppendInt(append(b, `","status":`...), int64(end.Status), 10)
	b = AppendString(append(b, `,"detail":`...), end.Detail)
	if end.Reason != "" {
		b = AppendString(append(b, `,"reason":`...), end.Reason)
	}
	return append(b, '}', '\n')
}

// AppendRefusal appends the fields that follow the id in the wire.PipelineResult of a failed line.
func AppendRefusal(b []byte, p *wire.Problem, replayed bool) []byte {
	b = strconv.AppendUint(append(b, `,"zxid":`...), p.Zxid, 10)
	b = append(append(append(b, `,"code":"`...), p.Code...), '"')
	if replayed {
		b = append(b, `,"replayed":true`...)
	}
	b = strconv.AppendInt(append(b, `,"status":`...), int64(p.Status), 10)
	b = AppendString(append(b, `,"detail":`...), p.Detail)
	if p.Path != "" {
		b = AppendString(append(b, `,"path":`...), p.Path)
	}
	if p.Retryable {
		b = append(b, `,"retryable":true`...)
	}
	if p.Reason != "" {
		b = AppendString(append(b, `,"reason":`...), p.Reason)
	}
	if p.Done {
		b = append(b, `,"done":true`...)
	}
	if p.Evicted {
		b = append(b, `,"evicted":true`...)
	}
	b = appendOptional(b, `,"current_version":`, p.CurrentVersion)
	b = appendOptional(b, `,"limit":`, p.Limit)
	b = appendOptional(b, `,"size":`, p.Size)
	if p.Failed != nil {
		b = strconv.AppendInt(append(b, `,"failed":`...), int64(*p.Failed), 10)
	}
	return appendCodes(b, p.Results)
}

// appendOptional appends a field unless its value is nil.
func appendOptional(b []byte, name string, value *int64) []byte {
	if value == nil {
		return b
	}
	return strconv.AppendInt(append(b, name...), *value, 10)
}

// appendCodes appends the results field of a failed transaction, unless there are no results.
func appendCodes(b []byte, results []wire.TxnError) []byte {
	if len(results) == 0 {
		return b
	}
	b = append(b, `,"results":[`...)
	for i := range results {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(append(append(b, `{"code":"`...), results[i].Code...), `"}`...)
	}
	return append(b, ']')
}
