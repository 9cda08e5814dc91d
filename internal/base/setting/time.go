package setting

import (
	"errors"
	"fmt"
	"os"
	"regexp"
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
// Unix seconds, or a duration before now: 10m, -10m or "10 minutes ago". A time without a zone is in the zone of now,
// and is refused if that zone fails CheckZone.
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
		unknownZone := onlyAbbreviated && t.Location() != now.Location() && zone != "UTC" && zone != "GMT"
		noZone := !strings.Contains(layout, "MST") && !strings.Contains(layout, "07")
		ambiguousZone := onlyAbbreviated && layout != time.RFC1123 && isRedefined(zone) // HTTP dates ignore TZ.
		if err := CheckZone(now.Location()); err != nil && (noZone || unknownZone || ambiguousZone) {
			return time.Time{}, fmt.Errorf("depends on this host's time zone, but %w; "+
				"write its offset, as in 2026-01-31T12:00:00+01:00, or set TZ to a name such as Europe/Berlin", err)
		}
		if unknownZone {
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

// CheckZone returns an error if zone is time.Local and package time has replaced it with UTC, although TZ asks for another
// zone. That happens with a POSIX rule such as JST-9, an unknown name, and a zone file that cannot be loaded.
func CheckZone(zone *time.Location) error {
	tz := os.Getenv("TZ")
	// A zone that was loaded is named after TZ, or is named Local, as it always is on Windows.
	if zone != time.Local || zone.String() != "UTC" || MeansUTC(tz) {
		return nil
	}
	return fmt.Errorf("TZ is %q, which is neither a known zone name nor a readable zone file", tz)
}

var (
	// utcName matches the names of UTC, and the paths of their zone files.
	utcName = regexp.MustCompile(`(?i)(^|/)(UTC|UCT|GMT([+-]?0)?|Greenwich|Universal|Zulu|Z)$`)
	// utcRule matches a POSIX rule that has an offset of zero and no daylight saving time.
	utcRule = regexp.MustCompile(`^([A-Za-z]+|<[^>]+>)[+-]?0+(:0+){0,2}$`)
	// offsetRule matches a POSIX rule whose standard time has an offset other than zero, and captures its abbreviation.
	offsetRule = regexp.MustCompile(`^:?<?([A-Za-z]+)>?[+-]?[0:]*[1-9]`)
)

// isRedefined reports whether TZ gives an abbreviation an offset. With TZ=UTC+5, date labels the local time as UTC.
func isRedefined(abbreviation string) bool {
	match := offsetRule.FindStringSubmatch(os.Getenv("TZ"))
	return match != nil && match[1] == abbreviation
}

// MeansUTC reports whether UTC is the right zone for a value of TZ that cannot be loaded. A host without /etc/localtime
// is in UTC.
func MeansUTC(tz string) bool {
	tz = strings.TrimPrefix(tz, ":")
	return tz == "" || tz == "/etc/localtime" || utcName.MatchString(tz) || utcRule.MatchString(tz)
}

// ParseZxid parses a zxid, which is decimal as holt prints it, or hexadecimal with 0x as ZooKeeper does.
func ParseZxid(text string) (uint64, error) {
	return strconv.ParseUint(decimal(strings.TrimSpace(text)), 0, 63)
}
