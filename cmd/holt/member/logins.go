package member

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"

	"holt/cmd/holt/setting"
	"holt/cmd/holt/users"
	"holt/sessions/login"
)

// checkLogins says what is wrong with who may log in. Whether the list of users can be read turns out when it is opened.
func (c Config) checkLogins() error {
	if err := login.CheckSuper(c.Super); err != nil {
		return fmt.Errorf("HOLT_SUPER: %w", err)
	}
	if c.RequireLogin && c.UsersFile == "" && c.TLSClientCA == "" {
		return errors.New("HOLT_REQUIRE_LOGIN needs HOLT_USERS_FILE or HOLT_TLS_CLIENT_CA: nobody could prove who they are")
	}
	return nil
}

func (m *member) openUsers() (err error) {
	if m.cfg.UsersFile == "" {
		return nil
	}
	if m.users, err = users.Open(m.cfg.UsersFile, m.log); err != nil {
		return configError{fmt.Errorf("HOLT_USERS_FILE: %w%s", err, setting.PathHint(m.cfg.UsersFile))}
	}
	return nil
}

// warnOfStrangers says so where whoever reaches the member may do everything.
func (m *member) warnOfStrangers() {
	if isLoopback(m.cfg.HTTPAddr) || m.cfg.Super != "" || m.cfg.UsersFile != "" || m.cfg.TLSClientCA != "" {
		return
	}
	m.log.Warn("whoever reaches this address may do everything: neither HOLT_SUPER nor HOLT_USERS_FILE is set", "http", m.cfg.HTTPAddr)
}

// memberLogin is what members show each other over HTTP, "" if they have no secret. The password follows from the secret, and not the reverse.
func (c Config) memberLogin() (user, password string) {
	if c.PeerSecret == "" {
		return "", ""
	}
	meant, _ := secretForms(string(c.PeerSecret))
	sum := hmac.New(sha256.New, meant)
	sum.Write([]byte("holt: a member asks another over HTTP"))
	return login.MemberUser, base64.StdEncoding.EncodeToString(sum.Sum(nil))
}
