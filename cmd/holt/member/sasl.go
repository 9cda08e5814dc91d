package member

import (
	"errors"
	"fmt"
	"strings"

	"holt/cmd/holt/setting"
	"holt/sessions/login/sasl"
)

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
