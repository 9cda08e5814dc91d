package client

import (
	"bytes"
	"errors"
	"slices"
)

// Field numbers in etcd's gRPC API. Each name starts with the message that contains the field.
const (
	rangeRequestKey          = 1
	rangeRequestSerializable = 7
	rangeResponseKVs         = 2
	keyValueValue            = 5
	putRequestKey            = 1
	putRequestValue          = 2
	txnRequestSuccess        = 2
	requestOpPut             = 2
	statusResponseHeader     = 1
	statusResponseLeader     = 4
	responseHeaderMemberID   = 2
	watchRequestCreate       = 1
	watchCreateRequestKey    = 1
	watchResponseCreated     = 3
	watchResponseCanceled    = 4
	watchResponseEvents      = 11
	eventKV                  = 2
	leaseGrantRequestTTL     = 1
	leaseGrantResponseID     = 2
	leaseRequestID           = 1 // in the requests to renew and to revoke a lease
	keepAliveResponseTTL     = 3
	keyValueModRevision      = 3
	txnRequestCompare        = 1
	txnResponseSucceeded     = 2
	compareTarget            = 2
	compareKey               = 3
	compareModRevision       = 6
	lockRequestName          = 1
	lockRequestLease         = 2
	lockResponseKey          = 2
	rangeRequestEnd          = 2
	rangeResponseCount       = 4
	responseHeader           = 1
	responseHeaderRevision   = 3
	compareResult            = 1
	compareRangeEnd          = 64
	unlockRequestKey         = 1
)

// maxEtcdTxnOps is etcd's default limit on the operations in a transaction.
const maxEtcdTxnOps = 128

// etcdConn is a client of etcd's gRPC API.
type etcdConn struct {
	*grpcConn
	request  message  // a buffer for the requests of reads and writes
	leases   []uint64 // lease IDs
	revision uint64   // of the last call of Documents
}

// DialEtcd connects to etcd's gRPC API.
func DialEtcd(addr string, options Options) (Conn, error) {
	c, err := dialGRPC(addr, options)
	if err != nil {
		return nil, err
	}
	return &etcdConn{grpcConn: c}, nil
}

func (c *etcdConn) Read(path string) ([]byte, error) {
	c.request = c.request[:0].withBytes(rangeRequestKey, []byte(path)).withInt(rangeRequestSerializable, 1)
	return valueOfRange(c.call("/etcdserverpb.KV/Range", c.request))
}

func (c *etcdConn) ReadLinearizable(path string) ([]byte, error) {
	c.request = c.request[:0].withBytes(rangeRequestKey, []byte(path))
	return valueOfRange(c.call("/etcdserverpb.KV/Range", c.request))
}

func valueOfRange(response message, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	kv := response.bytesField(rangeResponseKVs)
	if kv == nil {
		return nil, errors.New("the key does not exist")
	}
	return kv.bytesField(keyValueValue), nil
}

func (c *etcdConn) Write(path string, value []byte) error {
	_, err := c.call("/etcdserverpb.KV/Put", c.putRequest(path, value))
	return err
}

func (c *etcdConn) putRequest(path string, value []byte) message {
	c.request = c.request[:0].withBytes(putRequestKey, []byte(path)).withBytes(putRequestValue, value)
	return c.request
}

func (c *etcdConn) Create(znodes []Znode) error {
	for batch := range slices.Chunk(znodes, maxEtcdTxnOps) {
		var txn, op message
		for _, z := range batch {
			op = op[:0].withBytes(requestOpPut, c.putRequest(z.Path, z.Value))
			txn = txn.withBytes(txnRequestSuccess, op)
		}
		if _, err := c.call("/etcdserverpb.KV/Txn", txn); err != nil {
			return err
		}
	}
	return nil
}

func (c *etcdConn) IsLeader() (bool, error) {
	status, err := c.call("/etcdserverpb.Maintenance/Status", nil)
	member := status.bytesField(statusResponseHeader).intField(responseHeaderMemberID)
	return err == nil && member == status.intField(statusResponseLeader), err
}

// Watch creates all watches on one stream, as etcd's own client does.
func (c *etcdConn) Watch(path string) error {
	c.beginCall("/etcdserverpb.Watch/Watch")
	create := message{}.withBytes(watchRequestCreate, message{}.withBytes(watchCreateRequestKey, []byte(path)))
	if err := c.sendAll(slices.Repeat([]message{create}, c.Shared)); err != nil {
		return err
	}
	return c.checkResponses("etcd did not create the watch", func(m message) bool {
		return m.intField(watchResponseCreated) == 1 && m.intField(watchResponseCanceled) == 0
	})
}

func (c *etcdConn) AwaitValue(value []byte) error {
	c.restartTimeout()
	return c.checkResponses("a watch delivered an unexpected value", func(m message) bool {
		return bytes.Equal(m.bytesField(watchResponseEvents).bytesField(eventKV).bytesField(keyValueValue), value)
	})
}

// OpenSessions grants the leases and starts the stream that renews them.
func (c *etcdConn) OpenSessions() error {
	for range c.Shared {
		request := message{}.withInt(leaseGrantRequestTTL, uint64(c.SessionTimeout.Seconds()))
		lease, err := c.call("/etcdserverpb.Lease/LeaseGrant", request)
		if err != nil {
			return err
		}
		c.leases = append(c.leases, lease.intField(leaseGrantResponseID))
	}
	c.beginCall("/etcdserverpb.Lease/LeaseKeepAlive")
	return c.flush()
}

func (c *etcdConn) RenewSessions() error {
	requests := make([]message, len(c.leases))
	for i, id := range c.leases {
		requests[i] = message{}.withInt(leaseRequestID, id)
	}
	if err := c.sendAll(requests); err != nil {
		return err
	}
	return c.checkResponses("a lease has expired", func(m message) bool { return int64(m.intField(keepAliveResponseTTL)) > 0 })
}

// sendAll sends messages on the current stream.
func (c *etcdConn) sendAll(requests []message) error {
	for _, request := range requests {
		if err := c.putMessage(request, 0); err != nil {
			return err
		}
	}
	return c.flush()
}

// checkResponses reads one message for each watch or lease. It fails with the given text if a message is not valid.
func (c *etcdConn) checkResponses(failure string, valid func(message) bool) error {
	for range c.Shared {
		response, err := c.nextMessage()
		if err != nil {
			return err
		}
		if !valid(response) {
			return errors.New(failure)
		}
	}
	return nil
}

func (c *etcdConn) Close() {
	for _, id := range c.leases {
		if _, err := c.call("/etcdserverpb.Lease/LeaseRevoke", message{}.withInt(leaseRequestID, id)); err != nil {
			break // The remaining leases will expire.
		}
	}
	c.conn.Close()
}
