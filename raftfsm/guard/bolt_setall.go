package guard

import (
	"reflect"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// SetAll durably stores all values in one transaction. A number is 8 bytes, big-endian, as SetUint64 stores it.
func (b *Bolt) SetAll(values map[string][]byte) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	err := databaseOf(b.store).Update(func(tx *bbolt.Tx) error {
		for key, val := range values {
			if err := tx.Bucket([]byte(bucketStable)).Put([]byte(key), encodeValue([]byte(key), val)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for key := range values {
		b.keys.Store(key, true)
	}
	return nil
}

// SetAll durably stores several values of the stable store in one transaction; see Bolt.SetAll.
func (s *Store) SetAll(values map[string][]byte) error { return s.db.SetAll(values) }

// databaseOf returns the database of a store. raft-boltdb stores one key per transaction and does not export its database.
// If a later version renames or changes the field, this panics in TestSetAllUsesOneTransaction.
func databaseOf(store *raftboltdb.BoltStore) *bbolt.DB {
	field := reflect.ValueOf(store).Elem().FieldByName("conn")
	return reflect.NewAt(field.Type().Elem(), field.UnsafePointer()).Interface().(*bbolt.DB)
}
