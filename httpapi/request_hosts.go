package httpapi

import (
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

// memberHostsAge is the time for which the hosts of the members are cached.
const memberHostsAge = time.Second

// hostList holds the names that are accepted in the Host header.
type hostList struct {
	names   map[string]bool // in lower case, without port
	any     bool
	cluster Cluster
	members atomic.Pointer[memberHosts] // nil until first needed
}

// memberHosts caches the host names and origins of the members' URLs.
type memberHosts struct {
	names   map[string]bool
	origins map[string]bool // in the form in which browsers send them
	read    time.Time
}

// fill initializes the list with the configured names.
func (l *hostList) fill(allowed []string, cluster Cluster) {
	l.cluster = cluster
	l.names = map[string]bool{"localhost": true, "127.0.0.1": true, "[::1]": true}
	for _, host := range allowed {
		l.names[hostName(host)] = true
		l.any = l.any || host == "*"
	}
}

// allows reports whether r is addressed to this server. An unknown name is rejected because it is the mark of DNS
// rebinding, by which a web page reaches servers on its visitor's network. Browsers always send a Host header.
func (l *hostList) allows(r *http.Request) bool {
	if l.any || r.Host == "" || l.names[r.Host] {
		return true
	}
	name := r.Host
	if i := strings.LastIndexByte(name, ':'); i > 0 && l.names[name[:i]] {
		return true
	}
	if name = hostName(name); l.names[name] {
		return true
	}
	ip, err := netip.ParseAddr(strings.Trim(name, "[]"))
	if err == nil && (ip.IsLoopback() || ip == localAddr(r)) {
		return true
	}
	return l.ofMember(name)
}

// ofMember reports whether name is the host in a member's URL.
func (l *hostList) ofMember(name string) bool { return l.known().names[name] }

// known returns the hosts of the members, and refreshes them if they are older than memberHostsAge.
func (l *hostList) known() *memberHosts {
	m := l.members.Load()
	if m == nil || time.Since(m.read) >= memberHostsAge {
		m = &memberHosts{names: map[string]bool{}, origins: map[string]bool{}, read: time.Now()}
		for _, member := range l.cluster.Status().Members {
			if u, err := url.Parse(member.URL); err == nil && u.Hostname() != "" {
				m.names[hostName(u.Host)] = true
				m.origins[originOf(u)] = true
			}
		}
		l.members.Store(m)
	}
	return m
}

// originOf returns the origin of u, which omits a default port (RFC 6454, 6.2).
func originOf(u *url.URL) string {
	origin := strings.ToLower(u.Scheme + "://" + u.Host)
	if port, ok := map[string]string{"http": ":80", "https": ":443"}[strings.ToLower(u.Scheme)]; ok {
		origin = strings.TrimSuffix(origin, port)
	}
	return origin
}

// localAddr returns the address on which r arrived.
func localAddr(r *http.Request) netip.Addr {
	if addr, ok := r.Context().Value(http.LocalAddrContextKey).(interface{ AddrPort() netip.AddrPort }); ok {
		return addr.AddrPort().Addr().Unmap()
	}
	return netip.Addr{}
}

// hostName returns host in lower case, without a port or a trailing dot.
func hostName(host string) string {
	if i := strings.LastIndexByte(host, ':'); i >= 0 && i > strings.LastIndexByte(host, ']') {
		host = host[:i]
	}
	return strings.ToLower(strings.TrimSuffix(host, "."))
}
