package guard

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
)

// identityVersion is the only format version of the identity file that this package reads and writes.
const identityVersion = 1

// journalField is the JSON field that marks a data directory as having a journal. A version of holt without journal
// support would lose the newest log entries, so it must not open the directory. Such a version rejects an identity file
// with an unknown field, prints the field's name, and then advises deleting the directory. The name is therefore a
// warning that gives the correct advice first.
const journalField = "DO NOT DELETE: written by a newer holt, start that one"

// upgradedField marks a data directory whose member has reached cluster version 9. It stops older programs in the same way
// as journalField.
const upgradedField = "DO NOT DELETE: upgraded to cluster version 9, start a newer holt"

// maxIdentityBytes is the maximum size of a valid identity file.
const maxIdentityBytes = 64 << 10

// Identity identifies the owner of a data directory.
type Identity struct {
	Cluster string // the cluster ID, which is the same on all members
	Name    string // the member's name, which is also its Raft server ID
	Store   string // random hex ID from the directory's creation, also stored in raft.db; callers leave it empty
	// Recovery describes an unfinished recovery of the directory and is normally nil. Callers leave it nil.
	Recovery *Recovery

	journaled bool // whether the directory has a journal
	upgraded  bool // whether older programs are refused
}

// identityFile is the on-disk form of Identity.
type identityFile struct {
	Version int    `json:"version"`
	Cluster string `json:"cluster"`
	Name    string `json:"name"`
	Store   string `json:"store"`

	Recovery *Recovery `json:"recovery,omitempty"`

	journaled, upgraded bool // whether journalField and upgradedField are present
}

// readIdentity reads the identity file at path. It returns nil if the file does not exist.
func readIdentity(path string) (*Identity, error) {
	b, err := readSmallFile(path, maxIdentityBytes)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the identity file: %w", err)
	}
	f, err := decodeIdentity(b)
	if err != nil {
		return nil, refuse(ReasonDamaged, path, err, "the identity file cannot be read")
	}
	if f.Version != identityVersion || f.Cluster == "" || f.Name == "" || f.Store == "" {
		return nil, refuse(ReasonDamaged, path, nil, "the identity file lacks a required field or has an unsupported version (found %d, expected %d)",
			f.Version, identityVersion)
	}
	if r := f.Recovery; r != nil && (r.Cluster == "" || r.Index == 0 || r.Term == 0) {
		return nil, refuse(ReasonDamaged, path, nil, "the identity file has an incomplete recovery record")
	}
	return &Identity{Cluster: f.Cluster, Name: f.Name, Store: f.Store, Recovery: f.Recovery, journaled: f.journaled, upgraded: f.upgraded}, nil
}

func decodeIdentity(b []byte) (f identityFile, err error) {
	if err := verifyJSON(b); err != nil && !errors.Is(err, errNoChecksum) {
		return f, err
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(b, &fields); err != nil {
		return f, err
	}
	_, f.journaled = fields[journalField]
	_, f.upgraded = fields[upgradedField]
	delete(fields, upgradedField)
	delete(fields, journalField)
	if b, err = json.Marshal(fields); err != nil {
		return f, err
	}
	dec := json.NewDecoder(bytes.NewReader(b))
	dec.DisallowUnknownFields()
	err = dec.Decode(&f)
	return f, err
}

// writeIdentity atomically writes the identity file at path and returns once it is durable.
func writeIdentity(names files, path string, id Identity) error {
	fields := map[string]any{"version": identityVersion, "cluster": id.Cluster, "name": id.Name, "store": id.Store}
	if id.Recovery != nil {
		fields["recovery"] = id.Recovery
	}
	if id.journaled {
		fields[journalField] = true // Keys are sorted, so this field comes first in the file.
	}
	if id.upgraded {
		fields[upgradedField] = true
	}
	if err := writeJSON(names, path, fields); err != nil {
		return fmt.Errorf("write the identity file: %w", err)
	}
	return nil
}
