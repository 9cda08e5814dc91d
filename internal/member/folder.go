package member

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path"
	"slices"

	"holt/internal/base/setting"
	"holt/raftfsm"
	"holt/raftfsm/command"
)

// checkPaths rejects directory paths that look like mistakes, before an empty directory is created next to the intended
// one. If such a directory is already in use, checkPaths only logs a warning.
func (m *member) checkPaths() error {
	exists, err := raftfsm.Lived(m.cfg.DataDir)
	if err != nil {
		return configError{fmt.Errorf("HOLT_DATA_DIR: %w%s", err, setting.PathHint(m.cfg.DataDir))}
	}
	// Older releases removed ".." by the text of the path. A member that they started must not come back without its data.
	cleaned := path.Clean(m.cfg.DataDir)
	if elsewhere, _ := raftfsm.Lived(cleaned); elsewhere && !exists {
		return configError{fmt.Errorf(`HOLT_DATA_DIR: %s does not lead to the data in %s; name the intended directory without ".."`,
			m.cfg.DataDir, cleaned)}
	}
	if setting.OddPath(m.cfg.BackupDir) != "" { // Otherwise the result is not needed, and a share that hangs would block the start.
		_, err = os.Stat(m.cfg.BackupDir)
	}
	for _, f := range []struct {
		variable, path string
		exists         bool
	}{{"HOLT_DATA_DIR", m.cfg.DataDir, exists}, {"HOLT_BACKUP_DIR", m.cfg.BackupDir, err == nil}} {
		odd := setting.OddPath(f.path)
		switch {
		case odd == "":
		case !f.exists:
			return configError{fmt.Errorf("%s: %q %s, and no such directory is in use; correct the path", f.variable, f.path, odd)}
		default:
			m.log.Warn("a directory path looks like a mistake; stop the member, rename the directory and correct the variable",
				"variable", f.variable, "path", f.path, "it", odd)
		}
	}
	return nil
}

// checkNames rejects quoted member names on the first start, because a member can never be renamed.
func (c Config) checkNames(ms []raftfsm.Member) error {
	for _, m := range ms {
		switch {
		case !setting.Quoted(m.Name):
		case c.Cluster != "":
			return fmt.Errorf("HOLT_CLUSTER: the name %s has quotes around it; remove them", m.Name)
		default:
			return fmt.Errorf("HOLT_NAME: %s has quotes around it; remove them, because env files treat quotes as part of the value", m.Name)
		}
	}
	return nil
}

// openDataDir opens the data directory. An existing log is first checked for corruption in a child process.
func (m *member) openDataDir() error {
	exists, err := raftfsm.Lived(m.cfg.DataDir)
	if err != nil {
		return configError{fmt.Errorf("HOLT_DATA_DIR: %w", err)}
	}
	name := m.cfg.Name
	if !exists && name == "" {
		if name, err = os.Hostname(); err != nil {
			return fmt.Errorf("HOLT_NAME is not set and the host name is unavailable: %w", err)
		}
	}
	if exists {
		if err := m.process.CheckLog(m.cfg.DataDir); err != nil {
			return err
		}
	}
	members, err := m.cfg.members(name)
	if err != nil {
		return err
	}
	var join *raftfsm.Join
	if !exists {
		if join, err = m.prepareFirstStart(name, members); err != nil {
			return err
		}
	}
	m.folder, err = raftfsm.OpenFolder(raftfsm.FolderConfig{
		Dir: m.cfg.DataDir, Name: name, Members: members, Join: join, Logger: m.log, Fatal: m.onDiskFailure, ObserveAppend: m.observeAppend,
	})
	var pathErr *fs.PathError
	switch {
	case errors.As(err, &pathErr) && pathErr.Op == "mkdir":
		return configError{fmt.Errorf("HOLT_DATA_DIR: %w", err)}
	case err != nil:
		return err
	}
	if exists {
		if err := m.cfg.checkAddrsFree(); err != nil {
			return configError{err}
		}
	}
	m.folder.Members = withURLHosts(m.folder.Members)
	m.warnAboutStoredSettings(members)
	return nil
}

// prepareFirstStart validates the settings that the data directory will store, before the directory is created. If the
// member joins a cluster, it returns that cluster's membership. If the member bootstraps a cluster, it returns nil.
func (m *member) prepareFirstStart(name string, members []raftfsm.Member) (*raftfsm.Join, error) {
	if err := m.cfg.checkNames(members); err != nil {
		return nil, configError{err}
	}
	_, err := m.cfg.selfIn(members, name)
	if m.cfg.joins() {
		err = errors.Join(m.cfg.checkNames([]raftfsm.Member{{Name: name}}), m.cfg.checkJoinAs(name))
	}
	if err != nil {
		return nil, configError{err}
	}
	if err := m.cfg.checkAddrsFree(); err != nil {
		return nil, configError{err}
	}
	if err := m.checkCertificate(name); err != nil {
		return nil, err
	}
	if m.cfg.inStatefulSet() {
		return m.awaitCluster()
	}
	if m.cfg.joins() {
		return m.fetchJoinMembership(name)
	}
	if len(members) == 1 && m.cfg.listenTime() > 0 { // Several founders listen while they wait for each other.
		return nil, m.listenBeforeFounding(name)
	}
	if len(members) == 1 && m.cfg.Seed != "" { // Only a cluster of one is certain to be new.
		_, err = m.seed()
	}
	return nil, m.cfg.seedError(err)
}

// warnAboutStoredSettings logs a warning if the stored name is quoted or if the data directory overrides the
// configuration. members is the configured member list.
func (m *member) warnAboutStoredSettings(members []raftfsm.Member) {
	if setting.Quoted(m.folder.Name) {
		m.log.Warn("this member's name has quotes around it and cannot be changed; to fix it, remove the member, move its data directory aside and start it with HOLT_JOIN", "name", m.folder.Name)
	}
	if m.cfg.Cluster != "" && !m.folder.Joined && !slices.Equal(m.folder.Members, members) {
		m.log.Warn("HOLT_CLUSTER applies only to the first start; using the different member list stored in the data directory", "data", m.cfg.DataDir)
	}
	if len(m.cfg.Join) > 0 && !m.folder.Joined {
		m.log.Warn("HOLT_JOIN applies only to the first start, and this member has already bootstrapped a cluster", "data", m.cfg.DataDir,
			"next", "to join another cluster, "+command.CompareAdvice+"; if the other cluster has it, stop this member, "+command.RejoinAdvice)
	}
}

// checkAddrsFree verifies that the member can listen on its addresses before it takes part in the cluster. On the first
// start it runs before the data directory is created, which would otherwise keep the name and member list of a failed
// start.
func (c Config) checkAddrsFree() error {
	for _, a := range []struct{ name, addr string }{{"HOLT_HTTP_ADDR", c.HTTPAddr}, {"HOLT_RAFT_ADDR", c.RaftAddr}} {
		l, err := net.Listen("tcp", a.addr)
		if err != nil {
			return fmt.Errorf("%s: %w", a.name, err)
		}
		if err := l.Close(); err != nil {
			return fmt.Errorf("%s: %w", a.name, err)
		}
	}
	return nil
}
