package raftfsmtest

import "sync"

// LosePowerTogether is like LosePower for several members at the same instant. LosePower waits for a slow sync to end,
// during which the other members would keep running.
func (c *Cluster) LosePowerTogether(members ...int) {
	var wg sync.WaitGroup
	for _, i := range members {
		wg.Go(func() { c.LosePower(i) })
	}
	wg.Wait()
}
