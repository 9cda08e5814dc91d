package migrate

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/magiconair/properties"

	"holt/internal/base/textfile"
)

// maxConfigBytes limits the size of a zoo.cfg.
const maxConfigBytes = 1 << 20

// zooConfig holds the settings of a zoo.cfg. A nil *zooConfig has none.
type zooConfig struct {
	values map[string]string
	// settingsOnly is set if the data directory is on another machine. Only the preflight accepts such a file.
	settingsOnly bool
}

// readZooConfig reads a zoo.cfg, which is a Java properties file. It must name a dataDir.
func readZooConfig(path string) (*zooConfig, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	contents, err := io.ReadAll(io.LimitReader(f, maxConfigBytes+1))
	if err != nil {
		return nil, err
	}
	text, err := textfile.Decode(contents)
	if err != nil || len(contents) > maxConfigBytes || strings.ContainsRune(text, 0) {
		return nil, fmt.Errorf("%s is neither a data directory nor a zoo.cfg in UTF-8 or Latin-1 of at most %d bytes", path, maxConfigBytes)
	}
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	if !utf8.ValidString(text) {
		loader.Encoding = properties.ISO_8859_1
	}
	text = strings.ReplaceAll(text, "\r\n", "\n") // The library does not continue a line that ends in CRLF.
	parsed, err := loader.LoadBytes([]byte(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	c := &zooConfig{values: map[string]string{}}
	for key, value := range parsed.Map() {
		c.values[key] = strings.TrimSpace(value)
	}
	if c.values["dataDir"] == "" {
		return nil, fmt.Errorf("%s does not set dataDir, so it is not a zoo.cfg", path)
	}
	return c, nil
}

// value returns a setting, or "".
func (c *zooConfig) value(key string) string {
	if c == nil {
		return ""
	}
	return c.values[key]
}

// number returns a positive numeric setting, or else the default.
func (c *zooConfig) number(key string, otherwise int64) int64 {
	if n, err := strconv.ParseInt(c.value(key), 10, 32); err == nil && n > 0 {
		return n
	}
	return otherwise
}

// voters returns the number of voting servers, which is 1 for a standalone server.
func (c *zooConfig) voters() (n int, known bool) {
	if c == nil || c.value("dynamicConfigFile") != "" {
		return 0, false
	}
	for key, value := range c.values {
		if strings.HasPrefix(key, "server.") && !strings.Contains(value, ":observer") {
			n++
		}
	}
	return max(n, 1), true
}

// keys returns the sorted names of the settings.
func (c *zooConfig) keys() []string {
	if c == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(c.values))
}

func (c *zooConfig) isTrue(key string) bool { return strings.EqualFold(c.value(key), "true") }

// addr returns the address that a port setting and its companion for the host describe, or "".
func (c *zooConfig) addr(portKey string) string {
	if c.value(portKey) == "" {
		return ""
	}
	host := strings.Trim(c.value(portKey+"Address"), "[]")
	return net.JoinHostPort(cmp.Or(host, "0.0.0.0"), c.value(portKey))
}

// plainAddr returns the address for plaintext clients, or "". It may also follow a semicolon in the line of a server.
func (c *zooConfig) plainAddr() string {
	if addr := c.addr("clientPort"); addr != "" {
		return addr
	}
	for _, key := range c.keys() {
		_, addr, _ := strings.Cut(c.value(key), ";")
		switch addr = strings.TrimSpace(addr); {
		case addr == "" || !strings.HasPrefix(key, "server."):
		case strings.Contains(addr, ":"):
			return addr
		default:
			return "0.0.0.0:" + addr
		}
	}
	return ""
}

// secureAddr returns the address that accepts only TLS clients, or "".
func (c *zooConfig) secureAddr() string { return c.addr("secureClientPort") }

func (c *zooConfig) offersTLS() bool {
	return c.secureAddr() != "" || c.isTrue("client.portUnification")
}

func (c *zooConfig) requiresTLS() bool { return c.secureAddr() != "" && c.plainAddr() == "" }

// hasMutualTLS reports whether TLS clients need a certificate, which is ZooKeeper's default.
func (c *zooConfig) hasMutualTLS() bool {
	mode := strings.ToLower(c.value("ssl.clientAuth"))
	return c.offersTLS() && mode != "none" && mode != "want"
}

// requiresLogin reports whether every client needs a login or a certificate.
func (c *zooConfig) requiresLogin() bool {
	return c.isTrue("sessionRequireClientSASLAuth") || c.isTrue("enforce.auth.enabled") || (c.requiresTLS() && c.hasMutualTLS())
}

func (c *zooConfig) offersSASL() bool {
	hasProvider := slices.ContainsFunc(c.keys(), func(key string) bool { return strings.HasSuffix(c.value(key), ".SASLAuthenticationProvider") })
	return hasProvider || c.isTrue("sessionRequireClientSASLAuth")
}
