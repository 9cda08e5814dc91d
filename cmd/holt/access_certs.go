package main

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"holt/cmd/holt/atomicfile"
	"holt/raftfsm/certs"
)

const (
	caName = "ca"
	caLife = 10 * 365 * 24 * time.Hour
	// maxCertDays is the longest life of a certificate that browsers take.
	maxCertDays = 825
	// dueShare of its life is what a certificate has left when it is renewed: one in so many parts.
	dueShare = 3
)

// certsCmd makes certificates for development. It can be run again and again: it does what is missing or due.
type certsCmd struct {
	Folder  string   `arg:"" completes:"file" help:"Where the files are: ca.crt, ca.key, and NAME.crt and NAME.key of each."`
	Members []string `arg:"" optional:"" placeholder:"NAME[=HOST,HOST]" help:"Members, with the names and addresses that clients call them by, besides their own name and localhost."`
	Client  []string `placeholder:"NAME" help:"Clients, known as x509:CN=NAME."`
	Days    int      `default:"365" help:"How long a new certificate is valid."`
	Renew   bool     `help:"Renew all now, not only those that have a third of their time left."`
}

// Help is the end of the help text.
func (certsCmd) Help() string {
	return `holt certs certs m1=m1.example.com m2=m2.example.com m3=m3.example.com --client bob
makes a CA in the folder certs and signs a certificate for each. The same again, or holt certs certs alone, renews those that are due; members
read them again by themselves. ca.key can sign for anybody: keep it where no member is. In production take the CA that you have.`
}

// holder is whom a certificate is for.
type holder struct {
	certs.For
	client bool
}

// Run makes and renews.
func (cmd *certsCmd) Run(con *console) error {
	if cmd.Days < 1 || cmd.Days > maxCertDays {
		return usagef("--days must be between 1 and %d", maxCertDays)
	}
	holders, err := cmd.holders()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(cmd.Folder, 0o700); err != nil {
		return err
	}
	ca, err := cmd.authority(con)
	if err != nil {
		return err
	}
	there, err := cmd.there()
	if err != nil {
		return err
	}
	for _, h := range there {
		if !slices.ContainsFunc(holders, func(n holder) bool { return n.Name == h.Name }) {
			holders = append(holders, h)
		}
	}
	for _, h := range holders {
		if err := cmd.provide(con, ca, h); err != nil {
			return fmt.Errorf("the certificate of %s: %w", h.Name, err)
		}
	}
	return nil
}

// holders are those that were named.
func (cmd *certsCmd) holders() (all []holder, err error) {
	for _, m := range cmd.Members {
		name, more, _ := strings.Cut(m, "=")
		hosts := []string{"localhost", "127.0.0.1", "::1"}
		for _, host := range append([]string{name}, strings.Split(more, ",")...) {
			if host = strings.TrimSpace(host); host != "" && !slices.Contains(hosts, host) {
				hosts = append(hosts, host)
			}
		}
		all = append(all, holder{For: certs.For{Name: name, Hosts: hosts}})
	}
	for _, name := range cmd.Client {
		all = append(all, holder{For: certs.For{Name: name}, client: true})
	}
	seen := map[string]bool{caName: true}
	for _, h := range all {
		if h.Name == "" || h.Name != filepath.Base(h.Name) || strings.HasPrefix(h.Name, ".") || seen[h.Name] {
			return nil, usagef("%q cannot be the name of a certificate's files, or is there twice", h.Name)
		}
		seen[h.Name] = true
	}
	return all, nil
}

func (cmd *certsCmd) path(name, ending string) string { return filepath.Join(cmd.Folder, name+ending) }

