package member

import (
	"context"
	"errors"
	"time"
)

// These are the time limits of the shutdown phases, in order. Their sum is below the 30 seconds after which Compose and
// the systemd unit kill the process.
const (
	// transferTimeout limits the leadership transfer.
	transferTimeout = 3 * time.Second
	// drainTime limits the wait for in-flight requests.
	drainTime = 15 * time.Second
	// closeTime limits closing the components. A disk may hang, or a large snapshot may be partly restored.
	closeTime = 8 * time.Second
)

// stalledClientTime is how long the shutdown waits for a client that does not read its response.
const stalledClientTime = 2 * time.Second

// stop transfers leadership, waits for in-flight requests and closes all components.
func (m *member) stop() error {
	ctx, cancel := context.WithTimeout(m.ctx, transferTimeout)
	if err := m.node.HandOver(ctx); err != nil {
		m.log.Warn("failed to transfer leadership", "error", err)
	}
	cancel()
	m.api.EndStreams() // clients resume their streams on another member
	ctx, cancel = context.WithTimeout(m.ctx, drainTime)
	defer cancel()
	m.wg.Go(func() { m.service.Limits().CloseStalled(ctx, stalledClientTime) })
	m.drainZooKeeper(ctx)
	if err := m.server.Shutdown(ctx); err != nil {
		m.log.Warn("aborted in-flight requests at shutdown", "error", err)
	}
	switch ended, err := runWithTimeout(closeTime, m.close); {
	case !ended:
		// Exiting now is equivalent to being killed, which loses no acknowledged write.
		m.log.Warn("shutdown timed out; exiting before all components have closed", "waited", closeTime.String())
		return nil
	case err != nil:
		return err
	}
	m.log.Info("stopped")
	return nil
}

// runWithTimeout runs do and waits at most limit for it to return.
func runWithTimeout(limit time.Duration, do func() error) (ended bool, err error) {
	done := make(chan error, 1)
	go func() { done <- do() }()
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case err := <-done:
		return true, err
	case <-timer.C:
		return false, nil
	}
}

// close closes the opened components in reverse order.
func (m *member) close() error {
	m.cancel()
	m.wg.Wait()
	errs := []error{m.profiles.close()}
	if m.zookeeper != nil {
		m.zookeeper.Close()
	}
	if m.server != nil {
		errs = append(errs, m.server.Close())
	}
	if m.reaper != nil {
		errs = append(errs, m.reaper.Close())
	}
	if m.leases != nil {
		errs = append(errs, m.leases.Close())
	}
	if m.node != nil {
		errs = append(errs, m.node.Close())
	}
	if m.hub != nil {
		m.hub.Close()
	}
	if m.audit != nil {
		m.audit.Close()
	} else if m.auditFile != nil && m.cfg.AuditLog != "-" {
		_ = m.auditFile.Close() // Nothing has been written to it.
	}
	if m.folder != nil {
		errs = append(errs, m.folder.Close())
	}
	return errors.Join(errs...)
}
