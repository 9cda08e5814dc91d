package backup

import (
	"fmt"
	"regexp"
	"strconv"
	"sync"
	"time"

	"holt/raftfsm/znode"
)

// Info describes a backup.
type Info struct {
	File
	// Lineage identifies the cluster. It is 0 if the backup predates lineages or does not reveal its own.
	Lineage znode.Lineage
	Zxid    znode.Zxid
	// Time is when a scheduled backup was taken. For any other backup it is the time of the last change, or zero if the
	// backup is encrypted.
	Time      time.Time
	Encrypted bool
	// Err is set by List if the file could not be read. Only File is valid then.
	Err error
}

// scheduledName matches the name of a scheduled backup: its zxid, its time, its lineage if it has one, and whether it is
// encrypted. The zxid comes first, so that the names of one cluster sort from the oldest state to the newest.
var scheduledName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^holt-([0-9]{20})-([0-9]{8}T[0-9]{6}Z)(?:-([0-9a-f]{16}))?\.snapshot(\.age)?$`)
})

const nameTimeLayout = "20060102T150405Z"

// scheduledName returns the name under which a scheduled backup with this description is stored.
func (i Info) scheduledName() string {
	name := fmt.Sprintf("holt-%020d-%s", uint64(i.Zxid), i.Time.UTC().Format(nameTimeLayout))
	if i.Lineage != 0 {
		name += "-" + i.Lineage.String()
	}
	if i.Encrypted {
		return name + ".snapshot.age"
	}
	return name + ".snapshot"
}

// parseName returns the description in the name of a scheduled backup. ok is false for any other name.
func parseName(name string) (info Info, ok bool) {
	parts := scheduledName().FindStringSubmatch(name)
	if parts == nil {
		return Info{}, false
	}
	zxid, zxidErr := strconv.ParseUint(parts[1], 10, 63)
	taken, timeErr := time.Parse(nameTimeLayout, parts[2])
	lineage, lineageOK := znode.ParseLineage(parts[3])
	info = Info{Name: name, Lineage: lineage, Zxid: znode.Zxid(zxid), Time: taken, Encrypted: parts[4] != ""}
	return info, zxidErr == nil && timeErr == nil && lineageOK
}
