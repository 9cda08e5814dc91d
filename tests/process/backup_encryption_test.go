package process

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
)

// holt and age decrypt each other's backups. Damaged backups, missing or wrong keys and empty flag values are refused.
// An intact encrypted backup can be compared and restored, and holt history still aligns its columns afterwards.
func TestEncryptedBackupsWorkWithTheAgeProgramAndDamagedOnesChangeNothing(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	m := bin.NewMember(t, "m1").Start().Ready()
	o := newOperator(t, harness.Env{"HOLT_ENDPOINTS": m.URL})
	recipient := o.newKey()
	o.must("head -c 200000 /dev/zero | holt set /large - && holt set /a saved && holt snapshot save encrypted --recipient " + recipient)
	o.must("age -d -i key.txt encrypted >plain && holt snapshot verify plain")
	o.must("age -a -r " + recipient + " plain | holt snapshot verify - --identity key.txt")
	o.must("holt set /a current && age-keygen -o other.txt 2>/dev/null")
	for _, name := range []string{"plain", "encrypted"} {
		b, err := os.ReadFile(filepath.Join(o.dir, name))
		if err != nil {
			t.Fatal(err)
		}
		damaged := bytes.Clone(b)
		damaged[len(b)/2] ^= 1
		for damage, bad := range map[string][]byte{"flipped": damaged, "shortened": b[:len(b)-1], "halved": b[:len(b)/2]} {
			file := name + "-" + damage
			if err := os.WriteFile(filepath.Join(o.dir, file), bad, 0o600); err != nil {
				t.Fatal(err)
			}
			message := map[string]string{"plain": "not a valid", "encrypted": "truncated, damaged"}[name]
			o.wantFailure("holt snapshot restore --replace "+file+" --identity key.txt", message)
			o.wantFailure("holt export / --from-snapshot "+file+" --identity key.txt", message)
		}
	}
	o.wantFailure(`holt snapshot save unencrypted --recipient "$UNSET"`, "must not be empty")
	o.wantFailure(`holt export /a --from-snapshot "$UNSET"`, "must not be empty")
	o.wantFailure("holt snapshot restore --replace encrypted", "--identity")
	o.wantFailure("holt snapshot restore --replace encrypted --identity other.txt", "other keys")
	if status, out := o.run("holt diff encrypted /a --identity key.txt"); status != 1 || out != "~ /a (data)" {
		t.Errorf("the diff exits with status %d, want 1 and a difference in the data of /a:\n%s", status, out)
	}
	if got := o.must("holt snapshot restore --replace encrypted --identity key.txt >/dev/null && holt get /a"); got != "saved" {
		t.Errorf("after the restore, /a holds %q, want the saved value", got)
	}
	header, row, _ := strings.Cut(o.must("holt set /a later && holt history /a"), "\n")
	if strings.Index(header, "TIME") != strings.Index(row, "  ")+2 {
		t.Errorf("the zxid after a restore does not fit its column:\n%s\n%s", header, row)
	}
}
