package sasl

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/asnAppTag"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/types"

	"holt/internal/service/login"
)

// These tests play the KDC and the client, so that they can forge any part of an exchange. The tests in
// tests/zookeeper use a real KDC and real clients.

const (
	localRealm  = "HOLT.TEST"
	serviceName = "zookeeper/m1@" + localRealm
)

var aesTypes = []int32{
	etypeID.AES128_CTS_HMAC_SHA1_96, etypeID.AES256_CTS_HMAC_SHA1_96, etypeID.AES128_CTS_HMAC_SHA256_128, etypeID.AES256_CTS_HMAC_SHA384_192,
}

// testKey derives a key from its arguments.
func testKey(name string, version int, encryption int32) types.EncryptionKey {
	sum := sha256.Sum256(fmt.Append(nil, name, version, encryption))
	if encryption == etypeID.AES256_CTS_HMAC_SHA1_96 || encryption == etypeID.AES256_CTS_HMAC_SHA384_192 {
		return types.EncryptionKey{KeyType: encryption, KeyValue: sum[:]}
	}
	return types.EncryptionKey{KeyType: encryption, KeyValue: sum[:16]}
}

// newKeytab returns a keytab with the testKey of each encryption type. Its entries follow a header of two bytes.
func newKeytab(name string, version int, encryptions ...int32) string {
	file, p := []byte{5, 2}, parsePrincipal(name)
	appendCounted := func(b []byte, s string) []byte { return append(binary.BigEndian.AppendUint16(b, uint16(len(s))), s...) }
	for _, encryption := range encryptions {
		entry := appendCounted([]byte{0, byte(len(p.components))}, p.realm)
		for _, component := range p.components {
			entry = appendCounted(entry, component)
		}
		entry = append(entry, 0, 0, 0, 1, 0, 0, 0, 1, byte(version), 0, byte(encryption)) // after the name's type and a time
		entry = appendCounted(entry, string(testKey(name, version, encryption).KeyValue))
		file = append(binary.BigEndian.AppendUint32(file, uint32(len(entry))), entry...)
	}
	return string(file)
}

// kerberosClient holds the parts of a login, which a test may change before it calls firstToken.
type kerberosClient struct {
	serviceKey types.EncryptionKey
	sealed     sealedTicket
	ticket     ticketBody
	authKey    types.EncryptionKey
	auth       types.Authenticator
	options    asn1.BitString
	tamper     func(*sealedTicket, *apRequest) // changes the encrypted parts; may be nil

	wrapKey   types.EncryptionKey
	wrapFlags byte
}

func newKerberosClient(name string, encryption int32) *kerberosClient {
	now, p, sessionKey := time.Now().UTC(), parsePrincipal(name), testKey("session", 0, encryption)
	client := types.PrincipalName{NameType: 1, NameString: p.components}
	return &kerberosClient{
		serviceKey: testKey(serviceName, 1, encryption), authKey: sessionKey, options: types.NewKrbFlags(),
		sealed: sealedTicket{Version: kerberosVersion, Realm: localRealm, Service: types.PrincipalName{NameType: 1, NameString: []string{"zookeeper", "m1"}}},
		ticket: ticketBody{
			Flags: types.NewKrbFlags(), Key: sessionKey, Realm: p.realm, Client: client, Issued: now, Start: now, End: now.Add(time.Hour),
			Transited: asn1.RawValue{Class: asn1.ClassContextSpecific, Tag: 4, IsCompound: true, Bytes: []byte{0x30, 0}},
		},
		auth: types.Authenticator{
			AVNO: kerberosVersion, CRealm: p.realm, CName: client, CTime: now, Cusec: now.Nanosecond() / 1000, SeqNumber: 7,
			Cksum: types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: make([]byte, 24)}, SubKey: testKey("subkey", 0, encryption),
		},
	}
}

func newKafkaClient() *kerberosClient {
	return newKerberosClient("kafka/b1@"+localRealm, etypeID.AES256_CTS_HMAC_SHA384_192)
}

func (c *kerberosClient) mutual() *kerberosClient {
	types.SetFlag(&c.options, flags.APOptionMutualRequired)
	return c
}