// authority is the CA in the folder, or a new one where there is none.
func (cmd *certsCmd) authority(con *console) (*certs.Authority, error) {
	cert, err := os.ReadFile(cmd.path(caName, ".crt"))
	key, kerr := os.ReadFile(cmd.path(caName, ".key"))
	switch {
	case err == nil && kerr == nil:
		ca, err := certs.ParseAuthority(cert, key)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", cmd.path(caName, ".crt"), err)
		}
		if time.Now().After(ca.Expires()) {
			return nil, fmt.Errorf("the CA in %s has expired: make another in a new folder, and let all trust both (one behind the other in a file) while they change", cmd.Folder)
		}
		return ca, nil
	case !errors.Is(err, fs.ErrNotExist) || !errors.Is(kerr, fs.ErrNotExist):
		return nil, fmt.Errorf("half of the CA is missing: %w", errors.Join(err, kerr))
	}
	ca, err := certs.NewAuthority("holt development CA", caLife)
	if err != nil {
		return nil, err
	}
	if cert, key, err = ca.PEM(); err == nil {
		err = cmd.write(con, caName, "new", cert, key, ca.Expires())
	}
	return ca, err
}

// there are those of the certificates in the folder, as they are.
func (cmd *certsCmd) there() (all []holder, err error) {
	files, err := filepath.Glob(cmd.path("*", ".crt"))
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".crt")
		if name == caName {
			continue
		}
		c, err := cmd.current(name)
		if err != nil {
			return nil, err
		}
		all = append(all, holder{certs.For{Name: name, Hosts: hostsOf(c)}, certs.IsMembers(c) != nil})
	}
	return all, nil
}

// current is the certificate of this name that is in the folder.
func (cmd *certsCmd) current(name string) (*x509.Certificate, error) {
	s, err := certs.Files{Cert: cmd.path(name, ".crt"), Key: cmd.path(name, ".key")}.Read()
	if err != nil {
		return nil, err
	}
	return s.Cert.Leaf, nil
}

func hostsOf(c *x509.Certificate) []string {
	hosts := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}

// provide makes a certificate where there is none that will do for a while.
func (cmd *certsCmd) provide(con *console, ca *certs.Authority, h holder) error {
	now, err := cmd.current(h.Name)
	why := "renewed"
	switch {
	case errors.Is(err, fs.ErrNotExist):
		why = "new"
	case err != nil:
		return err
	case cmd.fits(ca, now, h):
		_, err := fmt.Fprintf(con.out, "%s is valid until %s\n", cmd.path(h.Name, ".crt"), day(now.NotAfter))
		return err
	}
	h.Life = time.Duration(cmd.Days) * 24 * time.Hour
	issue := ca.IssueMember
	if h.client {
		issue = ca.IssueClient
	}
	cert, key, err := issue(h.For)
	if err != nil {
		return usageError{err}
	}
	until := time.Now().Add(h.Life)
	if until.After(ca.Expires()) {
		until = ca.Expires()
	}
	return cmd.write(con, h.Name, why, cert, key, until)
}

// fits says whether a certificate can stay.
func (cmd *certsCmd) fits(ca *certs.Authority, c *x509.Certificate, h holder) bool {
	have, want := hostsOf(c), slices.Clone(h.Hosts)
	slices.Sort(have)
	slices.Sort(want)
	due := time.Until(c.NotAfter) < c.NotAfter.Sub(c.NotBefore)/dueShare
	return !cmd.Renew && !due && slices.Equal(have, want) && (certs.IsMembers(c) != nil) == h.client && ca.Signed(c)
}

// write puts a certificate and its key into the folder.
func (cmd *certsCmd) write(con *console, name, why string, cert, key []byte, until time.Time) error {
	for _, f := range []struct {
		ending string
		text   []byte
	}{{".key", key}, {".crt", cert}} {
		if err := atomicfile.Write(cmd.path(name, f.ending), func(w io.Writer) error { _, err := w.Write(f.text); return err }); err != nil {
			return err
		}
	}
	_, err := fmt.Fprintf(con.out, "%s is %s, valid until %s\n", cmd.path(name, ".crt"), why, day(until))
	return err
}

func day(t time.Time) string { return t.UTC().Format(time.DateOnly) }
