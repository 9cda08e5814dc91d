package jwt

import (
	"slices"
	"strings"

	"holt/sessions/login"
)

// userOf returns the prefixed name of the user of a verified JWT.
func (c *issuerConfig) userOf(t *token) (string, *login.Error) {
	user, _ := lookUpClaim(t.all, c.userClaim).(string)
	if user == "" {
		return "", rejectf("the JWT names no user: its claim %q must be a string that is not empty", c.userClaim)
	}
	// Many providers let users enter any address, and some send the flag as a string.
	if flag := t.all["email_verified"]; c.userClaim == "email" && flag != nil && flag != true && flag != "true" {
		return "", rejectf("the issuer has not verified the email address in the JWT")
	}
	return c.prefix + user, nil
}

// groupsOf returns the prefixed groups of a verified JWT, sorted and without duplicates.
func (c *issuerConfig) groupsOf(t *token) (groups []string, err *login.Error) {
	claim := lookUpClaim(t.all, c.groupsClaim)
	if c.groupsClaim == "" || claim == nil {
		return nil, nil
	}
	values, isList := claim.([]any)
	if !isList {
		values = []any{claim}
	}
	for _, value := range values {
		group, ok := value.(string)
		if !ok {
			return nil, rejectf("the claim %q of the JWT must be a string or a list of strings", c.groupsClaim)
		}
		if group != "" {
			groups = append(groups, c.prefix+group)
		}
	}
	slices.Sort(groups)
	return slices.Compact(groups), nil
}

// lookUpClaim returns the value at a path of names that are separated by dots, or nil. A name can contain dots itself,
// as in kubernetes.io.namespace, so the longest name that an object has is taken at each level.
func lookUpClaim(object map[string]any, path string) any {
	if value, ok := object[path]; ok {
		return value
	}
	for end := strings.LastIndexByte(path, '.'); end >= 0; end = strings.LastIndexByte(path[:end], '.') {
		if inner, ok := object[path[:end]].(map[string]any); ok {
			return lookUpClaim(inner, path[end+1:])
		}
	}
	return nil
}
