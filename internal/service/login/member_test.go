package login

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/base/certs"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// MemberProof accepts a recent signature made with a member certificate's key, and grants only that member's name. It
// rejects a stale or malformed proof, a client certificate, another CA and another key. Without member CAs, it ignores
// the proof.
func TestOnlyAFreshProofOfAMemberCertificateIsAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, otherCA := must(certs.NewAuthority("ca", 24*time.Hour)), must(certs.NewAuthority("other", 24*time.Hour))
		issue := func(f func(certs.For) ([]byte, []byte, error)) *tls.Certificate {
			cert, key, err := f(certs.For{Name: "m4", Life: time.Hour})
			return new(must(tls.X509KeyPair(must(cert, err), key)))
		}
		roots := x509.NewCertPool()
		caPEM, _, err := ca.PEM()
		roots.AppendCertsFromPEM(must(caPEM, err))
		a := must(New(Config{MemberCAs: func() *x509.CertPool { return roots }}))

		member := issue(ca.IssueMember)
		stale := must(SignMemberProof(member))
		time.Sleep(maxProofSkew + time.Second)
		for name, proof := range map[string]string{
			"a stale proof":                 stale,
			"a client's certificate":        must(SignMemberProof(issue(ca.IssueClient))),
			"another CA":                    must(SignMemberProof(issue(otherCA.IssueMember))),
			"another key":                   must(SignMemberProof(&tls.Certificate{Certificate: member.Certificate, PrivateKey: issue(ca.IssueMember).PrivateKey})),
			"a malformed certificate":       must(SignMemberProof(&tls.Certificate{Certificate: [][]byte{{1}}, PrivateKey: member.PrivateKey})),
			"too long a chain":              must(SignMemberProof(&tls.Certificate{Certificate: slices.Repeat(member.Certificate, maxProofChain+1), PrivateKey: member.PrivateKey})),
			"a fresh proof without a chain": must(SignMemberProof(&tls.Certificate{PrivateKey: member.PrivateKey})),
			"no chain":                      "e30=",
			"invalid base64":                "?",
		} {
			var id Identity
			if err := a.MemberProof(&id, proof); err == nil || id.Verified() {
				t.Errorf("MemberProof() with %s = %v and verified = %t, want an error and false", name, err, id.Verified())
			}
		}

		var id Identity
		if err := a.MemberProof(&id, must(SignMemberProof(member))); err != nil || !id.Verified() || !id.IsMemberNamed("m4") {
			t.Errorf("with a valid proof, MemberProof() = %v, verified = %t and named m4 = %t, want nil, true and true", err, id.Verified(), id.IsMemberNamed("m4"))
		}
		if id.IsMemberNamed("m1") || id.IsSuperuser() {
			t.Errorf("with the proof of m4, named m1 = %t and superuser = %t, want both false", id.IsMemberNamed("m1"), id.IsSuperuser())
		}
		id = Identity{}
		if err := must(New(Config{})).MemberProof(&id, must(SignMemberProof(member))); err != nil || id.Verified() {
			t.Errorf("without member CAs, MemberProof() = %v and verified = %t, want nil and false", err, id.Verified())
		}
	})
}
