package member

import (
	"errors"
	"fmt"
	"strings"

	"holt/internal/base/certs"
	"holt/internal/base/setting"
	"holt/internal/base/textfile"
)

// secret is a string that is redacted when it is printed.
type secret string

// String returns a placeholder instead of the secret.
func (s secret) String() string {
	if s == "" {
		return ""
	}
	return "[secret]"
}

// developmentSecret is the public default in docker-compose.yml. It yields to HOLT_PEER_SECRET_FILE, because Compose 1 cannot
// leave out one variable when another is set.
const developmentSecret = "public-and-only-for-development"

// withSecret returns c with the peer secret loaded from HOLT_PEER_SECRET_FILE, if that is set.
func (c Config) withSecret() (Config, error) {
	if c.PeerSecretFile != "" {
		if c.PeerSecret != "" && c.PeerSecret != developmentSecret {
			return c, errors.New("HOLT_PEER_SECRET and HOLT_PEER_SECRET_FILE are both set")
		}
		var err error
		if c.PeerSecret, err = readSecret(c.PeerSecretFile); err != nil {
			return c, fmt.Errorf("HOLT_PEER_SECRET_FILE: %w", err)
		}
	}
	return c, nil
}

// maxSecretFileBytes limits a file with a peer secret.
const maxSecretFileBytes = 1 << 20

func readSecret(path string) (secret, error) {
	b, err := textfile.Read(path, maxSecretFileBytes)
	if err != nil {
		return "", fmt.Errorf("%w%s", err, setting.PathHint(path))
	}
	text := strings.TrimSpace(string(b))
	if strings.TrimPrefix(text, textfile.ByteOrderMark) == "" {
		return "", fmt.Errorf("%s is empty", path)
	}
	return secret(text), nil
}

// readFormerSecret loads HOLT_PEER_FORMER_SECRET_FILE, if that is set.
func (m *member) readFormerSecret() (err error) {
	if m.cfg.PeerFormerSecretFile == "" {
		return nil
	}
	m.formerSecret, err = readSecret(m.cfg.PeerFormerSecretFile)
	switch {
	case err != nil:
		return configError{fmt.Errorf("HOLT_PEER_FORMER_SECRET_FILE: %w", err)}
	case len(m.formerSecret) < minSecret:
		return configError{fmt.Errorf("the secret in HOLT_PEER_FORMER_SECRET_FILE must have at least %d characters", minSecret)}
	case m.cfg.PeerSecret == "":
		return configError{errors.New("HOLT_PEER_FORMER_SECRET_FILE requires the new secret in HOLT_PEER_SECRET_FILE or HOLT_PEER_SECRET")}
	}
	return nil
}

// minSecret is the minimum length of the peer secret in bytes. An attacker who can listen on a member's address can
// test guesses.
const minSecret = 16

// checkSecret validates the peer secret. Its errors never include the secret.
func (c Config) checkSecret() error {
	from := "HOLT_PEER_SECRET"
	if c.PeerSecretFile != "" {
		from = "the secret in HOLT_PEER_SECRET_FILE"
	}
	switch {
	case c.PeerSecret != "" && len(c.PeerSecret) < minSecret:
		return fmt.Errorf("%s must have at least %d characters", from, minSecret)
	case c.PeerSecret == "" && !c.requiresPeerTLS() && !c.loopback():
		return errors.New("HOLT_PEER_SECRET is required because members can be reached from other machines (HOLT_RAFT_ADDR, HOLT_RAFT_ADVERTISE, HOLT_CLUSTER); " +
			"alternatively, use peer certificates (HOLT_PEER_TLS_CERT, without HOLT_PEER_TLS_OPTIONAL)")
	}
	return nil
}

// normalized returns the secret without a byte order mark, UTF-16 encoding and surrounding white space. Quotes and ~ are part
// of a secret.
func (s secret) normalized() []byte {
	text := strings.TrimSpace(certs.DecodeSecret(string(s)))
	if len(text) < minSecret {
		return []byte(s) // trimming must not make a secret short enough to guess
	}
	return []byte(text)
}
