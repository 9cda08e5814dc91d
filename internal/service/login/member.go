package login

import (
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"holt/internal/base/certs"
)

// A member that has a peer certificate and no peer secret has no password. It logs in to other members with a proof:
// its certificate chain and a signature of the current time. Unlike a TLS client certificate, a proof works whether or
// not the client port uses TLS, and whichever CA signs the certificates of clients.

const (
	// maxProofSkew is the largest difference between the time in a proof and this member's clock. It limits how long
	// an eavesdropper on a plaintext port can reuse a proof.
	maxProofSkew = 10 * time.Minute
	// maxProofChain bounds the certificates in a proof.
	maxProofChain = 8
)

// memberProof is sent as JSON in base64.
type memberProof struct {
	Chain     [][]byte `json:"chain"`
	Time      int64    `json:"time"` // seconds since the Unix epoch
	Signature []byte   `json:"signature"`
}

// message returns the signed bytes. The prefix keeps a signature from being valid in any other protocol.
func (p *memberProof) message() []byte { return fmt.Appendf(nil, "holt member proof 1\x00%d", p.Time) }

// SignMemberProof returns a proof that the sender holds the key of a peer certificate.
func SignMemberProof(cert *tls.Certificate) (string, error) {
	signer, ok := cert.PrivateKey.(crypto.Signer)
	if !ok {
		return "", errors.New("the key of the peer certificate cannot sign")
	}
	p := memberProof{Chain: cert.Certificate, Time: time.Now().Unix()}
	signed, hash := p.message(), crypto.Hash(0)
	if _, hashesItself := signer.Public().(ed25519.PublicKey); !hashesItself {
		sum := sha256.Sum256(signed)
		signed, hash = sum[:], crypto.SHA256
	}
	var err error
	if p.Signature, err = signer.Sign(rand.Reader, signed, hash); err != nil {
		return "", err
	}
	text, err := json.Marshal(&p)
	return base64.StdEncoding.EncodeToString(text), err
}

// MemberProof verifies a proof from SignMemberProof and makes id a member. It ignores the proof if this cluster does
// not identify its members by certificates alone. The error is an *Error.
func (a *Authenticator) MemberProof(id *Identity, proof string) error {
	if a.cfg.MemberCAs == nil {
		return nil
	}
	leaf, err := verifyMemberProof(proof, a.cfg.MemberCAs())
	if err != nil {
		a.countRejection(MemberUser)
		return &Error{Detail: "the member's peer certificate was not accepted: " + err.Error()}
	}
	id.memberCert = leaf
	return nil
}

func verifyMemberProof(proof string, roots *x509.CertPool) (*x509.Certificate, error) {
	var p memberProof
	text, err := base64.StdEncoding.DecodeString(proof)
	if err != nil || json.Unmarshal(text, &p) != nil || len(p.Chain) == 0 || len(p.Chain) > maxProofChain {
		return nil, errors.New("the proof is malformed")
	}
	if time.Since(time.Unix(p.Time, 0)).Abs() > maxProofSkew {
		return nil, fmt.Errorf("the clocks of the two members differ by more than %s", maxProofSkew)
	}
	chain := make([]*x509.Certificate, len(p.Chain))
	for i, der := range p.Chain {
		if chain[i], err = x509.ParseCertificate(der); err != nil {
			return nil, err
		}
	}
	leaf := chain[0]
	if err := errors.Join(certs.Verify(roots, time.Now(), chain, x509.ExtKeyUsageClientAuth), certs.IsMembers(leaf)); err != nil {
		return nil, err
	}
	algorithm := map[x509.PublicKeyAlgorithm]x509.SignatureAlgorithm{
		x509.RSA: x509.SHA256WithRSA, x509.ECDSA: x509.ECDSAWithSHA256, x509.Ed25519: x509.PureEd25519,
	}[leaf.PublicKeyAlgorithm]
	return leaf, leaf.CheckSignature(algorithm, p.message(), p.Signature)
}
