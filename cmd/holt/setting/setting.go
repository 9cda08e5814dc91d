// Package setting parses configuration values in the same way whether they come from an environment variable, a flag or
// a file. It strips the whitespace and byte-order marks that editors, shells and env files add. The errors of Read
// never include the value, which may be a secret.
package setting

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// Values of the "reads" struct tag, which selects how a setting is parsed. A field without the tag is a single word,
// and surrounding quotes are an error.
const (
	readsName   = "name"   // the consumer decides whether quotes are valid
	readsLine   = "line"   // free text, in which quotes are kept
	readsPath   = "path"   // taken verbatim; see OddPath
	readsSecret = "secret" // taken verbatim
)

// ByteOrderMark is the prefix that some editors add to UTF-8 files.
const ByteOrderMark = "\uFEFF"

// Read parses text and stores the value in field. reads is the field's "reads" tag.
func Read(text, reads string, field reflect.Value) error {
	if reads == readsPath || reads == readsSecret {
		field.SetString(text)
		return nil
	}
	if field.Kind() == reflect.Slice {
		for _, item := range List(text) {
			item, err := clean(item, reads)
			if err != nil {
				return err
			}
			field.Set(reflect.Append(field, reflect.ValueOf(item)))
		}
		return nil
	}
	text, err := clean(text, reads)
	if err != nil {
		return err
	}
	switch v := field.Addr().Interface().(type) {
	case interface{ Set(text string) error }:
		return v.Set(text)
	case *time.Duration:
		if *v, err = time.ParseDuration(text); err != nil {
			return errors.New("is not a duration such as 500ms or 10s")
		}
		return nil
	case *bool:
		return readBool(text, v)
	}
	switch {
	case field.CanInt():
		n, err := strconv.ParseInt(decimal(text), 0, field.Type().Bits())
		if err != nil {
			return errNotANumber
		}
		field.SetInt(n)
	case field.CanUint():
		n, err := strconv.ParseUint(decimal(text), 0, field.Type().Bits())
		if err != nil {
			return errNotANumber
		}
		field.SetUint(n)
	default:
		field.SetString(text)
	}
	return nil
}

var errNotANumber = errors.New("is not a whole number in range")

// Word cleans up a single-word value, such as an address.
func Word(text string) (string, error) { return clean(text, "") }

// clean strips a byte-order mark and surrounding whitespace. It rejects control characters, and quotes around a word.
func clean(text, reads string) (string, error) {
	text = strings.TrimSpace(strings.TrimPrefix(text, ByteOrderMark))
	for _, r := range text {
		if unicode.IsControl(r) {
			return "", fmt.Errorf("contains %s", controlName(r))
		}
	}
	if reads == "" && Quoted(text) {
		return "", errors.New("has quotes around it: remove them, because an env file makes them part of the value")
	}
	return text, nil
}

// controlName describes a control character for an error message.
func controlName(r rune) string {
	switch r {
	case '\t':
		return "a tab"
	case '\n':
		return "a line feed"
	case '\r':
		return "a carriage return"
	case 0x1b:
		return "an escape character"
	}
	return fmt.Sprintf("the control character %U", r)
}

// Quoted reports whether s is enclosed in matching quotes.
func Quoted(s string) bool {
	return len(s) > 1 && (s[0] == '"' || s[0] == '\'') && s[len(s)-1] == s[0]
}

// List splits a comma-separated list. It trims each item and drops empty ones.
func List(text string) (items []string) {
	for item := range strings.SplitSeq(strings.TrimPrefix(text, ByteOrderMark), ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// decimal strips leading zeros, so that 010 is ten rather than an octal eight. A prefix such as 0x is kept.
func decimal(s string) string {
	sign := ""
	if s != "" && (s[0] == '-' || s[0] == '+') {
		sign, s = s[:1], s[1:]
	}
	for len(s) > 1 && s[0] == '0' && '0' <= s[1] && s[1] <= '9' {
		s = s[1:]
	}
	return sign + s
}

func readBool(text string, v *bool) (err error) {
	switch strings.ToLower(text) {
	case "yes":
		*v = true
	case "no":
		*v = false
	default:
		if *v, err = strconv.ParseBool(text); err != nil {
			return errors.New("is not true or false")
		}
	}
	return nil
}
