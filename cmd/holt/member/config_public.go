package member

import (
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"holt/cmd/holt/setting"
)

// urlLogin matches the user and the password in a URL.
var urlLogin = regexp.MustCompile(`://[^/\s]*@`)

// publicSettings maps each variable to its value, with placeholders for the secrets. A field that holds a secret must have
// the type secret or be listed here.
func (c Config) publicSettings() map[string]string {
	if name, _, isSet := strings.Cut(c.Super, ":"); isSet {
		c.Super = name + ":" + secret(c.Super).String()
	}
	c.KerberosRules = strings.Join(strings.Fields(c.KerberosRules), " ") // Each value is shown on one line.
	settings := make(map[string]string)
	for field, value := range reflect.ValueOf(c).Fields() {
		var text string
		switch v := value.Interface().(type) {
		case []string:
			text = strings.Join(v, ",")
		case setting.Size:
			if v.IsSet {
				text = strconv.FormatInt(v.Bytes, 10)
			}
		default:
			text = fmt.Sprint(v)
		}
		settings[setting.Variable(field)] = urlLogin.ReplaceAllString(text, "://[secret]@")
	}
	return settings
}

// environmentFile returns the public settings as lines of the form NAME=value.
func (c Config) environmentFile() string {
	settings := c.publicSettings()
	var b strings.Builder
	for _, variable := range slices.Sorted(maps.Keys(settings)) {
		fmt.Fprintf(&b, "%s=%s\n", variable, settings[variable])
	}
	return b.String()
}
