package harness

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"slices"
	"strings"

	"holt/httpapi/client"
)

// superuserPasswords lists the passwords behind the digests that tests put into HOLT_SUPER.
var superuserPasswords = []string{"root", "secret", "secret-of-root", "root's secret", "pässword", "a password for screenshots"}

// SkipInit keeps Member.Ready from initializing the cluster, so a new cluster awaits data until the test acts.
func (c *Cluster) SkipInit() *Cluster {
	c.initSettled.Store(true)
	return c
}

// initAtFirstStart calls Init when all founders run for the first time, as an operator would. It never does so again, so a
// cluster that a test wipes awaits data.
func (c *Cluster) initAtFirstStart() {
	c.t.Helper()
	if c.initSettled.Load() {
		return
	}
	for _, m := range c.Members {
		if m.expectsData() {
			c.SkipInit()
			return
		}
		if m.Env["HOLT_JOIN"] == "" && !m.running() {
			return
		}
	}
	c.Init()
}

// Init sends the request of 'holt cluster init', as the superuser if there is one. It changes nothing if the cluster serves clients.
func (c *Cluster) Init() *Cluster {
	c.t.Helper()
	c.SkipInit()
	EventuallyObserved(c.t, SettleTime, "the cluster is initialized", func() (any, bool) {
		var failures error
		for _, m := range c.Members {
			if m.bin != nil && !m.running() {
				continue
			}
			err := m.requestInit()
			if err == nil {
				return nil, true
			}
			failures = errors.Join(failures, err)
		}
		return failures, failures == nil
	})
	return c
}

func (m *Member) running() bool { return m.Process != nil && !m.Ended() }

// expectsData reports whether the member's settings say that the cluster gets its first data from elsewhere.
func (m *Member) expectsData() bool {
	return m.Env["HOLT_SEED"] != "" || m.Env["HOLT_AWAIT_DATA"] == "true" || m.Env["HOLT_ZOOKEEPER_AWAIT_IMPORT"] == "true"
}

// requestInit sends POST /v1/cluster/init to the member.
func (m *Member) requestInit() error {
	m.t.Helper()
	cfg := client.Config{Endpoints: []string{m.URL}, TLS: m.TLS, Timeout: requestTimeout, PasswordFile: m.Env["HOLT_SUPER_PASSWORD_FILE"]}
	var digest string
	cfg.User, digest, _ = strings.Cut(m.Env["HOLT_SUPER"], ":")
	if digest != "" {
		i := slices.IndexFunc(superuserPasswords, func(password string) bool {
			sum := sha256.Sum256([]byte(cfg.User + ":" + password))
			return base64.StdEncoding.EncodeToString(sum[:]) == digest
		})
		if i < 0 {
			m.t.Fatalf("cannot initialize the cluster: HOLT_SUPER has none of the passwords %q", superuserPasswords)
		}
		cfg.Password = superuserPasswords[i]
	}
	c, err := client.New(cfg)
	if err != nil {
		m.t.Fatal(err)
	}
	defer c.Close()
	_, err = c.Init(m.t.Context())
	return err
}
