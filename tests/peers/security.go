package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"holt/tests/peers/client"
)

const (
	superuserName = "root"
	benchmarkUser = "bench"
)

// security holds the credentials of a cluster that is set up as in production. All members share one certificate.
type security struct {
	caFile string
	// keyPairFile contains the key and the certificate, which is the form that ZooKeeper needs.
	keyPairFile string
	roots       *x509.CertPool
	superuser   string // holt's superuser, as user:password
	token       string // a token of benchmarkUser; empty except in holt, once the cluster has started
}

// newSecurity creates a CA and a certificate for the members, and writes them to dir.
func newSecurity(dir string) (*security, error) {
	expiry := time.Now().Add(24 * time.Hour)
	ca := &x509.Certificate{Subject: pkix.Name{CommonName: "benchmark CA"}, NotAfter: expiry,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	leaf := &x509.Certificate{Subject: pkix.Name{CommonName: "member"}, NotAfter: expiry, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		DNSNames:    []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	for i := range clusterSize {
		leaf.DNSNames = append(leaf.DNSNames, fmt.Sprint("m", i+1))
	}
	ca.NotBefore, leaf.NotBefore = time.Now().Add(-time.Hour), time.Now().Add(-time.Hour)
	caKey, caErr := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	key, keyErr := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err := errors.Join(caErr, keyErr); err != nil {
		return nil, err
	}
	caDER, caErr := x509.CreateCertificate(rand.Reader, ca, ca, caKey.Public(), caKey)
	leafDER, leafErr := x509.CreateCertificate(rand.Reader, leaf, ca, key.Public(), caKey)
	keyDER, keyErr := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(caErr, leafErr, keyErr); err != nil {
		return nil, err
	}
	s := &security{caFile: filepath.Join(dir, "ca.pem"), keyPairFile: filepath.Join(dir, "member.pem"), roots: x509.NewCertPool(),
		superuser: superuserName + ":" + rand.Text()}
	caPEM := encodePEM("CERTIFICATE", caDER)
	s.roots.AppendCertsFromPEM(caPEM)
	return s, errors.Join(os.WriteFile(s.caFile, caPEM, 0o600),
		os.WriteFile(s.keyPairFile, append(encodePEM("PRIVATE KEY", keyDER), encodePEM("CERTIFICATE", leafDER)...), 0o600))
}

func encodePEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// secureOptions adds the cluster's TLS settings and token to options. Sessions are resumed, to shorten the time that
// thousands of watchers need to connect, which is not measured.
func (m *member) secureOptions(options client.Options, sessions tls.ClientSessionCache) client.Options {
	if s := m.security; s != nil {
		options.TLS = &tls.Config{RootCAs: s.roots, ServerName: "127.0.0.1", ClientSessionCache: sessions,
			CurvePreferences: []tls.CurveID{tls.X25519, tls.CurveP256}}
		options.User, options.Token = benchmarkUser, s.token
	}
	return options
}

// scheme returns the scheme of the member's URLs.
func (m *member) scheme() string {
	if m.security != nil {
		return "https"
	}
	return "http"
}

// holtEnv returns the settings for TLS on all ports, a required login and the audit log.
func (s *security) holtEnv(m *member) []string {
	digest := sha256.Sum256([]byte(s.superuser))
	return []string{"HOLT_TLS_CERT=" + s.keyPairFile, "HOLT_TLS_KEY=" + s.keyPairFile,
		"HOLT_PEER_TLS_CERT=" + s.keyPairFile, "HOLT_PEER_TLS_KEY=" + s.keyPairFile, "HOLT_PEER_TLS_CA=" + s.caFile,
		"HOLT_SUPER=" + superuserName + ":" + base64.StdEncoding.EncodeToString(digest[:]), "HOLT_REQUIRE_LOGIN=true",
		"HOLT_AUDIT_LOG=" + m.dataDir + ".audit", "HOLT_ZOOKEEPER_WORDS=srvr"}
}

// zooKeeperConfig returns the settings for TLS on the client port, which needs Netty, and between the members.
func (s *security) zooKeeperConfig() (config []byte) {
	for _, prefix := range []string{"ssl", "ssl.quorum"} {
		config = fmt.Appendf(config, "%[1]s.keyStore.location=%[2]s\n%[1]s.trustStore.location=%[3]s\n", prefix, s.keyPairFile, s.caFile)
	}
	return append(config, "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory\nssl.clientAuth=none\nsslQuorum=true\n"...)
}

// etcdArgs returns the flags for TLS on the client port and between the members.
func (s *security) etcdArgs() []string {
	return []string{"--cert-file=" + s.keyPairFile, "--key-file=" + s.keyPairFile, "--peer-cert-file=" + s.keyPairFile,
		"--peer-key-file=" + s.keyPairFile, "--peer-trusted-ca-file=" + s.caFile, "--peer-client-cert-auth"}
}

// setUpAccess creates the account, the policy and the token of a holt cluster that is set up as in production.
func (t *target) setUpAccess() error {
	m := t.members[0]
	if m.security == nil || t.server != holtServer && t.server != baselineServer {
		return nil
	}
	return t.retry(func() (err error) {
		m.security.token, err = client.SetUpHoltAccess(m.clientAddr, m.secureOptions(pollOptions, nil), m.security.superuser, benchmarkUser)
		return err
	})
}
