package member

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/netip"
	"strings"
	"time"

	"holt/httpapi"
	"holt/internal/base/setting"
	"holt/raftfsm/peer"
	"holt/raftfsm/znode"
	"holt/web"
)

// minHeartbeat is the shortest time to wait for a leader. Ordinary pauses of a busy machine or disk are already longer.
const minHeartbeat = 20 * time.Millisecond

// The values of HOLT_UPGRADE.
const autoUpgrade, manualUpgrade = "auto", "manual"

// minDigestEvery is the shortest interval between state comparisons. A comparison may wait twice for other members, for
// a second each time.
const minDigestEvery = time.Second

// check validates the configuration and returns the first error.
func (c Config) check() error {
	for _, check := range []func() error{
		c.checkAddrs, c.checkLogins, c.checkBackups, c.checkURLs, c.checkLimits, c.checkCapacity, c.checkTimes, c.checkMembers, c.checkTLS, c.checkClientCA, c.checkSecret, c.checkJoin, c.checkLogAndUI,
		c.checkZooKeeper,
		c.checkProxyProtocol,
		c.checkAcceptedFindings,
		c.checkSeed,
	} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

func (c Config) checkAddrs() error {
	for _, a := range []struct{ name, addr string }{
		{"HOLT_HTTP_ADDR", c.HTTPAddr}, {"HOLT_RAFT_ADDR", c.RaftAddr}, {"HOLT_RAFT_ADVERTISE", c.RaftAdvertise},
	} {
		if a.addr == "" {
			continue // HOLT_RAFT_ADVERTISE is optional
		}
		if err := setting.CheckAddr(a.addr); err != nil {
			return fmt.Errorf("%s: %w", a.name, err)
		}
	}
	if c.HTTPAddr == c.RaftAddr && !strings.HasSuffix(c.RaftAddr, ":0") {
		return fmt.Errorf("HOLT_HTTP_ADDR and HOLT_RAFT_ADDR are both %s: client traffic and Raft traffic need separate ports", c.RaftAddr)
	}
	if _, err := c.trustedProxies(); err != nil {
		return err
	}
	if err := checkLoopback(c.PprofAddr); c.PprofAddr != "" && err != nil {
		return fmt.Errorf("HOLT_PPROF_ADDR: %w", err)
	}
	return nil
}

func (c Config) checkURLs() error {
	if err := checkMemberURL(c.URL); c.URL != "" && err != nil {
		return fmt.Errorf("HOLT_URL: %w", err)
	}
	for _, origin := range c.CORSOrigins {
		if _, err := httpapi.ParseOrigin(origin); err != nil {
			return fmt.Errorf("HOLT_CORS_ORIGINS: %w", err)
		}
	}
	for _, host := range c.AllowedHosts {
		if err := checkHost(host); err != nil {
			return fmt.Errorf("HOLT_ALLOWED_HOSTS: %w", err)
		}
	}
	return nil
}

func (c Config) checkLimits() error {
	switch {
	case c.MaxDataBytes < 1 || c.MaxDataBytes > znode.MaxDataBytes:
		return fmt.Errorf("HOLT_MAX_DATA_BYTES must be between 1 and %d", znode.MaxDataBytes)
	case c.MaxRequests < 1:
		return errors.New("HOLT_MAX_REQUESTS must be at least 1")
	case c.MaxBytesInFlight != 0 && c.MaxBytesInFlight < minBytesInFlight:
		return fmt.Errorf("HOLT_MAX_BYTES_IN_FLIGHT must be at least %d", minBytesInFlight)
	case c.MaxStreams < 1:
		return errors.New("HOLT_MAX_STREAMS must be at least 1")
	case c.SnapshotBytes < 1:
		return errors.New("HOLT_SNAPSHOT_BYTES must be at least 1")
	case c.DiskReserve > math.MaxInt64:
		return fmt.Errorf("HOLT_DISK_RESERVE must be at most %d", int64(math.MaxInt64))
	}
	return nil
}

func (c Config) checkTimes() error {
	const shortest, longest = znode.MinSessionTimeout * time.Millisecond, znode.MaxSessionTimeout * time.Millisecond
	switch {
	case c.SessionTimeoutMin < shortest || c.SessionTimeoutMax > longest:
		return fmt.Errorf("HOLT_SESSION_TIMEOUT_MIN must be at least %v and HOLT_SESSION_TIMEOUT_MAX at most %v", shortest, longest)
	case c.SessionTimeoutMin > c.SessionTimeoutMax:
		return errors.New("HOLT_SESSION_TIMEOUT_MIN must not exceed HOLT_SESSION_TIMEOUT_MAX")
	case c.DigestEvery != 0 && c.DigestEvery < minDigestEvery:
		return fmt.Errorf("HOLT_DIGEST_EVERY must be 0 or at least %v", minDigestEvery)
	case c.WriteWait <= 0:
		return errors.New("HOLT_WRITE_WAIT must be greater than 0")
	case c.Heartbeat < minHeartbeat:
		return fmt.Errorf("HOLT_HEARTBEAT must be at least %v", minHeartbeat)
	}
	return nil
}

func (c Config) checkMembers() error {
	switch {
	case setting.HasBlank(c.Name):
		return fmt.Errorf("HOLT_NAME: %q contains a space or a control character", c.Name)
	case len(c.Name) > peer.MaxName:
		return fmt.Errorf("HOLT_NAME has %d characters, but the limit is %d", len(c.Name), peer.MaxName)
	case c.Upgrade != autoUpgrade && c.Upgrade != manualUpgrade:
		return fmt.Errorf("HOLT_UPGRADE: %q is neither auto nor manual", c.Upgrade)
	}
	_, err := c.members(c.Name)
	return err
}

// checkLogAndUI validates the logging and web UI settings.
func (c Config) checkLogAndUI() error {
	if c.LogFormat != "text" && c.LogFormat != "json" {
		return fmt.Errorf("HOLT_LOG_FORMAT: %q is neither text nor json", c.LogFormat)
	}
	if new(slog.LevelVar).UnmarshalText([]byte(c.LogLevel)) != nil {
		return fmt.Errorf("HOLT_LOG_LEVEL: %q is not debug, info, warn or error", c.LogLevel)
	}
	if _, err := web.ParseBanner(c.UIBanner); err != nil {
		return fmt.Errorf("HOLT_UI_BANNER: %w", err)
	}
	return nil
}

// trustedProxies parses HOLT_TRUSTED_PROXIES, a list of IP addresses and CIDR ranges.
func (c Config) trustedProxies() ([]netip.Prefix, error) {
	var list []netip.Prefix
	for _, text := range c.TrustedProxies {
		p, err := netip.ParsePrefix(text)
		if ip, addrErr := netip.ParseAddr(text); addrErr == nil && ip.Zone() == "" {
			ip = ip.Unmap()
			p, err = netip.PrefixFrom(ip, ip.BitLen()), nil
		}
		if err != nil {
			return nil, fmt.Errorf("HOLT_TRUSTED_PROXIES: %q is not an IP address or a CIDR range such as 10.0.0.0/8", text)
		}
		list = append(list, p)
	}
	return list, nil
}
