package clients

import (
	"os"
	"path/filepath"
	"testing"
)

// After a member is wiped and restarted with HOLT_SEED, running clients switch to the seed file's data, register again
// and get higher fencing tokens. tests/docker has the long version of this test, with containers, a browser and kazoo.
func TestClientsOutlastAWipeWithASeed(t *testing.T) {
	t.Parallel()
	d := startDrill(t, bin, 1)
	seed := filepath.Join(d.dir, "seed.yaml")
	check(t, os.WriteFile(seed, []byte("mode: seeded\nservices:\n"), 0o600))
	d.Members[0].Env["HOLT_SEED"] = seed
	d.rebuild()
	d.awaitClients("seeded")
	if reloads := d.reloads(); len(reloads) != 2 {
		t.Errorf("the service was reloaded with %q, want only the old and the new value", reloads)
	}
	for _, client := range d.drivers {
		if token := number(t, client.await("held", 2)[0]); token <= d.lastToken {
			t.Errorf("%s got the fencing token %d after %d, want a higher one", client.name, token, d.lastToken)
		}
	}
}
