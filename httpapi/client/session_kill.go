package client

import (
	"context"
	"net/http"
	"net/url"

	"holt/httpapi/wire"
)

// SessionFilter selects the sessions that match all of its non-empty fields. At least one field is required.
type SessionFilter struct {
	From string // the IP address from which the session was opened, or a CIDR range that contains it
	Name string // the name that the session was given when it was opened
	User string // the verified user of the session
}

// KillSessions ends all sessions that match the filter when it is called, and returns their number. Sessions that are
// opened during the call may survive. It needs the superuser. The number is a lower bound if a request had to be
// repeated or if there is an error.
func (c *Client) KillSessions(ctx context.Context, f SessionFilter) (killed int, err error) {
	query := url.Values{}
	if f.From != "" {
		query.Set("from", f.From)
	}
	if f.Name != "" {
		query.Set("name", f.Name)
	}
	if f.User != "" {
		query.Set("user", f.User)
	}
	// Each request kills the oldest matches. Stopping at the initial number ends the loop even if a client keeps
	// opening sessions.
	for total := 0; ; {
		done, err := doJSON[wire.SessionsKilled](ctx, c, &call{method: http.MethodDelete, prefix: sessionsPrefix, query: query,
			write: true, idempotent: true, limit: MaxJSONAnswer})
		if err != nil {
			return killed, err
		}
		if total == 0 {
			total = done.Killed + done.Remaining
		}
		if killed += done.Killed; done.Remaining == 0 || killed >= total {
			return killed, nil
		}
	}
}
