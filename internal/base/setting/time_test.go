package setting

import "testing"

func TestOnlyZonesWithoutAnyOffsetMeanUTC(t *testing.T) {
	for want, values := range map[bool][]string{
		true: {
			"", ":", "/etc/localtime", ":/etc/localtime", "UTC", ":UTC", "utc", "Z", "/usr/share/zoneinfo/Etc/UTC",
			"UTC0", "UTC+0", "GMT-00:00", "WET0", "<+00>0",
		},
		false: {
			"JST-9", "UTC+10", "UTC-0:30", "<+03>-3", "GMT0BST", "GMT0BST,M3.5.0/1,M10.5.0", "AAA3BBB0", "JST",
			"Europe/Berlln", ":/missing/Tokyo", "/missing/localtime", "/missing/zone0", "America/La_Paz ", "America/LaPaz",
		},
	} {
		for _, tz := range values {
			if got := MeansUTC(tz); got != want {
				t.Errorf("MeansUTC(%q) = %t, want %t", tz, got, want)
			}
		}
	}
}
