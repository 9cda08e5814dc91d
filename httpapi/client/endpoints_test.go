package client

import "testing"

func TestSafeToFollowRejectsTLSDowngradesAndLocalURLsFromRemoteMembers(t *testing.T) {
	for _, tt := range []struct {
		source, learned string
		safe            bool
	}{
		{"https://a", "https://b", true},
		{"http://a", "https://b", true},
		{"https://a", "http://b", false},
		{"http://127.0.0.1:1", "http://localhost:2", true},
		{"http://a", "http://127.0.0.1:7070", false},
		{"http://a", "http://[::]:7070", false},
		{"http://a", "http://localhost", false},
	} {
		if got := safeToFollow(tt.source, tt.learned); got != tt.safe {
			t.Errorf("safeToFollow(%s, %s) = %v, want %v", tt.source, tt.learned, got, tt.safe)
		}
	}
}
