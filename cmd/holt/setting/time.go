package setting

import (
	"errors"
	"strconv"
	"strings"
	"time"
)

var errNotTime = errors.New("is not a time such as 2026-01-31T12:00:00Z, or a duration before now such as 10m")

// timeLayouts are the accepted forms of a time. Each also accepts a fraction of a second, after a point or a comma.
var timeLayouts = []string{
	time.RFC3339,
	"2006-01-02T15:04:05Z0700",
	"2006-01-02T15:04Z07:00",
	"2006-01-02T15:04:05",
	"2006-01-02T15:04",
	"20060102T150405Z0700",          // the names of scheduled backups
	"2006-01-02 15:04:05Z07:00",     // date --rfc-3339
	"2006-01-02 15:04:05 Z0700",     // git, stat
	"2006-01-02 15:04:05 -0700 MST", // Go
	"2006-01-02 15:04:05 MST",
	"Mon 2006-01-02 15:04:05 MST", // systemctl
	time.DateTime,                 // ZooKeeper's log
	"2006-01-02 15:04",
	time.DateOnly,
	time.UnixDate,                     // date, zkCli.sh
	"Mon Jan _2 03:04:05 PM MST 2006", // date in the locale en_US
	"Mon 02 Jan 2006 03:04:05 PM MST", // the same with glibc 2.31
	"Mon _2 Jan 15:04:05 MST 2006",    // date in the locale en_GB
	"Mon Jan _2 15:04:05 2006 -0700",  // git log
	time.RFC1123Z,                     // date -R, kubectl describe
	time.RFC1123,                      // HTTP
}

// ParseTime parses the value of any flag that takes a time. That is a date with an optional time of day, @ followed by
// Unix seconds, or a duration before now: 10m, -10m or "10 minutes ago". A time without a zone is in the zone of now.
func ParseTime(text string, now time.Time) (time.Time, error) {
	text = strings.TrimSpace(text)
	for _, layout := range timeLayouts {
		t, err := time.ParseInLocation(layout, text, now.Location())
		if err != nil {
			continue
		}
		// Package time takes an abbreviation that it does not know for UTC.
		zone, _ := t.Zone()
		onlyAbbreviated := strings.Contains(layout, "MST") && !strings.Contains(layout, "-0700")
		if onlyAbbreviated && t.Location() != now.Location() && zone != "UTC" && zone != "GMT" {
			return time.Time{}, errors.New("names a time zone other than UTC or this host's; write its offset, as in 2026-01-31T12:00:00+01:00")
		}
		return t, nil
	}
	if digits, ok := strings.CutPrefix(text, "@"); ok {
		seconds, err := strconv.ParseUint(digits, 10, 33) // rejects milliseconds
		if err != nil {
			return time.Time{}, errNotTime
		}
		return time.Unix(int64(seconds), 0), nil
	}
	ago, err := ParseDuration(strings.TrimPrefix(strings.TrimSuffix(text, " ago"), "-"))
	if err != nil || ago < 0 {
		return time.Time{}, errNotTime
	}
	return now.Add(-ago), nil
}

// ParseZxid parses a zxid, which is decimal as holt prints it, or hexadecimal with 0x as ZooKeeper does.
func ParseZxid(text string) (uint64, error) {
	return strconv.ParseUint(decimal(strings.TrimSpace(text)), 0, 63)
}
