package member

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"holt/internal/base/certs"
	"holt/internal/base/setting"
	"holt/internal/service"
	"holt/internal/service/login"
	"holt/internal/service/login/jwt"
	"holt/internal/service/login/sasl"
	"holt/internal/service/login/users"
	"holt/raftfsm/acl"
)

// withSuperPassword returns c with the hash of the password in HOLT_SUPER_PASSWORD_FILE added to HOLT_SUPER.
func (c Config) withSuperPassword() (Config, error) {
	if c.SuperPasswordFile == "" {
		return c, nil
	}
	if acl.CheckUser(c.Super) != "" {
		return c, errors.New("HOLT_SUPER_PASSWORD_FILE requires a user name, without a hash, in HOLT_SUPER")
	}
	password, err := certs.ReadPasswordFile(c.SuperPasswordFile)
	if err != nil {
		return c, fmt.Errorf("HOLT_SUPER_PASSWORD_FILE: %w%s", err, setting.PathHint(c.SuperPasswordFile))
	}
	c.Super = acl.DigestOf(c.Super, password).Name
	return c, nil
}

// checkLogins validates the authentication settings. The users file is validated when it is opened.
func (c Config) checkLogins() error {
	if err := login.CheckSuper(c.Super); err != nil {
		return fmt.Errorf("HOLT_SUPER: %w", err)
	}
	for _, group := range [][2]string{{"HOLT_MONITOR_GROUP", c.MonitorGroup}, {"HOLT_BACKUP_GROUP", c.BackupGroup}} {
		if err := service.CheckGroup(group[1]); group[1] != "" && err != nil {
			return fmt.Errorf("%s: %w", group[0], err)
		}
	}
	if problem := acl.CheckUser(c.MonitorUser); c.MonitorUser != "" && problem != "" {
		return fmt.Errorf("HOLT_MONITOR_USER: %s", problem)
	}
	if c.TokenTTLMax != 0 && c.TokenTTLMax < time.Second {
		return fmt.Errorf("HOLT_TOKEN_TTL_MAX must be at least 1s, not %s", c.TokenTTLMax)
	}
	if _, err := c.saslConfig(); err != nil {
		return err
	}
	if c.RequireLogin && c.SASLJAASFile == "" && c.Super == "" && c.UsersFile == "" && c.JWTIssuersFile == "" && c.TLSClientCA == "" {
		return errors.New("HOLT_REQUIRE_LOGIN requires HOLT_SUPER, HOLT_USERS_FILE, HOLT_JWT_ISSUERS_FILE, HOLT_SASL_JAAS_FILE or HOLT_TLS_CLIENT_CA to authenticate clients")
	}
	return nil
}

// checkClientCA refuses a client CA that is the only sign of a closed cluster. ZooKeeper and etcd require a certificate once they
// have such a CA, so the operator may take the member for closed.
func (c Config) checkClientCA() error {
	if c.TLSClientCA != "" && c.isOpenByAccident() {
		return errors.New("HOLT_TLS_CLIENT_CA alone admits clients without a certificate; set HOLT_REQUIRE_LOGIN=true to reject them, " +
			"or HOLT_ACCEPTED_FINDINGS=open_cluster to admit them")
	}
	return nil
}

// isOpenByAccident reports whether every client has full access, although the operator has not accepted that.
func (c Config) isOpenByAccident() bool {
	return c.Super == "" && c.UsersFile == "" && !c.RequireLogin && !slices.Contains(c.AcceptedFindings, "open_cluster")
}

func (m *member) openUsers() (err error) {
	if m.cfg.UsersFile == "" {
		return nil
	}
	if m.users, err = users.Open(m.cfg.UsersFile, m.log); err != nil {
		return configError{fmt.Errorf("HOLT_USERS_FILE: %w%s", err, setting.PathHint(m.cfg.UsersFile))}
	}
	superuser, _, _ := strings.Cut(m.cfg.Super, ":")
	m.users.WarnAboutSuperuser(superuser)
	return nil
}

