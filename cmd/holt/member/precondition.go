package member

import (
	"errors"
	"strings"
)

// precondition is the value of HOLT_REQUIRE_PRECONDITION, which selects the writes that require a precondition.
type precondition uint8

const (
	preconditionOptional     precondition = iota // false
	preconditionSingleWrites                     // true: a PUT or DELETE of a znode
	preconditionInTxns                           // all: also set and delete operations in transactions and pipelines
)

// Set parses the value of the flag or variable.
func (p *precondition) Set(value string) error {
	switch strings.ToLower(value) {
	case "all":
		*p = preconditionInTxns
	case "true", "t", "1", "yes":
		*p = preconditionSingleWrites
	case "false", "f", "0", "no":
		*p = preconditionOptional
	default:
		return errors.New("is not true, false or all")
	}
	return nil
}

// IsBool reports that the flag may be given without a value, which means true.
func (*precondition) IsBool() bool { return true }