func (c *kerberosClient) firstToken() []byte {
	c.wrapKey = c.auth.SubKey
	c.wrapFlags = 0
	if c.wrapKey.KeyType == 0 {
		c.wrapKey = c.ticket.Key
	}
	c.sealed.Body = must(crypto.GetEncryptedData(must(marshal(c.ticket, asnAppTag.EncTicketPart)), c.serviceKey, keyusage.KDC_REP_TICKET, 1))
	request := apRequest{Version: kerberosVersion, Type: msgtype.KRB_AP_REQ, Options: c.options}
	request.Authenticator = must(crypto.GetEncryptedData(must(c.auth.Marshal()), c.authKey, keyusage.AP_REQ_AUTHENTICATOR, 0))
	if c.tamper != nil {
		c.tamper(&c.sealed, &request)
	}
	request.Ticket = asn1.RawValue{Class: asn1.ClassContextSpecific, Tag: 3, IsCompound: true, Bytes: must(marshal(c.sealed, asnAppTag.Ticket))}
	return asn1tools.AddASNAppTag(append([]byte(apRequestPrefix), must(marshal(request, asnAppTag.APREQ))...), 0)
}

// readReply verifies the server's AP-REP and adopts its key.
func (c *kerberosClient) readReply(t testing.TB, token []byte) {
	t.Helper()
	_, message, _ := bytes.Cut(token, []byte(apReplyPrefix))
	var reply apReply
	var body apReplyBody
	if !unmarshal(message, asnAppTag.APREP, &reply) || !unmarshal(decrypt(reply.Body, c.ticket.Key, keyusage.AP_REP_ENCPART), asnAppTag.EncAPRepPart, &body) {
		t.Fatalf("the reply %x is malformed, want an AP-REP that the session key decrypts", token)
	}
	if body.Time.Unix() != c.auth.CTime.Unix() || body.Microseconds != c.auth.Cusec {
		t.Errorf("the reply %+v does not repeat the time of the authenticator %+v", body, c.auth)
	}
	c.wrapKey, c.wrapFlags = body.Subkey, acceptorSubkey
}

// begin performs all steps except the last, and returns the server's offer.
func (c *kerberosClient) begin(t testing.TB, s *Server) (_ login.SASLMechanism, offer []byte) {
	t.Helper()
	e := s.Begin()
	step, err := e.Step(c.firstToken())
	if err != nil {
		t.Fatalf("Step() with a valid ticket of encryption type %d = %v, want nil", c.serviceKey.KeyType, err)
	}
	if c.options.At(flags.APOptionMutualRequired) == 1 {
		c.readReply(t, step.Token)
		if step, err = e.Step(nil); err != nil {
			t.Fatalf("Step() that acknowledges the server's reply = %v, want nil", err)
		}
	}
	var token gssapi.WrapToken
	err = token.Unmarshal(step.Token, true)
	if signed, _ := token.Verify(c.wrapKey, keyusage.GSSAPI_ACCEPTOR_SEAL); err != nil || !signed || token.Payload[0] != noSecurityLayer || step.Valid != nil {
		t.Fatalf("Step() = %+v (decoding error %v, signed: %t), want a signed offer of no security layer and no login yet", step, err, signed)
	}
	return e, step.Token
}

func (c *kerberosClient) choose(payload string) []byte {
	token := gssapi.WrapToken{Flags: c.wrapFlags, SndSeqNum: 7, Payload: []byte(payload)}
	must(0, token.SetCheckSum(c.wrapKey, keyusage.GSSAPI_INITIATOR_SEAL))
	token.EC = uint16(len(token.CheckSum))
	return must(token.Marshal())
}

// lastToken chooses no security layer, and asks to act as another user, which must have no effect.
func (c *kerberosClient) lastToken() []byte { return c.choose("\x01\x00\x00\x00admin") }

func TestKerberosLoginProvesTheNameInTheTicket(t *testing.T) {
	s := newRealm(t).server
	for _, encryption := range aesTypes {
		for name, change := range map[string]func(*kerberosClient){
			"plain":          func(*kerberosClient) {},
			"mutual":         func(c *kerberosClient) { c.mutual() },
			"without subkey": func(c *kerberosClient) { c.auth.SubKey = types.EncryptionKey{} },
			"slow clock":     func(c *kerberosClient) { c.auth.CTime = c.auth.CTime.Add(-MaxClockSkew / 2) },
		} {
			c := newKerberosClient("kafka/b1@"+localRealm, encryption)
			change(c)
			e, _ := c.begin(t, s)
			if step, err := e.Step(c.lastToken()); err != nil || step.Valid == nil || step.Token != nil || step.Name != "kafka/b1@"+localRealm {
				t.Errorf("%s, encryption type %d: the last step is %+v, %v, want a login with the ticket's name", name, encryption, step, err)
			}
		}
	}
}

