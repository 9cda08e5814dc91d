package member

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"holt/internal/base/setting"
	"holt/raftfsm"
)

// checkHost returns an error unless host is a host name or the wildcard "*".
func checkHost(host string) error {
	u, err := url.Parse("http://" + host)
	if host != "*" && (err != nil || u.Hostname() == "" || u.Host != host || setting.HasBlank(host)) {
		return fmt.Errorf("%q is not a valid host name", host)
	}
	return nil
}

// checkMemberURL returns an error if s cannot be used as a member's URL.
func checkMemberURL(s string) error {
	if u, err := url.Parse(s); err == nil && u.Host != "" && u.Hostname() == "" {
		return fmt.Errorf("%q has no host", s)
	}
	return setting.CheckURL(s)
}

// withHost fills in 0.0.0.0, which has the same meaning, if a listen address has no host.
func withHost(addr string) string {
	if host, port, err := net.SplitHostPort(addr); err == nil && host == "" {
		return net.JoinHostPort("0.0.0.0", port)
	}
	return addr
}

// withURLHosts returns a copy of ms in which every URL has a host. Data directories of earlier versions store
// http://:7070 for a member that listens on :7070.
func withURLHosts(ms []raftfsm.Member) []raftfsm.Member {
	ms = slices.Clone(ms)
	for i, m := range ms {
		if u, err := url.Parse(m.URL); err == nil && u.Host != "" && u.Hostname() == "" {
			u.Host = withHost(u.Host)
			ms[i].URL = u.String()
		}
	}
	return ms
}

// loopback reports whether all Raft addresses are loopback addresses, so that no other machine can be a member.
func (c Config) loopback() bool {
	addrs := []string{c.RaftAddr}
	ms, err := c.members("")
	if err != nil {
		return true // checkMembers reports the error
	}
	for _, m := range ms {
		addrs = append(addrs, m.RaftAddr)
	}
	for _, a := range addrs {
		if !isLoopback(a) {
			return false
		}
	}
	return true
}

// isLoopback reports whether addr is a loopback address. It also returns true if addr is malformed.
func isLoopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return true // checkAddrs reports the error
	}
	return isLoopbackHost(host)
}

// isLoopbackHost reports whether host is localhost or a loopback IP address.
func isLoopbackHost(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// members returns the members in HOLT_CLUSTER. If that is unset, it returns only this member, under the given name.
func (c Config) members(name string) ([]raftfsm.Member, error) {
	if c.Cluster == "" {
		return []raftfsm.Member{c.advertised(name)}, nil
	}
	ms, err := ParseMembers(c.Cluster)
	if err != nil {
		return nil, fmt.Errorf("HOLT_CLUSTER: %w", err)
	}
	return ms, nil
}

// ParseMembers parses a member list in the format of HOLT_CLUSTER.
func ParseMembers(list string) (ms []raftfsm.Member, err error) {
	for _, item := range setting.List(list) {
		f := strings.SplitN(item, "=", 3)
		if len(f) != 3 {
			return nil, fmt.Errorf("%q is not in the form name=raft_addr=url", item)
		}
		m := raftfsm.Member{Name: strings.TrimSpace(f[0]), RaftAddr: strings.TrimSpace(f[1]), URL: strings.TrimSpace(f[2])}
		if err := errors.Join(setting.CheckAddr(m.RaftAddr), checkMemberURL(m.URL)); err != nil {
			return nil, err
		}
		ms = append(ms, m)
	}
	for _, m := range ms {
		if len(ms) > 1 && setting.Unspecified(m.RaftAddr) {
			return nil, fmt.Errorf("no other member can reach %q at %s", m.Name, m.RaftAddr)
		}
	}
	return ms, raftfsm.ValidateMembers(ms)
}

// listed returns the members in HOLT_CLUSTER for looking up addresses. The list may date from before the cluster moved to HTTPS.
func (c Config) listed() []raftfsm.Member {
	ms, _ := ParseMembers(c.Cluster) // checkMembers reports the error.
	for i := range ms {
		ms[i].URL = strings.Replace(ms[i].URL, "http://", c.scheme()+"://", 1)
	}
	return ms
}

// advertised returns the name and addresses that this member advertises to the others. Its entry in HOLT_CLUSTER counts if
// the member is set up to join, or if it listens on all interfaces.
func (c Config) advertised(name string) raftfsm.Member {
	addr, url := withHost(c.RaftAddr), c.scheme()+"://"+withHost(c.HTTPAddr)
	listed := c.listed()
	if i := slices.IndexFunc(listed, func(m raftfsm.Member) bool { return m.Name == name }); i >= 0 && (c.joins() || setting.Unspecified(addr)) {
		addr, url = listed[i].RaftAddr, listed[i].URL
	}
	return raftfsm.Member{Name: name, RaftAddr: cmp.Or(c.RaftAdvertise, addr), URL: cmp.Or(c.URL, url)}
}

// selfIn finds the named member in the initial member list. The other members dial the address in that list, so selfIn
// returns an error if HOLT_RAFT_ADVERTISE differs from it.
func (c Config) selfIn(ms []raftfsm.Member, name string) (raftfsm.Member, error) {
	for _, m := range ms {
		if m.Name != name {
			continue
		}
		if c.RaftAdvertise != "" && c.RaftAdvertise != m.RaftAddr {
			return m, fmt.Errorf("HOLT_RAFT_ADVERTISE is %s, but the cluster has member %q at %s; "+
				"update HOLT_CLUSTER on all members of a new cluster, or set HOLT_REPLACE=true to return to an existing one", c.RaftAdvertise, name, m.RaftAddr)
		}
		return m, nil
	}
	return raftfsm.Member{}, fmt.Errorf("member %q (HOLT_NAME) is not in the initial member list (HOLT_CLUSTER)", name)
}

// self returns the name and addresses of the member that owns the data directory. If the addresses have changed since
// the first start, the registration updates them in the cluster.
func (c Config) self(f *raftfsm.Folder) (raftfsm.Member, error) {
	if f.Joined || c.RaftAdvertise != "" {
		return c.advertised(f.Name), nil
	}
	return c.selfIn(f.Members, f.Name)
}
