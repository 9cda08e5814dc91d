package peer

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
)

// The handshake consists of four messages:
//
//	dialer → listener  hello      dialer name, expected listener name, cluster ID, kind, nonce
//	listener → dialer  challenge  nonce
//	dialer → listener  proof      HMAC(secret, label · "dialer" · hello · challenge)
//	listener → dialer  verdict    acceptance or refusal reason, listener name, cluster ID,
//	                              HMAC(secret, label · "listener" · hello · challenge · verdict)
//
// The dialer authenticates first, so an unauthenticated client learns only a random number from the listener. Both
// proofs cover both nonces, so a recorded proof cannot be replayed. They cover the role, so a proof cannot be reflected
// to its sender. They cover the expected name, so a proof intended for one member cannot be relayed to another. If a
// dialer accepts any member, its hello could be relayed to its own listener, which refuses it with SameName.
//
// A listener rejects any other version or length of a message, so additions travel in the dialer's nonce. It
// starts with nonceMark and the tag of the dialed address, and its other 16 bytes are random.
//
// All numbers are single bytes and each message has a fixed-size header. The reader never reads past the end of a
// message, because the following bytes belong to the next protocol layer.

// Kind identifies the protocol that an authenticated connection carries.
type Kind byte

// Connection kinds. Their values are part of the wire protocol.
const (
	KindRaft  Kind = 'R' // the Raft transport
	KindCalls Kind = 'C' // frames, see calls.go
)

const (
	handshakeVersion = 1
	handshakeLabel   = "holt peer handshake 1"
	roleDialer       = "dialer"
	roleListener     = "listener"
	nonceMark        = "holt/v10"

	nonceSize     = 32
	proofSize     = sha256.Size
	magic         = "HOLT"
	helloHead     = len(magic) + 1 + 1 + nonceSize + 3
	challengeSize = len(magic) + 1 + nonceSize
	verdictHead   = 1 + 2
)

// errHello means that the first message is not a valid hello. The listener closes the connection.
var errHello = errors.New("the client does not speak the holt peer protocol")

// errSecret means that the dialer sent a well-formed handshake with an invalid proof. Either it has a different secret,
// or the handshake is a replay.
var errSecret = errors.New("the dialer does not know the shared secret")

// tlsRequiredAlert is the response to a plaintext hello where TLS is required: TLS's fatal alert "protocol_version".
// Without it, the dialer could not tell that refusal from a crash.
const tlsRequiredAlert = "\x15\x03\x03\x00\x02\x02\x46"

// hello is the dialer's first message.
type hello struct {
	kind    Kind
	nonce   [nonceSize]byte
	name    string     // the dialer's name
	wanted  string     // the expected listener name, or "" for any member
	cluster string     // the cluster ID, or "" if it is not known yet
	dialed  addressTag // carried in the nonce
}

// append appends the encoded message to b. Config.Validate and the dialing code ensure that no name exceeds MaxName.
func (h *hello) append(b []byte) []byte {
	b = append(b, magic...)
	b = append(b, handshakeVersion, byte(h.kind))
	b = append(b, h.nonce[:]...)
	b = append(b, byte(len(h.name)), byte(len(h.wanted)), byte(len(h.cluster)))
	b = append(b, h.name...)
	b = append(b, h.wanted...)
	return append(b, h.cluster...)
}

// readHello reads a hello and returns it both decoded and as raw bytes.
func readHello(r io.Reader) (hello, []byte, error) {
	var h hello
	b := make([]byte, helloHead, helloHead+3*MaxName)
	if _, err := io.ReadFull(r, b); err != nil {
		return h, nil, err
	}
	if b[0] == tlsRecord {
		return h, nil, errTLS
	}
	if string(b[:len(magic)]) != magic || b[len(magic)] != handshakeVersion {
		return h, nil, errHello
	}
	p := b[len(magic)+1:]
	h.kind = Kind(p[0])
	if h.kind != KindRaft && h.kind != KindCalls {
		return h, nil, errHello
	}
	copy(h.nonce[:], p[1:])
	if rest, marked := bytes.CutPrefix(h.nonce[:], []byte(nonceMark)); marked {
		h.dialed = addressTag(rest)
	}
	nName, nWanted, nCluster := int(p[1+nonceSize]), int(p[2+nonceSize]), int(p[3+nonceSize])
	if nName == 0 {
		return h, nil, errHello
	}
	b = b[:helloHead+nName+nWanted+nCluster]
	s := b[helloHead:]
	if _, err := io.ReadFull(r, s); err != nil {
		return h, nil, err
	}
	h.name, h.wanted, h.cluster = string(s[:nName]), string(s[nName:nName+nWanted]), string(s[nName+nWanted:])
	return h, b, nil
}

// newChallenge returns the listener's first message, which contains a fresh nonce.
func newChallenge() []byte {
	b := make([]byte, challengeSize)
	copy(b, magic)
	b[len(magic)] = handshakeVersion
	rand.Read(b[len(magic)+1:]) // never fails
	return b
}

// readChallenge reads the listener's first message.
func readChallenge(r io.Reader) ([]byte, error) {
	b := make([]byte, challengeSize)
	if n, err := io.ReadFull(r, b); err != nil {
		if string(b[:n]) == tlsRequiredAlert {
			return nil, errors.New("the peer requires TLS, which is not configured on this member")
		}
		return nil, err
	}
	if string(b[:len(magic)]) != magic || b[len(magic)] != handshakeVersion {
		return nil, errors.New("the server does not speak the holt peer protocol")
	}
	return b, nil
}

