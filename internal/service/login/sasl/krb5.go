package sasl

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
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
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/types"
)

// This is the only file that uses gokrb5, and it uses only the library's ciphers and encodings. The library's own
// verification trusts the realm that a client claims and has an unbounded replay cache. Its package messages would also
// link a Kerberos client into holt, so the messages of RFC 4120 are declared here. The library's errors are never
// passed on, because some of them contain keys.

type apRequest struct {
	Version       int                 `asn1:"explicit,tag:0"`
	Type          int                 `asn1:"explicit,tag:1"`
	Options       asn1.BitString      `asn1:"explicit,tag:2"`
	Ticket        asn1.RawValue       `asn1:"explicit,tag:3"`
	Authenticator types.EncryptedData `asn1:"explicit,tag:4"`
}

type sealedTicket struct {
	Version int                 `asn1:"explicit,tag:0"`
	Realm   string              `asn1:"generalstring,explicit,tag:1"`
	Service types.PrincipalName `asn1:"explicit,tag:2"`
	Body    types.EncryptedData `asn1:"explicit,tag:3"`
}

// ticketBody omits the fields after End: the renewal time, the addresses and the authorization data.
type ticketBody struct {
	Flags     asn1.BitString      `asn1:"explicit,tag:0"`
	Key       types.EncryptionKey `asn1:"explicit,tag:1"`
	Realm     string              `asn1:"generalstring,explicit,tag:2"`
	Client    types.PrincipalName `asn1:"explicit,tag:3"`
	Transited asn1.RawValue       `asn1:"explicit,tag:4"`
	Issued    time.Time           `asn1:"generalized,explicit,tag:5"`
	Start     time.Time           `asn1:"generalized,explicit,optional,tag:6"`
	End       time.Time           `asn1:"generalized,explicit,tag:7"`
}

type apReply struct {
	Version int                 `asn1:"explicit,tag:0"`
	Type    int                 `asn1:"explicit,tag:1"`
	Body    types.EncryptedData `asn1:"explicit,tag:2"`
}

type apReplyBody struct {
	Time         time.Time           `asn1:"generalized,explicit,tag:0"`
	Microseconds int                 `asn1:"explicit,tag:1"`
	Subkey       types.EncryptionKey `asn1:"explicit,tag:2"`
	Sequence     int64               `asn1:"explicit,tag:3"`
}

const (
	kerberosVersion = 5
	// A context token begins with the object identifier of Kerberos and the type of the token (RFC 4121, section 4.1).
	kerberosOID     = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02"
	apRequestPrefix = kerberosOID + "\x01\x00"
	apReplyPrefix   = kerberosOID + "\x02\x00"

	// The flags of a wrap token (RFC 4121, section 4.2.2).
	sentByAcceptor = 0x01
	acceptorSubkey = 0x04
)

var errMalformedTicket = errors.New("the token is not a well-formed Kerberos request")

// isAES reports whether an encryption type is one of the four that use AES. The others are weak.
func isAES(encryption int32) bool {
	return encryption >= etypeID.AES128_CTS_HMAC_SHA1_96 && encryption <= etypeID.AES256_CTS_HMAC_SHA384_192
}

// serviceKey is an entry of a keytab.
type serviceKey struct {
	service, realm string
	key            types.EncryptionKey
}

func (k serviceKey) principal() string { return k.service + "@" + k.realm }

// parseKeytab returns the AES keys in a keytab.
func parseKeytab(file []byte) (keys []serviceKey, err error) {
	var table keytab.Keytab
	if table.Unmarshal(file) != nil {
		return nil, errors.New("the file is not a keytab, or is incomplete")
	}
	for _, e := range table.Entries {
		if isAES(e.Key.KeyType) {
			keys = append(keys, serviceKey{strings.Join(e.Principal.Components, "/"), e.Principal.Realm, e.Key})
		}
	}
	return keys, nil
}