// A client from another Kerberos realm logs in under its full principal, even with RemoveHost and RemoveRealm.
func TestAClientOfATrustedRealmKeepsItsWholeName(t *testing.T) {
	s := newRealm(t).server
	s.cfg.Names = Names{RemoveHost: true, RemoveRealm: true}
	c := newKafkaClient()
	c.ticket.Realm, c.auth.CRealm = "OTHER", "OTHER"
	e, _ := c.begin(t, s)
	if step, err := e.Step(c.lastToken()); err != nil || step.Valid == nil || step.Name != "kafka/b1@OTHER" {
		t.Errorf("Step() = %+v, %v; want a login as kafka/b1@OTHER", step, err)
	}
}

// A login succeeds if the client's last token, a GSSAPI wrap token, has its body rotated by the count in its header.
func TestARotatedWrapTokenIsAccepted(t *testing.T) {
	c := newKafkaClient()
	e, _ := c.begin(t, newRealm(t).server)
	const rotation = 12
	token := c.lastToken()
	token = slices.Concat(token[:gssapi.HdrLen], token[len(token)-rotation:], token[gssapi.HdrLen:len(token)-rotation])
	token[7] = rotation
	if step, err := e.Step(token); err != nil || step.Valid == nil {
		t.Errorf("Step() = %+v, %v; want a login", step, err)
	}
}

func TestInvalidTicketsAndAuthenticatorsAreRejectedWithAReason(t *testing.T) {
	s := newRealm(t).server
	const beyondSkew = MaxClockSkew + time.Minute
	weakKey := testKey(serviceName, 1, etypeID.RC4_HMAC)
	for _, tt := range []struct {
		name   string
		change func(*kerberosClient)
		want   string
	}{
		{"client that claims the local realm", func(c *kerberosClient) { c.ticket.Realm = "OTHER" }, "another client or realm"},
		{"client that claims another name", func(c *kerberosClient) { c.auth.CName.NameString = []string{"admin"} }, "another client or realm"},
		{"service of another realm", func(c *kerberosClient) { c.sealed.Realm = "OTHER" }, "not this member's principal"},
		{"other service in the keytab", func(c *kerberosClient) {
			c.sealed.Service.NameString[0], c.serviceKey = "HTTP", testKey("HTTP/m1@"+localRealm, 1, c.serviceKey.KeyType)
		}, "not this member's principal"},
		{"service without a name", func(c *kerberosClient) { c.sealed.Service.NameString = []string{} }, "not this member's principal"},
		{"forged ticket", func(c *kerberosClient) { c.serviceKey = c.authKey }, "no key in the keytab decrypts"},
		{"stolen ticket", func(c *kerberosClient) { c.authKey = c.auth.SubKey }, "not made with the key of the ticket"},
		{"RC4 ticket", func(c *kerberosClient) { c.serviceKey = weakKey }, "only AES"},
		{"RC4 session key", func(c *kerberosClient) { c.ticket.Key, c.authKey = weakKey, weakKey }, "only AES"},
		{"RC4 subkey", func(c *kerberosClient) { c.auth.SubKey = weakKey }, "only AES"},
		{"triple DES subkey", func(c *kerberosClient) { c.auth.SubKey.KeyType = etypeID.DES3_CBC_SHA1_KD }, "only AES"},
		{"short subkey", func(c *kerberosClient) { c.auth.SubKey.KeyValue = []byte{1} }, "only AES"},
		{"expired", func(c *kerberosClient) { c.ticket.End = c.ticket.Start.Add(-beyondSkew) }, "expired"},
		{"not yet valid", func(c *kerberosClient) { c.ticket.Start = c.ticket.Start.Add(beyondSkew) }, "not valid before"},
		{"postdated", func(c *kerberosClient) { types.SetFlag(&c.ticket.Flags, flags.Invalid) }, "postdated"},
		{"old authenticator", func(c *kerberosClient) { c.auth.CTime = c.auth.CTime.Add(-beyondSkew) }, "clocks"},
		{"future authenticator", func(c *kerberosClient) { c.auth.CTime = c.auth.CTime.Add(beyondSkew) }, "clocks"},
		{"not for GSSAPI", func(c *kerberosClient) { c.auth.Cksum = types.Checksum{} }, "not made for GSSAPI"},
		{"truncated ticket", func(c *kerberosClient) {
			c.tamper = func(t *sealedTicket, _ *apRequest) { t.Body.Cipher = t.Body.Cipher[:3] }
		}, "no key in the keytab decrypts"},
		{"truncated authenticator", func(c *kerberosClient) {
			c.tamper = func(_ *sealedTicket, r *apRequest) { r.Authenticator.Cipher = r.Authenticator.Cipher[:3] }
		}, "not made with the key of the ticket"},
		{"oversized", func(c *kerberosClient) { c.auth.Cksum.Checksum = make([]byte, MaxTokenBytes) }, "larger than"},
	} {
		c := newKafkaClient()
		tt.change(c)
		wantRejection(t, tt.name, s.Begin(), c.firstToken(), tt.want)
	}
	token := newKafkaClient().firstToken()
	for n := 1; n < len(token); n++ {
		wantRejection(t, "truncated token", s.Begin(), token[:n], "not a well-formed")
	}
}

