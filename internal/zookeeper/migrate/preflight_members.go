package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"holt/httpapi/wire"
	"holt/internal/base/setting"
	"holt/raftfsm/znode"
)

// warnFunc adds a warning about one member. The text continues a sentence whose subject is the member.
type warnFunc func(format string, args ...any)

// memberSettings maps a member's variables to their values.
type memberSettings map[string]string

// has reports whether a variable is set to anything but false.
func (s memberSettings) has(variable string) bool { return s[variable] != "" && s[variable] != "false" }

// limits returns the fields that checkLimits needs.
func (s memberSettings) limits() *wire.Limits {
	ms := func(variable string) int64 {
		d, _ := time.ParseDuration(s[variable]) // The member has validated its settings.
		return d.Milliseconds()
	}
	limits := &wire.Limits{SessionTimeoutMinMs: ms("HOLT_SESSION_TIMEOUT_MIN")}
	limits.DataBytes, _ = strconv.ParseInt(s["HOLT_MAX_DATA_BYTES"], 10, 64)
	if s.has("HOLT_ZOOKEEPER_ADDR") {
		longest := ms("HOLT_SESSION_TIMEOUT_MAX")
		limits.ZooKeeperSessionTimeoutMaxMs = min(cmp.Or(ms("HOLT_ZOOKEEPER_SESSION_TIMEOUT_MAX"), longest), longest)
	}
	return limits
}

// CheckMembers compares zoo.cfg and the data with the settings of every member. It warns wherever a member would reject a
// client that ZooKeeper admits, or admit one that ZooKeeper rejects. Members with the same problem share one finding.
func (p *Preflight) CheckMembers(members []wire.ZooKeeperPort, accounts []wire.User) {
	affected := map[string][]string{}
	ports := map[string]bool{}
	for _, m := range members {
		warn := func(format string, args ...any) {
			text := fmt.Sprintf(format, args...)
			affected[text] = append(affected[text], m.Member)
		}
		if m.Error != "" {
			warn("could not be checked: %s", m.Error)
			continue
		}
		p.checkLimits(memberSettings(m.Settings).limits(), warn)
		_, port, err := net.SplitHostPort(m.Settings["HOLT_ZOOKEEPER_ADDR"])
		if err != nil {
			continue // checkLimits has reported that there is no port.
		}
		ports[port] = true
		if m.BindError != "" && !m.InUse { // ZooKeeper still has the address during a preflight.
			warn("cannot open its ZooKeeper port: %s", m.BindError)
		}
		p.checkTransport(m.Settings, warn)
		p.checkLogins(m.Settings, warn)
		p.checkDigestUsers(m, accounts, warn)
		p.checkEquivalents(m.Settings, warn)
	}
	for _, text := range slices.Sorted(maps.Keys(affected)) {
		subject := "member"
		if len(affected[text]) > 1 {
			subject = "each of the members"
		}
		p.Add(Warning, "%s %s %s", subject, strings.Join(affected[text], ", "), text)
	}
	for _, addr := range []string{p.config.plainAddr(), p.config.secureAddr()} {
		if _, port, err := net.SplitHostPort(addr); err == nil && len(ports) > 0 && !ports[port] {
			p.Add(Warning, "no member has ZooKeeper's port %.50q in HOLT_ZOOKEEPER_ADDR, so its clients cannot connect unless it is forwarded", port)
		}
	}
}

func (p *Preflight) checkTransport(s memberSettings, warn warnFunc) {
	c := p.config
	hasTLS := s.has("HOLT_TLS_CERT")
	requiresTLS := hasTLS && !s.has("HOLT_ZOOKEEPER_PLAINTEXT") && !s.has("HOLT_TLS_OPTIONAL")
	switch {
	case c.offersTLS() && !hasTLS:
		warn("has no certificate, which locks out ZooKeeper's TLS clients; set HOLT_TLS_CERT and HOLT_TLS_KEY")
	case c.requiresTLS() && !requiresTLS:
		warn("accepts plaintext clients, but ZooKeeper requires TLS; unset HOLT_ZOOKEEPER_PLAINTEXT and HOLT_TLS_OPTIONAL")
	case !c.requiresTLS() && requiresTLS:
		warn("requires TLS because of HOLT_TLS_CERT, which locks out plaintext clients; if ZooKeeper has any, set HOLT_ZOOKEEPER_PLAINTEXT=true")
	}
	if addr := cmp.Or(c.plainAddr(), c.secureAddr()); addr != "" && !setting.Unspecified(addr) && setting.Unspecified(s["HOLT_ZOOKEEPER_ADDR"]) {
		warn("listens on all interfaces, but ZooKeeper only on %.100s; name the host in HOLT_ZOOKEEPER_ADDR", addr)
	}
}

