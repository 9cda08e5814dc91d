package process

import "encoding/json"

// problemCode returns the error code in a response body, or "" if it has none.
func problemCode(body string) string {
	var p struct{ Code string }
	if json.Unmarshal([]byte(body), &p) != nil {
		return ""
	}
	return p.Code
}
