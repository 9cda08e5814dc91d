package main

import (
	"strconv"
	"strings"
	"time"

	"holt/httpapi/client"
)

// pastFlags are the flags of the subcommands that can read the past.
type pastFlags struct {
	At string `placeholder:"WHEN" help:"Read the past: at a zxid, at an RFC 3339 time, or a duration ago, such as 10m or 2d."`
}

// moment returns the moment that --at selects, which is empty for the present.
func (f *pastFlags) moment() (client.Moment, error) {
	if f.At == "" {
		return "", nil
	}
	return parseMoment("--at", f.At, time.Now())
}

// parseMoment parses a zxid, a time, or a duration before now.
func parseMoment(flag, text string, now time.Time) (client.Moment, error) {
	if zxid, err := strconv.ParseUint(text, 10, 63); err == nil {
		return client.AtZxid(zxid), nil
	}
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return client.AtTime(t), nil
	}
	if days, err := strconv.ParseUint(strings.TrimSuffix(text, "d"), 10, 16); err == nil {
		return client.AtTime(now.UTC().AddDate(0, 0, -int(days))), nil
	}
	if ago, err := time.ParseDuration(text); err == nil && ago >= 0 {
		return client.AtTime(now.Add(-ago)), nil
	}
	return "", usagef("%s must be a zxid, a time such as 2026-01-31T12:00:00Z, or a duration such as 10m, not %q", flag, text)
}
