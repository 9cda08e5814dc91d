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

	"holt/internal/base/textfile"
	"holt/internal/base/units"
)

// Values of the "reads" struct tag, which selects how a setting is parsed. A field without the tag is a single word,
// and surrounding quotes are an error.
const (
	readsName   = "name"   // the consumer decides whether quotes are valid
	readsLine   = "line"   // free text, in which quotes are kept
	readsLines  = "lines"  // free text that may span lines; taken verbatim
	readsPath   = "path"   // taken verbatim; see OddPath
	readsSize   = "size"   // an integer that counts bytes; see ParseSize
	readsSecret = "secret" // taken verbatim
)

// setter is implemented by the types that parse their own values.
type setter interface{ Set(text string) error }

// Read parses text and stores the value in field. reads is the field's "reads" tag.
func Read(text, reads string, field reflect.Value) error {
	if field.Kind() == reflect.Slice {
		items, err := cleanList(text, reads)
		for _, item := range items {
			field.Set(reflect.Append(field, reflect.ValueOf(item)))
		}
		return err
	}
	text, err := Normalize(text, reads, field.Type())
	if err != nil {
		return err
	}
	if err := parse(text, field); err != nil {
		return Explain(err, field.Type())
	}
	return nil
}

// Normalize rewrites the text of a value of type t so that the parsers of the standard library, which envconfig uses,
// give it the documented meaning: " 010" becomes "10", "yes" becomes "true", "1d" becomes "24h0m0s", and "a, b,"
// becomes "a,b". It rejects control characters and misplaced quotes, but not every value that cannot be parsed.
func Normalize(text, reads string, t reflect.Type) (string, error) {
	if reads == readsPath || reads == readsSecret || reads == readsLines {
		return text, nil
	}
	if t.Kind() == reflect.Slice {
		items, err := cleanList(text, reads)
		return strings.Join(items, ","), err
	}
	text, err := clean(text, reads)
	if err != nil {
		return "", err
	}
	value := reflect.New(t)
	switch value.Interface().(type) {
	case setter:
		return text, nil
	case *time.Duration:
		d, err := ParseDuration(text)
		return d.String(), err
	case *bool:
		return boolean(text), nil
	}
	if reads == readsSize {
		n, err := ParseSize(text)
		return strconv.FormatInt(n, 10), err
	}
	if value.Elem().CanInt() || value.Elem().CanUint() {
		return decimal(text), nil
	}
	return text, nil
}

// parse stores normalized text in field.
func parse(text string, field reflect.Value) (err error) {
	switch v := field.Addr().Interface().(type) {
	case setter:
		return v.Set(text)
	case *time.Duration:
		*v, err = time.ParseDuration(text)
		return err
	case *bool:
		*v, err = strconv.ParseBool(text)
		return err
	}
	switch {
	case field.CanInt():
		n, err := strconv.ParseInt(text, 0, field.Type().Bits())
		if err != nil {
			return err
		}
		field.SetInt(n)
	case field.CanUint():
		n, err := strconv.ParseUint(text, 0, field.Type().Bits())
		if err != nil {
			return err
		}
		field.SetUint(n)
	default:
		field.SetString(text)
	}
	return nil
}

// Explain replaces the error from parsing a value of type t with one that says what is expected and omits the value.
func Explain(err error, t reflect.Type) error {
	switch reflect.New(t).Interface().(type) {
	case setter:
		return err
	case *time.Duration:
		return units.ErrNotDuration
	case *bool:
		return errors.New("is not true or false")
	}
	return errors.New("is not a whole number in range")
}

// Word cleans up a single-word value, such as an address.
func Word(text string) (string, error) { return clean(text, "") }

// clean strips a byte-order mark and surrounding whitespace. It rejects control characters, and quotes around a word.
func clean(text, reads string) (string, error) {
	text = strings.TrimSpace(strings.TrimPrefix(text, textfile.ByteOrderMark))
	for _, r := range text {
		if unicode.IsControl(r) {
			return "", fmt.Errorf("contains %s", controlName(r))
		}
	}
	if (reads == "" || reads == readsSize) && Quoted(text) {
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
	for item := range strings.SplitSeq(strings.TrimPrefix(text, textfile.ByteOrderMark), ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// cleanList splits a list and cleans each item.
func cleanList(text, reads string) ([]string, error) {
	items := List(text)
	for i := range items {
		var err error
		if items[i], err = clean(items[i], reads); err != nil {
			return nil, err
		}
	}
	return items, nil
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

// boolean translates yes and no, which strconv.ParseBool does not accept.
func boolean(text string) string {
	switch strings.ToLower(text) {
	case "yes":
		return "true"
	case "no":
		return "false"
	}
	return text
}