// verdict is the listener's response to an authenticated dialer.
type verdict struct {
	reason  Refusal
	name    string // the listener's name
	cluster string
	records bool // the connection is accepted and continues in records; see records.go
}

// acceptedWithRecords is the status of a verdict whose field records is set. Only a dialer with a marked nonce gets it.
const acceptedWithRecords = 0x80

func (v *verdict) append(b []byte) []byte {
	status := byte(v.reason)
	if v.records {
		status = acceptedWithRecords
	}
	b = append(b, status, byte(len(v.name)), byte(len(v.cluster)))
	b = append(b, v.name...)
	return append(b, v.cluster...)
}

// readVerdict reads the verdict and the proof that follows it. It also returns the bytes that the proof covers.
func readVerdict(r io.Reader) (v verdict, covered, proof []byte, err error) {
	b := make([]byte, verdictHead, verdictHead+2*MaxName+proofSize)
	if _, err := io.ReadFull(r, b); err != nil {
		return v, nil, nil, err
	}
	nName, nCluster := int(b[1]), int(b[2])
	end := verdictHead + nName + nCluster
	b = b[:end+proofSize]
	if _, err := io.ReadFull(r, b[verdictHead:]); err != nil {
		return v, nil, nil, err
	}
	v.records = b[0] == acceptedWithRecords
	if !v.records {
		v.reason = Refusal(b[0])
	}
	v.name = string(b[verdictHead : verdictHead+nName])
	v.cluster = string(b[verdictHead+nName : end])
	return v, b[:end], b[end:], nil
}

// proofOf computes the proof of a role over the messages exchanged so far. Each message determines its own length, so
// their concatenation is unambiguous.
func proofOf(secret []byte, role string, messages ...[]byte) []byte {
	m := hmac.New(sha256.New, secret)
	for _, s := range []string{handshakeLabel, role} {
		m.Write([]byte{byte(len(s))})
		m.Write([]byte(s))
	}
	for _, b := range messages {
		m.Write(b)
	}
	return m.Sum(nil)
}

// clientHandshake runs the dialer's side of the handshake and returns the listener's verdict if that accepts it.
func clientHandshake(rw io.ReadWriter, secret []byte, h hello) (verdict, error) {
	rand.Read(h.nonce[:]) // never fails
	if h.dialed != (addressTag{}) {
		copy(h.nonce[:], nonceMark+string(h.dialed[:]))
	}
	rawHello := h.append(nil)
	if _, err := rw.Write(rawHello); err != nil {
		return verdict{}, handshakeError("sending the hello", err)
	}
	challenge, err := readChallenge(rw)
	if err != nil {
		return verdict{}, handshakeError("reading the challenge", err)
	}
	if _, err := rw.Write(proofOf(secret, roleDialer, rawHello, challenge)); err != nil {
		return verdict{}, handshakeError("sending the proof", err)
	}
	v, covered, proof, err := readVerdict(rw)
	if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, net.ErrClosed) { // A peer rejects a proof by hanging up.
		return verdict{}, handshakeError("reading the verdict", err)
	}
	if err != nil {
		return verdict{}, fmt.Errorf("%w: the peer did not accept this member's proof (do both use the same secret?): %w", ErrAuth, err)
	}
	if !hmac.Equal(proof, proofOf(secret, roleListener, rawHello, challenge, covered)) {
		return verdict{}, fmt.Errorf("%w: the peer does not know the shared secret", ErrAuth)
	}
	if v.reason != accepted {
		return verdict{}, &RefusedError{Reason: v.reason, Wanted: h.wanted, Name: v.name, Cluster: v.cluster}
	}
	return v, nil
}

// serverHandshake runs the listener's side of the handshake. The dialer may use any form of the secret, and the listener
// responds with the same form. decide is called only for an authenticated dialer. The connection may be used only if the
// returned verdict accepts it.
func serverHandshake(rw io.ReadWriter, forms [][]byte, decide func(hello) verdict) (hello, verdict, error) {
	h, rawHello, err := readHello(rw)
	if err != nil {
		return h, verdict{}, handshakeError("reading the hello", err)
	}
	challenge := newChallenge()
	if _, err := rw.Write(challenge); err != nil {
		return h, verdict{}, handshakeError("sending the challenge", err)
	}
	var proof [proofSize]byte
	if _, err := io.ReadFull(rw, proof[:]); err != nil {
		return h, verdict{}, handshakeError("reading the proof", err)
	}
	match := slices.IndexFunc(forms, func(secret []byte) bool {
		return hmac.Equal(proof[:], proofOf(secret, roleDialer, rawHello, challenge))
	})
	if match < 0 {
		return h, verdict{}, fmt.Errorf("%w: %w", ErrAuth, errSecret)
	}
	v := decide(h)
	b := v.append(nil)
	b = append(b, proofOf(forms[match], roleListener, rawHello, challenge, b)...)
	if _, err := rw.Write(b); err != nil {
		return h, v, handshakeError("sending the verdict", err)
	}
	return h, v, nil
}
