// Package reaper deletes expired containers and TTL znodes. A container expires znode.ContainerLinger after losing its
// last child, or znode.ContainerGrace after its creation if it never had one. A TTL znode expires when it has no
// children and its data has not been set for its TTL.
//
// While its member is the leader, a Reaper scans the state and proposes to delete the expired znodes. It does not make
// the final decision. Each proposal carries the version and czxid that the reaper saw, and Apply checks against the
// log's time that the znode is unchanged, childless and expired. A proposal that is late, duplicated or from a deposed
// leader therefore never deletes a znode that should remain.
//
// # Guarantees
//
//   - A znode with children is never deleted, regardless of any clock.
//   - No znode is deleted early according to the log's time. At least the TTL passes between a TTL znode's last set and
//     its deletion, and at least ContainerLinger passes between the deletion of a container's last child and its own.
//   - An expired znode is deleted within CheckEvery plus one commit, provided that there is a leader and znodes expire
//     no faster than MaxPerSecond. A new leader first waits for LeaderGrace, so that pending writes that would keep a
//     znode alive are applied first.
//   - A parent container that is emptied by the reaper lingers too, so nested containers are deleted at one level per
//     ContainerLinger.
//   - At most one batch of BatchSize is in flight, and at most MaxPerSecond znodes are proposed per second. A member
//     applies roughly 10,000 writes per second, so a million znodes that expire together use a tenth of its capacity
//     for a quarter of an hour. If znodes keep expiring faster than that, they accumulate.
//   - During such a backlog, at least half of each batch goes to the oldest expiries. The subtrees take turns in the
//     rest, so a subtree with few expiries does not wait for the backlog of another.
//   - A znode whose deletion is rejected although it has expired does not block the others. It is retried after
//     RetryAfter, once the znodes after it have been processed. Only a clock that is set back at the wrong moment can
//     cause this.
//
// # Clock skew
//
// The log's time follows the clocks of a majority of the voters, as docs/design/time.md describes. If they are set back
// by d, znodes are deleted up to d late. If they jump forward by d, znodes that were created, set or emptied before
// that are deleted up to d early. When d exceeds ContainerLinger, a container that was just emptied expires
// immediately. A client that creates a child in a container must therefore be prepared to recreate the container.
//
// A TTL of at most a minute is the exception: after the time leaps forward, it is spared for one TTL of monotonic time.
//
// # Cost
//
// A new leader needs nothing from its predecessor. The reaper runs one goroutine, each check costs one search in the
// expiry index, and followers do not search at all. During a backlog, a check also examines a bounded number of
// recent expiries.
package reaper
