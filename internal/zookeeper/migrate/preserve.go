package migrate

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"time"

	"holt/httpapi/wire"
	"holt/internal/zookeeper/jute"
)

// spareEpochs is the number of elections that the ensemble may hold after it was read. A client rejects a server whose
// zxid is lower than one that it has seen, and clients stay connected while the ensemble is being shut down.
const spareEpochs = 16

// zxidToExceed returns the zxid that holt must exceed to serve the clients of an ensemble that was read at zxid.
func zxidToExceed(zxid uint64) uint64 {
	return max(zxid, (zxid>>epochShift+1+spareEpochs)<<epochShift)
}

// metadata holds the versions and times of a znode. Times are in milliseconds since the Unix epoch.
type metadata struct {
	ctime, mtime      int64
	version, aversion int32
}

// stat returns the metadata as the stat of an exported line. A version that has overflowed loses its sign bit.
func (m metadata) stat() *wire.Stat {
	return &wire.Stat{
		Version: int64(m.version & math.MaxInt32), Aversion: int64(m.aversion & math.MaxInt32), Ctime: max(m.ctime, 0), Mtime: max(m.mtime, 0),
	}
}

const (
	// probeTime limits a whole exchange of currentZxid.
	probeTime = 10 * time.Second
	// maxProbeResponse limits the size of its responses in bytes.
	maxProbeResponse = 256
)

// currentZxid returns the zxid that a server has reached. It can be much higher than the zxid of any znode, because
// elections and sessions advance it too. The client library does not expose it, so this function opens a session of its
// own and reads the zxid from the response that closes it.
func currentZxid(ctx context.Context, server string) (uint64, error) {
	conn, err := (&net.Dialer{Timeout: probeTime}).DialContext(ctx, "tcp", server)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(probeTime)); err != nil {
		return 0, err
	}
	connect := jute.AppendLong(jute.AppendInt(nil, 0), 0) // protocol version, last zxid seen
	connect = jute.AppendInt(connect, int32(probeTime.Milliseconds()))
	connect = jute.AppendText(jute.AppendLong(connect, 0), string(make([]byte, 16))) // no session, no password
	if _, err := exchange(conn, connect); err != nil {
		return 0, err
	}
	response, err := exchange(conn, jute.AppendInt(jute.AppendInt(nil, 1), txnCloseSession))
	if err != nil {
		return 0, err
	}
	d := jute.NewDecoder(response)
	d.Int() // xid
	zxid := d.Long()
	if d.Err() != nil || zxid <= 0 {
		return 0, errors.New("the response contains no zxid")
	}
	return uint64(zxid), nil
}

// exchange sends one frame and returns the next one that it receives.
func exchange(conn net.Conn, request []byte) ([]byte, error) {
	if _, err := conn.Write(jute.AppendText(nil, string(request))); err != nil {
		return nil, err
	}
	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	if size > maxProbeResponse {
		return nil, fmt.Errorf("unexpected response of %d bytes", size)
	}
	response := make([]byte, size)
	_, err := io.ReadFull(conn, response)
	return response, err
}
