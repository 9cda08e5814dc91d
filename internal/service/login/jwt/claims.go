package jwt

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"holt/internal/service/login"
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
	for _, value := range valuesOf(claim) {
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

// checkRequiredClaims returns an error unless a verified JWT matches every required claim. The error does not reveal the
// accepted values, because a public issuer signs the JWTs of strangers too.
func (c *issuerConfig) checkRequiredClaims(t *token) *login.Error {
	for _, name := range slices.Sorted(maps.Keys(c.requiredClaims)) {
		isAccepted := func(value any) bool { return slices.Contains(c.requiredClaims[name], textOf(value)) }
		if !slices.ContainsFunc(valuesOf(lookUpClaim(t.all, name)), isAccepted) {
			return rejectf("the claim %q of the JWT is missing or does not match the issuer's required_claims", name)
		}
	}
	return nil
}

// valuesOf returns the elements of a claim that is a list, and otherwise the claim itself.
func valuesOf(claim any) []any {
	if values, isList := claim.([]any); isList {
		return values
	}
	return []any{claim}
}

// textOf returns a string, a boolean or a number as text. It returns "" for any other value.
func textOf(value any) string {
	switch value := value.(type) {
	case string:
		return value
	case bool:
		return strconv.FormatBool(value)
	case float64:
		if math.Abs(value) < 1<<53 { // A larger ID may have been rounded to that of another tenant.
			return strconv.FormatFloat(value, 'f', -1, 64)
		}
	}
	return ""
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
