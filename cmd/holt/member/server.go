package member

import (
	"crypto/x509"
	"fmt"
	"net"
	"net/url"

	"holt/httpapi"
	"holt/raftfsm"
	"holt/sessions/login"
	"holt/sessions/service"
	"holt/web"
)

// newService creates the service that the protocols of this member share.
func (m *member) newService() (*service.Service, error) {
	logins := login.Config{Super: m.cfg.Super, RequireLogin: m.cfg.RequireLogin, OnFailure: m.metrics.requests.LoginFailed}
	if m.users != nil {
		logins.Users = m.users
	}
	if m.jwts != nil {
		logins.JWTs = m.jwts
	}
	if m.sasl != nil {
		logins.SASL = m.sasl
	}
	_, logins.MemberPassword = m.cfg.memberLogin()
	if m.cfg.PeerSecret == "" && m.certificates.members != nil {
		logins.MemberCAs = func() *x509.CertPool { return m.certificates.members.Now().Roots }
	}
	return service.New(service.Config{
		Proposer: m.node, Reader: m.node, Sessions: m.leases, Monitor: m.node, Hub: m.hub, Logger: m.log, Audit: m.audit,
		NewestBackup: m.newestBackup,
		Login:        logins,
		Limits:       m.cfg.admissionLimits(m.limits().files, usableMemory()),
		Settings: service.Settings{
			MaxDataBytes: m.cfg.MaxDataBytes, WriteWait: m.cfg.WriteWait,
			MinSessionTimeout: m.cfg.SessionTimeoutMin, MaxSessionTimeout: m.cfg.SessionTimeoutMax,
			MonitorGroup: m.cfg.MonitorGroup, MonitorUser: m.cfg.MonitorUser, BackupGroup: m.cfg.BackupGroup, TokenTTLMax: m.cfg.TokenTTLMax,
		},
	})
}

func (m *member) openServer() error {
	banner, err := web.ParseBanner(m.cfg.UIBanner)
	if err != nil {
		return fmt.Errorf("HOLT_UI_BANNER: %w", err)
	}
	pages, err := web.New(web.Config{Member: m.folder.Name, Version: m.process.Version, Banner: banner, ReadOnly: m.cfg.UIReadOnly, Members: m.urls})
	if err != nil {
		return err
	}
	trusted, err := m.cfg.trustedProxies()
	if err != nil {
		return err
	}
	clients, err := m.newService()
	if err != nil {
		return err
	}
	api, err := httpapi.New(httpapi.Config{
		Service: clients, Cluster: clusterAdapter{m.node, m.registration}, Restore: m.node.Restore, Logger: m.log,
		RestoreWithAccess: m.node.RestoreWithAccess, RestoreGuardingAccess: m.node.RestoreGuardingAccess, Import: m.node.Import,
		AllowedHosts: m.hosts(), CORSOrigins: m.cfg.CORSOrigins, TrustedProxies: trusted, AccessLog: m.cfg.AccessLog,
		RequirePrecondition:       m.cfg.RequirePrecondition != preconditionOptional,
		RequirePreconditionInTxns: m.cfg.RequirePrecondition == preconditionInTxns,
		Core: httpapi.CoreLimits{
			WaitingWrites: raftfsm.MaxProposals, WaitingWriteBytes: raftfsm.MaxProposalBytes, DiskReserveBytes: int64(m.cfg.DiskReserve),
			Members: raftfsm.MaxMembers, Voters: raftfsm.MaxVoters,
		},
		Connections: m.zooKeeperConnection, Metrics: m.metrics.requests, MetricsHandler: m.metrics.handler(), UI: pages,
		IsManaged: m.cfg.isPodName, Diagnoser: m.doctor, Activity: m.collector, ZooKeeperSessionTimeoutMax: m.cfg.longestZooKeeperTimeout(),
	})
	if err != nil {
		return err
	}
	m.api, m.service = api, clients
	m.metrics.registerPipelines(api)
	m.metrics.registerPools(clients)
	m.server = httpapi.NewServer(m.cfg.HTTPAddr, api.Handler(), m.log)
	l, err := net.Listen("tcp", m.cfg.HTTPAddr)
	if err != nil {
		return err
	}
	l = clients.Limits().Listen(m.withProxyProtocol(l))
	m.listener = httpapi.Listener(l)
	if m.certificates.clients != nil {
		m.listener = httpapi.SecureListener(l, m.clientTLS())
	}
	if err := m.openZooKeeper(clients); err != nil {
		return err
	}
	m.profiles, err = serveProfiles(m.cfg.PprofAddr, m.log)
	return err
}

// urls returns the URLs of all known members.
func (m *member) urls() (all []string) {
	for _, member := range (clusterAdapter{m.node, m.registration}).Status().Members {
		all = append(all, member.URL)
	}
	return all
}

// hosts returns the host names that clients may use for this server, in addition to the machine's own names.
func (m *member) hosts() []string {
	hosts := append([]string(nil), m.cfg.AllowedHosts...)
	for _, f := range append(m.folder.Members, raftfsm.Member{URL: m.cfg.URL}) {
		if u, err := url.Parse(f.URL); err == nil && u.Host != "" {
			hosts = append(hosts, u.Host)
		}
	}
	if host, _, err := net.SplitHostPort(m.cfg.HTTPAddr); err == nil && host != "" {
		hosts = append(hosts, host)
	}
	return hosts
}
