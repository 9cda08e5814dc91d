package guard

import (
	"errors"
	"fmt"

	"holt/internal/base/filename"
)

// Recovery describes the target of a recovery, which turns a member into a new single-member cluster. It is recorded in
// the identity file before anything else in the directory changes, and removed after all changes are complete, so that
// an interrupted recovery can be detected.
type Recovery struct {
	// Cluster is the ID of the new cluster.
	Cluster string `json:"cluster"`
	// Index and Term identify the snapshot from which the new cluster starts.
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
}

// OpenToRecover opens an existing data directory of any member, even if it has an unfinished recovery. It checks for
// damage in the same way as OpenStore.
func OpenToRecover(dir string) (*Store, error) {
	have, err := readIdentity(filename.Join(dir, IdentityFile))
	if err != nil {
		return nil, err
	}
	if have == nil {
		return nil, fmt.Errorf("%s is not a member's data directory: it contains no %s", dir, IdentityFile)
	}
	return openAndUpgrade(osFiles{}, dir, *have)
}

// BeginRecovery durably records r in the identity file. Until EndRecovery is called, only OpenToRecover can open the
// directory. BeginRecovery may be called again to replace the record.
func (s *Store) BeginRecovery(r Recovery) error {
	if r.Cluster == "" || r.Index == 0 || r.Term == 0 {
		return errors.New("begin recovery: a cluster ID, an index and a term are required")
	}
	id := s.Identity
	id.Recovery = &r
	return s.replaceIdentity(id)
}

// EndRecovery durably assigns the directory to the new cluster and removes the recovery record.
func (s *Store) EndRecovery() error {
	r := s.Identity.Recovery
	if r == nil {
		return errors.New("end recovery: no recovery is in progress")
	}
	id := s.Identity
	id.Cluster, id.Recovery = r.Cluster, nil
	return s.replaceIdentity(id)
}

// replaceIdentity rewrites the identity file and updates s.Identity.
func (s *Store) replaceIdentity(id Identity) error {
	if err := writeIdentity(s.files, filename.Join(s.dir, IdentityFile), id); err != nil {
		return err
	}
	s.Identity = id
	return nil
}
