package setting

import (
	"fmt"
	"net"
	"net/url"
	"strings"
	"unicode"
)

// CheckAddr returns an error unless addr is host:port with a valid port.
func CheckAddr(addr string) error {
	_, port, err := net.SplitHostPort(addr)
	if err == nil {
		_, err = net.LookupPort("tcp", port)
	}
	if err != nil || HasBlank(addr) {
		return fmt.Errorf("%q is not host:port", addr)
	}
	return nil
}

// HasBlank reports whether s contains whitespace or a control character, neither of which is valid in a name or
// address.
func HasBlank(s string) bool {
	return strings.ContainsFunc(s, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) })
}

// CheckURL returns an error unless s is an http or https URL with a host.
func CheckURL(s string) error {
	if u, err := url.Parse(s); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || HasBlank(s) {
		return fmt.Errorf("%q is not an http URL", s)
	}
	return nil
}

// Unspecified reports whether addr has a wildcard host, which can be listened on but not dialled.
func Unspecified(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false // CheckAddr reports malformed addresses
	}
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}

// Dialable returns the address at which this machine reaches a listener on addr. A wildcard host becomes 127.0.0.1.
func Dialable(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}
