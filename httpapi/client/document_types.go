package client

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"
	"strconv"
	"strings"
	"time"
)

// This file converts between the text of a document's values and the types of a Go value. It only rewrites the JSON, and
// leaves everything else, including the errors for text that does not fit its field, to encoding/json.

func marshalDocument(v any) ([]byte, error) {
	switch text := v.(type) {
	case string:
		return []byte(text), nil
	case []byte:
		return text, nil
	}
	body, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	return json.Marshal(formatDurations(parseJSON(body), v))
}

// formatDurations replaces the nanoseconds of each time.Duration in parsed, which is the JSON of source, with its text.
func formatDurations(parsed, source any) any {
	// The type of an untyped collection says nothing about its elements.
	switch source := source.(type) {
	case map[string]any:
		elements, _ := parsed.(map[string]any)
		for key := range elements {
			elements[key] = formatDurations(elements[key], source[key])
		}
	case []any:
		elements, _ := parsed.([]any)
		for i := range elements {
			elements[i] = formatDurations(elements[i], source[i])
		}
	}
	return rewrite(parsed, reflect.TypeOf(source), func(value any, t reflect.Type) any {
		if number, ok := value.(json.Number); ok && t == reflect.TypeFor[time.Duration]() {
			nanoseconds, _ := number.Int64()
			return time.Duration(nanoseconds).String()
		}
		return value
	})
}

func unmarshalDocument(body []byte, v any) (err error) {
	if json.Valid(body) {
		body, err = json.Marshal(rewrite(markEmptyMappings(parseJSON(body)), reflect.TypeOf(v), convertValue))
	}
	return cmp.Or(err, json.Unmarshal(body, v))
}

// emptyMapping is the text of {}. It is an empty string except in a map or a struct, which as nil would be written back as null.
type emptyMapping string

// markEmptyMappings replaces each {} below the top of a parsed document with an emptyMapping.
func markEmptyMappings(parsed any) any {
	fields, _ := parsed.(map[string]any)
	for key, value := range fields {
		if child, ok := markEmptyMappings(value).(map[string]any); ok && len(child) == 0 {
			fields[key] = emptyMapping("")
		}
	}
	return parsed
}

// parseJSON decodes valid JSON without rounding its numbers.
func parseJSON(text []byte) (value any) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	_ = decoder.Decode(&value)
	return value
}

// rewrite applies convert to a parsed value that corresponds to the type t, and then to its elements. t is nil if the value
// must stay as it is.
func rewrite(value any, t reflect.Type, convert func(any, reflect.Type) any) any {
	switch {
	case value == nil || t == nil || t.Kind() == reflect.Interface:
		return value
	case t.Kind() == reflect.Pointer:
		return rewrite(value, t.Elem(), convert)
	}
	value = convert(value, t)
	switch elements := value.(type) {
	case []any:
		for i := range elements {
			elements[i] = rewrite(elements[i], elementType(t, ""), convert)
		}
	case map[string]any:
		for key := range elements {
			elements[key] = rewrite(elements[key], elementType(t, key), convert)
		}
	}
	return value
}

// elementType returns the type of the element or field with the given key, or nil if it needs no conversion.
func elementType(t reflect.Type, key string) (found reflect.Type) {
	switch t.Kind() {
	case reflect.Map, reflect.Slice, reflect.Array:
		if t != reflect.TypeFor[json.RawMessage]() {
			return t.Elem()
		}
	case reflect.Struct:
		for _, field := range reflect.VisibleFields(t) {
			name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
			switch name = cmp.Or(name, field.Name); {
			case !field.IsExported() || strings.Contains(options, "string"):
			case name == key:
				return field.Type
			case found == nil && strings.EqualFold(name, key):
				found = field.Type
			}
		}
	}
	return found
}

// convertValue returns the JSON value that encoding/json expects for the type t.
func convertValue(value any, t reflect.Type) any {
	switch value := value.(type) {
	case emptyMapping:
		if t.Kind() != reflect.String && json.Unmarshal([]byte("{}"), reflect.New(t).Interface()) == nil {
			return map[string]any{}
		}
	case []any:
		return value
	case map[string]any:
		if t.Kind() != reflect.Slice && t.Kind() != reflect.Array {
			return value
		}
		items := make([]any, len(value))
		for i := range items {
			if items[i] = value[strconv.Itoa(i)]; items[i] == nil {
				return value
			}
		}
		return items
	}
	text := fmt.Sprint(value) // The items of a list may be numbers and booleans.
	if converted, err := convertText(text, t); err == nil {
		return converted
	}
	return text
}

func convertText(text string, t reflect.Type) (any, error) {
	trimmed := strings.TrimSpace(text) // A value that was written from a file ends with a newline.
	if trimmed == "" && t.Kind() != reflect.String {
		return nil, nil
	}
	switch target := reflect.New(t).Interface().(type) {
	case *time.Duration:
		return time.ParseDuration(trimmed)
	case json.Unmarshaler:
		return json.RawMessage(text), json.Unmarshal([]byte(text), target)
	case encoding.TextUnmarshaler, *[]byte:
		return text, nil
	}
	zero := reflect.Zero(t)
	if zero.CanInt() || zero.CanUint() || strings.ContainsAny(trimmed, "+_xb") {
		trimmed = toDecimal(trimmed)
	}
	switch {
	case t.Kind() == reflect.Bool:
		return parseSwitch(trimmed)
	case zero.CanInt():
		return strconv.ParseInt(trimmed, 10, 64)
	case zero.CanUint():
		return strconv.ParseUint(trimmed, 10, 64)
	case zero.CanFloat():
		return strconv.ParseFloat(trimmed, 64)
	case t.Kind() != reflect.String && json.Valid([]byte(text)):
		return parseJSON([]byte(text)), nil
	}
	return text, nil
}

// parseSwitch is like strconv.ParseBool, but accepts every word that a member reads as a boolean.
func parseSwitch(text string) (bool, error) {
	switch strings.ToLower(strings.Trim(text, " \t\r\n\"'")) {
	case "true", "t", "yes", "y", "on", "enabled", "enable", "1":
		return true, nil
	case "false", "f", "no", "n", "off", "disabled", "disable", "0":
		return false, nil
	}
	return strconv.ParseBool(text)
}

// maxNumberBytes limits the text that toDecimal examines.
const maxNumberBytes = 100

// toDecimal respells a whole number such as 4.0, 1e3, 0x1F or 1_000 in plain digits. A leading zero does not make it octal. Any
// other text is returned unchanged.
func toDecimal(text string) string {
	if len(text) > maxNumberBytes || strings.Contains(text, "/") {
		return text
	}
	if n, ok := new(big.Rat).SetString(text); ok && n.IsInt() && n.Num().BitLen() <= 64 {
		return n.Num().String()
	}
	return text
}
