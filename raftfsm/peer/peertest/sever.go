package peertest

import (
	"syscall"
	"time"
)

// Sever silently drops the traffic of the open connections that one host has dialed to another, as a firewall that has
// lost its state would. They fail after DeadAfter, unless another change of the network revives them first. New
// connections are not affected.
func (n *Network) Sever(dialer, listener string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for p := range n.conns {
		if p.dialer == dialer && p.listener == listener {
			p.forward.setCut(true)
			p.reverse.setCut(true)
			time.AfterFunc(n.DeadAfter, func() { n.breakPair(p, syscall.ETIMEDOUT) })
		}
	}
}
