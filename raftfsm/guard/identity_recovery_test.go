package guard

import (
	"os"
	"path/filepath"
	"testing"
)

// Between BeginRecovery and EndRecovery, OpenStore fails and OpenToRecover succeeds. Afterwards, the directory has the
// cluster ID of the latest BeginRecovery and its old store ID. An incomplete Recovery and an EndRecovery without
// BeginRecovery are rejected.
func TestADirectoryInRecoveryOpensOnlyForRecovery(t *testing.T) {
	dir := usedDirectory(t)
	store, err := OpenToRecover(dir)
	if err != nil {
		t.Fatalf("OpenToRecover() = %v, want nil", err)
	}
	old := store.Identity
	if err := store.EndRecovery(); err == nil {
		t.Error("EndRecovery() succeeded without BeginRecovery(), want an error")
	}
	for _, incomplete := range []Recovery{{}, {Index: 1, Term: 1}, {Cluster: "c2", Index: 1}, {Cluster: "c2", Term: 1}} {
		if err := store.BeginRecovery(incomplete); err == nil {
			t.Errorf("BeginRecovery(%+v) succeeded, want an error for the missing fields", incomplete)
		}
	}
	if err := store.BeginRecovery(Recovery{Cluster: "c2", Index: 201, Term: 4}); err != nil {
		t.Fatalf("the first BeginRecovery() = %v, want nil", err)
	}
	if err := store.BeginRecovery(Recovery{Cluster: "c3", Index: 202, Term: 5}); err != nil {
		t.Fatalf("the second BeginRecovery() = %v, want nil", err)
	}
	noError(t, store.Close())

	if err := CheckFolder(dir); err == nil {
		t.Error("CheckFolder() accepted a directory with an unfinished recovery")
	}
	for _, want := range []Identity{{}, testIdentity, {Cluster: "c3"}} {
		store, err := OpenStore(dir, want)
		reason := reasonOf(t, store, err)
		if reason != ReasonRecovery && !(want.Cluster == "c3" && reason == ReasonCluster) {
			t.Errorf("OpenStore(%+v) during a recovery gave the reason %q, want ReasonRecovery", want, reason)
		}
	}

	store, err = OpenToRecover(dir)
	if err != nil {
		t.Fatalf("OpenToRecover() during a recovery = %v, want nil", err)
	}
	if r := store.Identity.Recovery; r == nil || *r != (Recovery{"c3", 202, 5}) || store.Identity.Cluster != "c1" {
		t.Errorf("the identity is %+v with the recovery %+v, want cluster c1 and the second recovery", store.Identity, r)
	}
	if err := store.EndRecovery(); err != nil {
		t.Fatalf("EndRecovery() = %v, want nil", err)
	}
	noError(t, store.Close())
	store, err = OpenStore(dir, Identity{Name: "a", Cluster: "c3"})
	if err != nil {
		t.Fatalf("OpenStore() with the new cluster ID = %v, want nil", err)
	}
	if store.Identity.Store != old.Store || store.Identity.Recovery != nil {
		t.Errorf("after the recovery, the identity is %+v, want no recovery and the store ID of %+v", store.Identity, old)
	}
	noError(t, store.Close())
	other, err := OpenStore(dir, testIdentity)
	if reason := reasonOf(t, other, err); reason != ReasonCluster {
		t.Errorf("OpenStore() with the old cluster ID gave the reason %q, want ReasonCluster", reason)
	}
}

func TestAnIncompleteRecoveryRecordIsDamage(t *testing.T) {
	dir := usedDirectory(t)
	damage(t, filepath.Join(dir, IdentityFile), func(b []byte) []byte {
		return editJSON(b, `"version": 1`, `"recovery": {"cluster": "c2"}, "version": 1`)
	})
	store, err := OpenToRecover(dir)
	if reason := reasonOf(t, store, err); reason != ReasonDamaged {
		t.Errorf("OpenToRecover() gave the reason %q, want ReasonDamaged", reason)
	}
}

func TestOpenToRecoverRefusesAnEmptyDirectory(t *testing.T) {
	dir := t.TempDir()
	if _, err := OpenToRecover(dir); err == nil {
		t.Error("OpenToRecover() succeeded, want an error")
	}
	if created, _ := os.ReadDir(dir); len(created) > 0 {
		t.Errorf("OpenToRecover() created %v, want no files", created)
	}
}
