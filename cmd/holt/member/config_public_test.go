package member

import (
	"slices"
	"strings"
	"testing"

	"holt/cmd/holt/diagnosis"
)

func TestPublicSettingsHaveNoSecret(t *testing.T) {
	cfg := defaults()
	cfg.PeerSecret, cfg.Super, cfg.Join = "planted", "root:planted", []string{"http://m1:7070", "https://ann:planted@m2:7070"}
	file := cfg.environmentFile()
	for _, want := range []string{"HOLT_SUPER=root:[secret]\n", "HOLT_JOIN=http://m1:7070,https://[secret]@m2:7070\n", "HOLT_HEARTBEAT=500ms\n", "HOLT_QUOTA_BYTES=\n"} {
		if !strings.Contains(file, want) || strings.Contains(file, "planted") {
			t.Errorf("settings:\n%s\nwant %q and no secret", file, want)
		}
	}
	for _, variable := range diagnosis.SharedSettings() {
		if !strings.Contains(file, variable+"=") {
			t.Errorf("the diagnosis compares %s, which is not a setting", variable)
		}
	}
}

// A client can connect to any member, and must get the same identities from each.
func TestTheDiagnosisComparesTheSettingsOfExternalIdentities(t *testing.T) {
	settings := Config{KerberosRules: "\n\tRULE:[1:$1]\r\n\tDEFAULT\n"}.publicSettings()
	for variable := range settings {
		external := strings.Contains(variable, "_JWT_") || strings.Contains(variable, "_SASL_") || strings.Contains(variable, "_KERBEROS_")
		if external && !slices.Contains(diagnosis.SharedSettings(), variable) {
			t.Errorf("the diagnosis does not compare %s", variable)
		}
	}
	if got, want := settings["HOLT_KERBEROS_RULES"], "RULE:[1:$1] DEFAULT"; got != want {
		t.Errorf("HOLT_KERBEROS_RULES = %q, want %q", got, want)
	}
}
