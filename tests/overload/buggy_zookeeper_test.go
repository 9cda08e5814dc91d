package overload

import (
	"encoding/binary"
	"io"
	"strconv"

	"holt/internal/zookeeper/jute"
)

// failingMulti returns a ZooKeeper request of up to size bytes. It creates as many children of /big as fit, and then
// fails, so that it can be repeated and the member has to undo everything.
func failingMulti(size int) []byte {
	const opCreate, opCheck, opMulti, allPermissions, trailerBytes = 1, 13, 14, 31, 100
	item := func(b []byte, op int32, done bool) []byte {
		return jute.AppendInt(jute.AppendBool(jute.AppendInt(b, op), done), -1)
	}
	b := jute.AppendInt(jute.AppendInt(nil, 1), opMulti)
	for i := int64(0); len(b) < size-trailerBytes; i++ {
		b = jute.AppendNull(jute.AppendText(item(b, opCreate, false), "/big/n"+strconv.FormatInt(i, 36)))
		b = jute.AppendText(jute.AppendText(jute.AppendInt(jute.AppendInt(b, 1), allPermissions), "world"), "anyone")
		b = jute.AppendInt(b, 0)
	}
	b = jute.AppendInt(jute.AppendText(item(b, opCheck, false), "/missing"), -1)
	return jute.AppendText(nil, string(item(b, -1, true)))
}

// repeatOverZooKeeper returns a step that opens a session and repeats a request until the connection is closed.
func (c *buggyClient) repeatOverZooKeeper(request []byte) func() bool {
	const timeoutMs = 60_000
	connect := jute.AppendInt(jute.AppendLong(jute.AppendInt(nil, 0), 0), timeoutMs)
	connect = jute.AppendText(nil, string(jute.AppendNull(jute.AppendLong(connect, 0))))
	return func() bool {
		conn, err := c.dialer.Dial("tcp", c.zooKeeperAddr)
		if err != nil {
			return false
		}
		defer conn.Close()
		for _, err = conn.Write(connect); err == nil; _, err = conn.Write(request) {
			var size int32
			if binary.Read(conn, binary.BigEndian, &size) != nil {
				break
			}
			_, _ = io.CopyN(io.Discard, conn, int64(size)) // After an error, the next write fails too.
		}
		return false
	}
}