func TestABadFinalTokenFailsTheKerberosExchange(t *testing.T) {
	s := newRealm(t).server
	for _, tt := range []struct {
		name string
		last func(c *kerberosClient, offer []byte) []byte
		want string
	}{
		{"empty", func(*kerberosClient, []byte) []byte { return nil }, "not signed"},
		{"offer reflected", func(_ *kerberosClient, offer []byte) []byte { return offer }, "not signed"},
		{"ticket repeated", func(c *kerberosClient, _ []byte) []byte { return c.firstToken() }, "not signed"},
		{"truncated", func(c *kerberosClient, _ []byte) []byte { return c.lastToken()[:45] }, "not signed"},
		{"without a signature", func(c *kerberosClient, _ []byte) []byte {
			token := c.lastToken()[:gssapi.HdrLen+4]
			token[5] = 0
			return token
		}, "not signed"},
		{"changed", func(c *kerberosClient, _ []byte) []byte {
			return bytes.Replace(c.lastToken(), []byte("admin"), []byte("kafka"), 1)
		}, "not signed"},
		{"security layer", func(c *kerberosClient, _ []byte) []byte { return c.choose("\x04\x01\x00\x00") }, "security layer"},
		{"no choice", func(c *kerberosClient, _ []byte) []byte { return c.choose("") }, "security layer"},
	} {
		for _, c := range []*kerberosClient{newKafkaClient(), newKafkaClient().mutual()} {
			e, offer := c.begin(t, s)
			wantRejection(t, tt.name, e, tt.last(c, offer), tt.want)
		}
	}
}

func TestReorderedKerberosTokensAreRejected(t *testing.T) {
	s, c := newRealm(t).server, newKafkaClient().mutual()
	e := s.Begin()
	c.readReply(t, must(e.Step(c.firstToken())).Token)
	wantRejection(t, "last token before the offer", e, c.lastToken(), "did not acknowledge")
	wantRejection(t, "last token first", s.Begin(), c.lastToken(), "neither DIGEST-MD5 nor Kerberos")

	e, _ = c.begin(t, s)
	must(e.Step(c.lastToken()))
	wantRejection(t, "last token twice", e, c.lastToken(), "already ended")

	e = s.Begin()
	must(e.Step(nil))
	wantRejection(t, "ticket in a DIGEST-MD5 exchange", e, c.firstToken(), "DIGEST-MD5 response is invalid")
}