// securityContext is a ticket that the KDC issued for this service, with an authenticator made with the ticket's key.
type securityContext struct {
	client        principal // from the ticket, so the KDC vouches for it
	localRealm    string    // the realm of the service
	start, end    time.Time // of the ticket
	sent          time.Time // by the client's clock
	authenticator []byte    // encrypted, and different for each login
	wantsReply    bool      // whether the client requests mutual authentication

	sessionKey types.EncryptionKey
	wrapKey    types.EncryptionKey
	wrapFlags  byte
	sequence   uint32
}

// acceptContext decrypts a client's first token. The caller must check its times, and that it is not a replay.
func acceptContext(token []byte, keys []serviceKey) (*securityContext, error) {
	var outer asn1.RawValue
	if _, err := asn1.Unmarshal(token, &outer); err != nil {
		return nil, errMalformedTicket
	}
	var request apRequest
	var sealed sealedTicket
	message, isRequest := bytes.CutPrefix(outer.Bytes, []byte(apRequestPrefix))
	if !isRequest || !unmarshal(message, asnAppTag.APREQ, &request) || !unmarshal(request.Ticket.Bytes, asnAppTag.Ticket, &sealed) {
		return nil, errMalformedTicket
	}
	if request.Version != kerberosVersion || request.Type != msgtype.KRB_AP_REQ {
		return nil, errMalformedTicket
	}
	ticket, localRealm, err := sealed.open(keys)
	if err != nil {
		return nil, err
	}
	var auth types.Authenticator
	switch {
	case !isAES(ticket.Key.KeyType):
		return nil, fmt.Errorf("the session key has the encryption type %d, but only AES is accepted", ticket.Key.KeyType)
	case ticket.Flags.At(flags.Invalid) == 1:
		return nil, errors.New("the ticket is postdated and has not been validated")
	case !unmarshal(decrypt(request.Authenticator, ticket.Key, keyusage.AP_REQ_AUTHENTICATOR), asnAppTag.Authenticator, &auth):
		return nil, errors.New("the authenticator was not made with the key of the ticket")
	case auth.CRealm != ticket.Realm || !slices.Equal(auth.CName.NameString, ticket.Client.NameString):
		return nil, errors.New("the authenticator names another client or realm than the ticket")
	case auth.Cksum.CksumType != chksumtype.GSSAPI:
		return nil, errors.New("the authenticator was not made for GSSAPI")
	}
	c := &securityContext{
		client: principal{ticket.Client.NameString, ticket.Realm}, localRealm: localRealm, start: ticket.Start, end: ticket.End,
		sent: auth.CTime.Add(time.Duration(auth.Cusec) * time.Microsecond), authenticator: request.Authenticator.Cipher,
		wantsReply: request.Options.At(flags.APOptionMutualRequired) == 1,
		sessionKey: ticket.Key, wrapKey: ticket.Key, sequence: uint32(auth.SeqNumber),
	}
	if len(auth.SubKey.KeyValue) > 0 {
		c.wrapKey = auth.SubKey
	}
	if !isAES(c.wrapKey.KeyType) || len(c.wrapKey.KeyValue) != 16 && len(c.wrapKey.KeyValue) != 32 {
		return nil, fmt.Errorf("the client's subkey has the encryption type %d, but only AES is accepted", c.wrapKey.KeyType)
	}
	return c, nil
}

// open decrypts the ticket, and returns the realm of the key. It tries every version of the service's key, because
// keytabs from Active Directory often have wrong version numbers.
func (t *sealedTicket) open(keys []serviceKey) (body ticketBody, realm string, err error) {
	if !isAES(t.Body.EType) {
		return body, "", fmt.Errorf("the ticket has the encryption type %d, but only AES is accepted", t.Body.EType)
	}
	name := strings.Join(t.Service.NameString, "/") + "@" + t.Realm
	err = fmt.Errorf("the ticket is for %.200q, which is not this member's principal", name)
	for _, k := range keys {
		if !strings.EqualFold(k.principal(), name) {
			continue
		}
		if unmarshal(decrypt(t.Body, k.key, keyusage.KDC_REP_TICKET), asnAppTag.EncTicketPart, &body) {
			return body, k.realm, nil
		}
		err = fmt.Errorf("no key in the keytab decrypts the ticket, which needs version %d of the key of %q with the encryption type %d",
			t.Body.KVNO, k.principal(), t.Body.EType)
	}
	return body, "", err
}

