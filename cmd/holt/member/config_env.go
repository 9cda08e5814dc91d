package member

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"

	"github.com/kelseyhightower/envconfig"

	"holt/cmd/holt/setting"
)

// readEnvironment lets envconfig fill c, except for the fields whose flags were given. If several variables are invalid,
// it reports the first in the order of the fields.
//
// envconfig reads only the process's environment, and its rules differ from the documented ones: 010 is octal, white
// space is part of a value, and an empty number is an error. The variables are therefore normalized before it runs, and
// restored afterwards.
func (c *Config) readEnvironment(given func(flag string) bool) error {
	config := reflect.TypeFor[Config]()
	var malformed error // The variables from this one on are hidden, so an error from envconfig concerns an earlier one.
	for f := range config.Fields() {
		name := setting.Variable(f)
		text, isSet := os.LookupEnv(name)
		if !isSet {
			continue
		}
		// An empty variable counts as unset, because Compose passes unset variables as "".
		ignored := malformed != nil || given(setting.Flag(f)) || strings.TrimSpace(text) == ""
		normalized, err := setting.Normalize(text, f.Tag.Get("reads"), f.Type)
		if err != nil && !ignored {
			malformed = fmt.Errorf("%s %w", name, err)
		}
		isEmptyList := f.Type.Kind() == reflect.Slice && normalized == ""
		switch {
		case ignored || malformed != nil || isEmptyList:
			err = os.Unsetenv(name)
		case normalized != text:
			err = os.Setenv(name, normalized)
		default:
			continue
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		defer os.Setenv(name, text)
	}

	err := envconfig.Process("", c)
	if invalid, ok := errors.AsType[*envconfig.ParseError](err); ok { // Its message includes the value.
		f, _ := config.FieldByName(invalid.FieldName)
		return fmt.Errorf("%s %w", invalid.KeyName, setting.Explain(invalid.Err, f.Type))
	}
	if err != nil {
		return err
	}
	return malformed
}
