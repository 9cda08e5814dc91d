package client

import (
	"bytes"
	"errors"
	"fmt"
	"path"
)

// Documents is a connection to holt's HTTP API or to etcd, both of which can read and compare all keys below a path.
type Documents interface {
	// ReadDocument reads the children of root from the member's own state, and returns their number.
	ReadDocument(root string) (int, error)
	// SwapDocument writes children of root. It fails if any child has changed since this connection's last call.
	SwapDocument(root string, znodes []Znode) error
}

func (c *holtConn) ReadDocument(root string) (int, error) {
	body, err := c.do("GET", "/v1/documents"+root, "", nil)
	return bytes.Count(body, []byte(":")), err
}

func (c *holtConn) SwapDocument(root string, znodes []Znode) error {
	body := []byte("{")
	for _, z := range znodes {
		body = fmt.Appendf(body, `"%s":"%s",`, path.Base(z.Path), z.Value)
	}
	body[len(body)-1] = '}'
	_, err := c.do("PUT", "/v1/documents"+root, "If-Match: "+string(c.etag)+"\r\n", body)
	return err
}

func (c *etcdConn) ReadDocument(root string) (int, error) {
	request := message{}.withBytes(rangeRequestKey, []byte(root+"/")).withBytes(rangeRequestEnd, []byte(root+"0"))
	response, err := c.call("/etcdserverpb.KV/Range", request.withInt(rangeRequestSerializable, 1))
	c.revision = response.bytesField(responseHeader).intField(responseHeaderRevision)
	return int(response.intField(rangeResponseCount)), err
}

// SwapDocument compares a range. Unlike holt's ETag, that does not notice a deleted key.
func (c *etcdConn) SwapDocument(root string, znodes []Znode) error {
	const resultLess, targetModRevision = 2, 2
	unchanged := message{}.withInt(compareResult, resultLess).withInt(compareTarget, targetModRevision).
		withBytes(compareKey, []byte(root+"/")).withBytes(compareRangeEnd, []byte(root+"0")).withInt(compareModRevision, c.revision+1)
	txn := message{}.withBytes(txnRequestCompare, unchanged)
	for _, z := range znodes {
		txn = txn.withBytes(txnRequestSuccess, message{}.withBytes(requestOpPut, c.putRequest(z.Path, z.Value)))
	}
	response, err := c.call("/etcdserverpb.KV/Txn", txn)
	if err == nil && response.intField(txnResponseSucceeded) != 1 {
		return errors.New("the range has changed")
	}
	c.revision = response.bytesField(responseHeader).intField(responseHeaderRevision)
	return err
}