func (m *member) openJWTIssuers() (err error) {
	if m.cfg.JWTIssuersFile == "" {
		return nil
	}
	if m.jwts, err = jwt.Open(m.cfg.JWTIssuersFile, m.log); err != nil {
		return configError{fmt.Errorf("HOLT_JWT_ISSUERS_FILE: %w%s", err, setting.PathHint(m.cfg.JWTIssuersFile))}
	}
	return nil
}

// warnIfUnauthenticated logs a warning if other machines can reach the member and no authentication is configured.
func (m *member) warnIfUnauthenticated() {
	if !m.cfg.isOpenByAccident() {
		return
	}
	for _, port := range [][2]string{{"http", m.cfg.HTTPAddr}, {"zookeeper", m.cfg.ZooKeeperAddr}} {
		protocol := port[0]
		addr := port[1]
		if addr != "" && !isLoopback(addr) {
			m.log.Warn("any client that can reach this address has full access: neither HOLT_SUPER nor HOLT_USERS_FILE is set", protocol, addr)
		}
	}
}

// memberLogin returns the credentials that members use to call each other over HTTP, or empty strings if there is no
// peer secret. The password is derived from the secret and does not reveal it.
func (s secret) memberLogin() (user, password string) {
	if s == "" {
		return "", ""
	}
	normalized := s.normalized()
	sum := hmac.New(sha256.New, normalized)
	sum.Write([]byte("holt: a member asks another over HTTP"))
	return login.MemberUser, base64.StdEncoding.EncodeToString(sum.Sum(nil))
}

// saslConfig validates the SASL settings. The JAAS file is validated when it is opened.
func (c Config) saslConfig() (sasl.Config, error) {
	cfg := sasl.Config{JAASFile: c.SASLJAASFile, Names: sasl.Names{RemoveHost: c.KerberosRemoveHost, RemoveRealm: c.KerberosRemoveRealm}}
	if c.SASLJAASFile == "" && (len(c.SASLSuperusers) > 0 || c.KerberosRules != "" || c.KerberosRemoveHost || c.KerberosRemoveRealm) {
		return cfg, errors.New("HOLT_SASL_SUPERUSERS, HOLT_KERBEROS_RULES, HOLT_KERBEROS_REMOVE_HOST and HOLT_KERBEROS_REMOVE_REALM require HOLT_SASL_JAAS_FILE")
	}
	if c.SASLJAASFile != "" && c.ZooKeeperAddr == "" {
		return cfg, errors.New("HOLT_SASL_JAAS_FILE requires HOLT_ZOOKEEPER_ADDR, because SASL is offered only on the ZooKeeper port")
	}
	for _, name := range c.SASLSuperusers {
		name = strings.TrimSpace(name)
		if err := sasl.CheckName(name); err != nil {
			return cfg, fmt.Errorf("HOLT_SASL_SUPERUSERS: %w", err)
		}
		cfg.Superusers = append(cfg.Superusers, name)
	}
	var err error
	if cfg.Names.Rules, err = sasl.ParseRules(c.KerberosRules); err != nil {
		return cfg, fmt.Errorf("HOLT_KERBEROS_RULES: %w", err)
	}
	return cfg, nil
}

// openSASL reads the JAAS file, and reloads it until the member stops.
func (m *member) openSASL() error {
	cfg, err := m.cfg.saslConfig()
	if err != nil || cfg.JAASFile == "" {
		return err
	}
	cfg.Logger = m.log
	if m.sasl, err = sasl.Open(cfg); err != nil {
		return configError{fmt.Errorf("HOLT_SASL_JAAS_FILE: %w%s", err, setting.PathHint(cfg.JAASFile))}
	}
	m.wg.Go(func() { m.sasl.Run(m.ctx) })
	return nil
}