func (p *Preflight) checkLogins(s memberSettings, warn warnFunc) {
	c := p.config
	switch required := s.has("HOLT_REQUIRE_LOGIN"); {
	case required && !c.requiresLogin():
		warn("requires a login, which locks out anonymous clients; if ZooKeeper has any, unset HOLT_REQUIRE_LOGIN")
	case !required && c.requiresLogin():
		warn("admits anonymous clients, but ZooKeeper requires a login or a client certificate; set HOLT_REQUIRE_LOGIN=true")
	}
	if (c.offersSASL() || slices.Contains(p.Schemes, "sasl")) && !s.has("HOLT_SASL_JAAS_FILE") {
		warn("does not offer SASL, which locks out the clients that use it; set HOLT_SASL_JAAS_FILE")
	}
	if (c.hasMutualTLS() || slices.Contains(p.Schemes, "x509")) && !s.has("HOLT_TLS_CLIENT_CA") {
		warn("does not verify client certificates, so no client gets an x509 identity; %s", clientCAAdvice)
	}
}

// checkDigestUsers warns about digest logins that would fail. ZooKeeper accepts every name with every password.
func (p *Preflight) checkDigestUsers(m wire.ZooKeeperPort, accounts []wire.User, warn warnFunc) {
	s := memberSettings(m.Settings)
	superuser, _, hasSuperuser := strings.Cut(s["HOLT_SUPER"], ":")
	isKnown := map[string]bool{}
	for _, name := range m.FileUsers {
		isKnown[name] = true
	}
	for _, account := range accounts {
		isKnown[account.Name] = true
	}
	var known, unknown examples
	for name := range p.digestUsers {
		switch {
		case hasSuperuser && name == superuser:
			warn("has the superuser %q, whose name the imported ACLs use; those clients are locked out, or become superusers if "+
				"the password is the same; choose another name in HOLT_SUPER", name)
		case isKnown[name]:
			known.add(name, "")
		default:
			unknown.add(name, "")
		}
	}
	if known.count > 0 {
		warn("checks the passwords of these users of the imported ACLs, who are locked out unless they have the same one in holt: %s", known)
	}
	if unknown.count > 0 && (s.has("HOLT_REQUIRE_LOGIN") || s.has("HOLT_USERS_FILE")) {
		warn("rejects unknown users because of HOLT_REQUIRE_LOGIN or HOLT_USERS_FILE; "+
			"run 'holt user add' for these users of the imported ACLs, with their ZooKeeper passwords: %s", unknown)
	}
}

// checkEquivalents warns about the advice for zoo.cfg that a member has not followed.
func (p *Preflight) checkEquivalents(s memberSettings, warn warnFunc) {
	for _, pair := range requiredVariables {
		if value := p.config.value(pair.key); value != "" && !strings.EqualFold(value, "false") && !s.has(pair.variable) {
			warn("lacks %s, which replaces %s in zoo.cfg", pair.variable, pair.key)
		}
	}
}

// CheckPolicies warns about the cluster's policies that restrict a part of the imported tree.
func (p *Preflight) CheckPolicies(policies []wire.Policy, imported *znode.Tree) {
	var restricted examples
	for _, policy := range policies {
		isOpen := slices.ContainsFunc(policy.ACL, func(e wire.ACLEntry) bool { return e.Scheme+":"+e.ID+":"+e.Perms == openACL })
		if path, err := znode.ParsePath(policy.Path); err == nil && !isOpen && imported.Get(path) != nil {
			restricted.add(policy.Path, "")
		}
	}
	if restricted.count > 0 {
		p.Add(Warning, "the policy on %s stays in force, and locks out the clients that it does not name, whatever their ACLs allow; "+
			"grant them access with 'holt policy set'", restricted)
	}
}