// decrypt returns the plaintext of data, or nil if data was not encrypted with key for this usage.
func decrypt(data types.EncryptedData, key types.EncryptionKey, usage uint32) []byte {
	cipher, err := crypto.GetEtype(key.KeyType)
	if err != nil || data.EType != key.KeyType {
		return nil
	}
	if len(data.Cipher) <= cipher.GetConfounderByteSize()+cipher.GetHMACBitLength()/8 { // The library would panic.
		return nil
	}
	plaintext, err := cipher.DecryptMessage(key.KeyValue, data.Cipher, usage)
	if err != nil {
		return nil
	}
	return plaintext
}

// unmarshal decodes a message with an application tag, and reports whether it is well-formed.
func unmarshal(data []byte, tag int, message any) bool {
	_, err := asn1.UnmarshalWithParams(data, message, fmt.Sprintf("application,explicit,tag:%d", tag))
	return err == nil
}

func marshal(message any, tag int) ([]byte, error) {
	data, err := asn1.Marshal(message)
	return asn1tools.AddASNAppTag(data, tag), err
}

// reply returns the token that proves this service's identity. It contains a new key for the remaining steps, so a
// recording of the exchange is of no use, even at another member.
func (c *securityContext) reply() ([]byte, error) {
	c.wrapKey.KeyValue, c.wrapFlags, c.sequence = make([]byte, len(c.wrapKey.KeyValue)), acceptorSubkey, 1
	_, _ = rand.Read(c.wrapKey.KeyValue) // never fails
	body, bodyErr := marshal(apReplyBody{c.sent.Truncate(time.Second), c.sent.Nanosecond() / 1000, c.wrapKey, int64(c.sequence)}, asnAppTag.EncAPRepPart)
	sealed, sealErr := crypto.GetEncryptedData(body, c.sessionKey, keyusage.AP_REP_ENCPART, 0)
	message, err := marshal(apReply{kerberosVersion, msgtype.KRB_AP_REP, sealed}, asnAppTag.APREP)
	if errors.Join(bodyErr, sealErr, err) != nil {
		return nil, errors.New("the reply to the ticket cannot be encoded")
	}
	return asn1tools.AddASNAppTag(append([]byte(apReplyPrefix), message...), 0), nil
}

// wrap returns a signed token that contains payload.
func (c *securityContext) wrap(payload []byte) ([]byte, error) {
	token := gssapi.WrapToken{Flags: sentByAcceptor | c.wrapFlags, SndSeqNum: uint64(c.sequence), Payload: payload}
	if token.SetCheckSum(c.wrapKey, keyusage.GSSAPI_ACCEPTOR_SEAL) != nil {
		return nil, errors.New("the client's key cannot sign a token")
	}
	token.EC = uint16(len(token.CheckSum))
	return token.Marshal()
}

// unwrap returns the payload of a token, and whether the client has signed it.
func (c *securityContext) unwrap(data []byte) (payload []byte, ok bool) {
	var token gssapi.WrapToken
	if len(data) <= gssapi.HdrLen || token.Unmarshal(data, false) != nil || token.Flags != c.wrapFlags {
		return nil, false
	}
	// The sender may rotate the bytes after the header to the right, which the library ignores.
	body := data[gssapi.HdrLen:]
	rotation := int(token.RRC) % len(body)
	body = slices.Concat(body[rotation:], body[:rotation])
	token.Payload, token.CheckSum = body[:len(token.Payload)], body[len(token.Payload):]
	ok, _ = token.Verify(c.wrapKey, keyusage.GSSAPI_INITIATOR_SEAL)
	return token.Payload, ok
}
