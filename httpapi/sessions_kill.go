package httpapi

import (
	"net/http"
	"net/netip"

	"holt/httpapi/wire"
	"holt/sessions/service"
)

// deleteSessions handles DELETE /v1/sessions, which kills the sessions with a given address, name or user.
func (a *API) deleteSessions(req *request) error {
	user, err := req.userParameter()
	if err != nil {
		return err
	}
	filter := service.SessionFilter{User: user}
	var given bool
	if filter.Name, given = req.query.get("name"); given && filter.Name == "" {
		return badArguments("name must not be empty")
	}
	if from, given := req.query.get("from"); given {
		if filter.From = parseAddressRange(from); !filter.From.IsValid() {
			return badArguments("from must be an IP address or a CIDR range, not " + quoted(from))
		}
	}
	if err := req.parseSeenZxid(); err != nil {
		return err
	}
	killed, remaining, err := a.service.EndSessions(req.r.Context(), &req.caller, filter)
	if err != nil {
		return err
	}
	req.setOwnZxid()
	return req.writeValue(http.StatusOK, &wire.SessionsKilled{Killed: killed, Remaining: remaining})
}

// userParameter returns the user whose sessions the request selects, or "" if it names none.
func (req *request) userParameter() (string, error) {
	user, given := req.query.get("user")
	if given && user == "" {
		return "", badArguments("user must not be empty")
	}
	return user, nil
}

// parseAddressRange parses an IP address or a CIDR range. It returns the zero Prefix if text is neither.
func parseAddressRange(text string) netip.Prefix {
	if ip, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(ip.Unmap(), ip.Unmap().BitLen())
	}
	p, _ := netip.ParsePrefix(text)
	return p
}
