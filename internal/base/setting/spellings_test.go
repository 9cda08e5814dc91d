package setting

import (
	"testing"
	"time"
)

const day = 24 * time.Hour

func TestParseDurationAcceptsCommonSpellingsAndRejectsAmbiguousOnes(t *testing.T) {
	for want, spellings := range map[time.Duration][]string{
		0:                {"0", "0d"},
		90 * time.Minute: {"1h30m", "1.5h", "1h 30min", "1 hour, 30 minutes", "PT1H30M", "090 min"},
		36 * time.Hour:   {"1.5d", "1d12h", "P1DT12H"},
		14 * day:         {"14d", "2w", "2 weeks", "P2W"},
		-day:             {"-1d"},
	} {
		for _, text := range spellings {
			if got, err := ParseDuration(text); got != want || err != nil {
				t.Errorf("ParseDuration(%q) = %v, %v, want %v", text, got, err, want)
			}
		}
	}
	for _, text := range []string{"", "30", "d", "1h30", "1M", "P1M", "P", "1 month", "1,5h", "300y", "200y200y", "1d-1h"} {
		if got, err := ParseDuration(text); err == nil {
			t.Errorf("ParseDuration(%q) = %v, want an error", text, got)
		}
	}
}

func TestParseSizeAcceptsCommonSpellingsAndRejectsInvalidSizes(t *testing.T) {
	for want, spellings := range map[int64][]string{
		27:        {"27", "027", "0x1B", "27 B", "27 bytes"},
		64 << 20:  {"64MiB", "64 MiB", "64Mi", "64M", "64m", "0x40MiB", "67_108_864", "6.7108864e+07"},
		3 << 29:   {"1.5 GiB", "1.5G"},
		2_100_000: {"2.1 MB", "2100kB"},
	} {
		for _, text := range spellings {
			if got, err := ParseSize(text); got != want || err != nil {
				t.Errorf("ParseSize(%q) = %v, %v, want %v", text, got, err, want)
			}
		}
	}
	for _, text := range []string{"", "MiB", "-1", "1.5", "1,5G", "1/2G", "1X", "9999999TiB", "1e99"} {
		if got, err := ParseSize(text); err == nil {
			t.Errorf("ParseSize(%q) = %v, want an error", text, got)
		}
	}
}

func TestParseTimeAcceptsCommonFormatsAndRejectsAmbiguousOnes(t *testing.T) {
	want := time.Date(2026, 1, 5, 23, 0, 0, 0, time.UTC)
	now := want.Add(48 * time.Hour).In(time.FixedZone("CET", 3600))
	for _, text := range []string{
		"2026-01-05T23:00:00.000Z", "2026-01-06T01:00:00+0200", "2026-01-05 23:00:00+00:00", "2026-01-05 23:00:00 +0000 UTC",
		"2026-01-06 00:00:00,000", "2026-01-06 00:00", "2026-01-06", "Mon Jan 05 23:00:00 UTC 2026", "Tue Jan  6 00:00:00 CET 2026",
		"Mon, 05 Jan 2026 23:00:00 GMT", "Mon, 05 Jan 2026 18:00:00 -0500", "Tue 2026-01-06 00:00:00 CET", "@1767654000", "2d", "-48h", "2 days ago",
		"Mon Jan  5 11:00:00 PM UTC 2026", "Tue 06 Jan 2026 12:00:00 AM CET", "Mon  5 Jan 23:00:00 UTC 2026", "20260105T230000Z",
	} {
		if got, err := ParseTime(text, now); !got.Equal(want) || err != nil {
			t.Errorf("ParseTime(%q) = %v, %v, want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "01/02/2026", "Mon Jan  5 15:00:00 PST 2026", "@1767654000000", "2026-02-30", "--1h"} {
		if got, err := ParseTime(text, now); err == nil {
			t.Errorf("ParseTime(%q) = %v, want an error", text, got)
		}
	}
}