// A member rejects an authenticator that it has seen before, even if the service name is spelled differently. At
// another member, a replayed exchange with mutual authentication fails at its last token.
func TestReplayedKerberosExchangesAreRejected(t *testing.T) {
	s, c := newRealm(t).server, newKafkaClient().mutual()
	first, e := c.firstToken(), s.Begin()
	c.readReply(t, must(e.Step(first)).Token)
	must(e.Step(nil))
	last := c.lastToken()
	must(e.Step(last))

	wantRejection(t, "replayed", s.Begin(), first, "used before")
	wantRejection(t, "replayed for another spelling of the service", s.Begin(), bytes.Replace(first, []byte("zookeeper"), []byte("ZooKeeper"), 1), "used before")

	// Another member with the same key has not seen the authenticator, but it chooses another key for the last token.
	e = newRealm(t).server.Begin()
	must(e.Step(first))
	must(e.Step(nil))
	wantRejection(t, "replayed at another member", e, last, "not signed")
}

// No token causes a panic, logs in by itself or passes the signature check with a forged payload. No authenticator
// changes the name that the ticket proves.
func FuzzKerberosTokens(f *testing.F) {
	s, c := newRealm(f).server, newKafkaClient()
	f.Add(c.firstToken())
	f.Add(c.lastToken())
	f.Add(must(c.auth.Marshal()))
	context := must(acceptContext(c.firstToken(), s.secrets.Load().keys))
	f.Fuzz(func(t *testing.T, token []byte) {
		if step, _ := s.Begin().Step(token); step.Valid != nil {
			t.Errorf("the first token alone logs in as %q", step.Name)
		}
		if payload, signed := context.unwrap(token); signed && !strings.HasSuffix(string(payload), "admin") {
			t.Errorf("the forged payload %q is accepted", payload)
		}
		// Any user of the realm can encrypt an authenticator of their choice.
		c := newKafkaClient().mutual()
		c.tamper = func(_ *sealedTicket, r *apRequest) {
			r.Authenticator = must(crypto.GetEncryptedData(token, c.authKey, keyusage.AP_REQ_AUTHENTICATOR, 0))
		}
		e := s.Begin()
		if step, err := e.Step(c.firstToken()); err == nil && step.Name != "kafka/b1@"+localRealm {
			t.Errorf("the authenticator changes the name to %q, want that of the ticket", step.Name)
		}
		_, _ = e.Step(nil) // Signing with the client's subkey must not panic.
	})
}

// Every key that is read from a keytab is an AES key that does not decrypt arbitrary bytes.
func FuzzKeytab(f *testing.F) {
	f.Add([]byte(newKeytab(serviceName, 1, etypeID.AES128_CTS_HMAC_SHA1_96, etypeID.RC4_HMAC)))
	f.Fuzz(func(t *testing.T, file []byte) {
		keys, _ := parseKeytab(file)
		for _, k := range keys {
			if !isAES(k.key.KeyType) || decrypt(types.EncryptedData{EType: k.key.KeyType, Cipher: file}, k.key, keyusage.KDC_REP_TICKET) != nil {
				t.Errorf("the key %+v is not AES, or decrypts arbitrary bytes", k)
			}
		}
	})
}

// A token or authenticator with one changed byte causes no panic, and is not accepted by a server without keys. The
// fuzzer spends most of its time in the ciphers, so this test covers the library's ASN.1 decoder by itself.
func TestDamagedEncodingsCauseNoPanic(t *testing.T) {
	c := newKafkaClient()
	for _, intact := range [][]byte{c.firstToken(), must(c.auth.Marshal())} {
		for i := range intact {
			for _, b := range []byte{0, 1, 2, 0x1f, 0x30, 0x7f, 0x80, 0x84, 0xff, intact[i] - 1, intact[i] + 1} {
				damaged := slices.Clone(intact)
				damaged[i] = b
				if _, err := acceptContext(damaged, nil); err == nil {
					t.Fatalf("the token %x is accepted without a key", damaged)
				}
				unmarshal(damaged, asnAppTag.Authenticator, new(types.Authenticator)) // It must not panic.
			}
		}
	}
}

func TestAKerberosLoginNeedsNoHostAndNoAuthorizationID(t *testing.T) {
	c := newKerberosClient("ann@"+localRealm, etypeID.AES128_CTS_HMAC_SHA1_96)
	e, _ := c.begin(t, newRealm(t).server)
	if step, err := e.Step(c.choose("\x01\x00\x00\x00")); err != nil || step.Valid == nil || step.Name != "ann@"+localRealm {
		t.Errorf("Step() = %+v, %v; want a login as ann@%s", step, err, localRealm)
	}
}
