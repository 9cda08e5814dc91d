package sasl

import (
	"errors"
	"fmt"
	"time"

	"holt/internal/service/login"
)

// GSSAPI is specified in RFC 4752. The client sends a Kerberos ticket. If it requests mutual authentication, the server
// replies, and the client acknowledges that with an empty token. The server then offers security layers in a signed
// token, and the client chooses one in another. The server never contacts the KDC.

const (
	// MaxClockSkew is the largest accepted difference between the clocks of a member and a Kerberos client or KDC.
	MaxClockSkew = 5 * time.Minute

	// gssapiTag is the first byte of a client's first token.
	gssapiTag = 0x60
	// noSecurityLayer means that the traffic after the login is neither signed nor encrypted.
	noSecurityLayer = 0x01
)

// kerberosLogin is a GSSAPI exchange whose ticket has been accepted.
type kerberosLogin struct {
	*exchange
	context *securityContext
	name    string
}

// acceptTicket is the first step of GSSAPI.
func (e *exchange) acceptTicket(token []byte) (login.SASLStep, error) {
	context, err := acceptContext(token, e.server.secrets.Load().keys)
	if err != nil {
		return login.SASLStep{}, err
	}
	k := &kerberosLogin{exchange: e, context: context}
	if k.name, err = e.server.cfg.Names.of(context.client, context.localRealm); err != nil {
		return login.SASLStep{}, fmt.Errorf("the principal %.200q is not accepted: %w", context.client, err)
	}
	if err := k.checkFreshness(time.Now()); err != nil {
		return k.step(nil), err
	}
	if !context.wantsReply {
		return k.offerLayers(nil)
	}
	reply, err := context.reply()
	e.next = k.offerLayers
	return k.step(reply), err
}

func (k *kerberosLogin) step(token []byte) login.SASLStep {
	return login.SASLStep{Token: token, Name: k.name, Known: true}
}

// checkFreshness returns an error unless the ticket is valid now, and the authenticator is recent and has not been seen.
func (k *kerberosLogin) checkFreshness(now time.Time) error {
	switch c := k.context; {
	case now.After(c.end.Add(MaxClockSkew)):
		return fmt.Errorf("the ticket expired at %s", c.end.UTC().Format(time.RFC3339))
	case now.Before(c.start.Add(-MaxClockSkew)):
		return fmt.Errorf("the ticket is not valid before %s", c.start.UTC().Format(time.RFC3339))
	case now.Sub(c.sent).Abs() > MaxClockSkew:
		return fmt.Errorf("the clocks of the client and this member differ by more than %s", MaxClockSkew)
	default:
		return k.server.replays.add(c.client.String(), c.authenticator, c.sent, now)
	}
}

func (k *kerberosLogin) offerLayers(token []byte) (login.SASLStep, error) {
	if len(token) > 0 {
		return k.step(nil), errors.New("the client did not acknowledge the reply to its ticket")
	}
	offer, err := k.context.wrap([]byte{noSecurityLayer, 0, 0, 0})
	k.next = k.acceptLayer
	return k.step(offer), err
}

// acceptLayer is the last step. The client's token also contains an authorization ID, which has no effect.
func (k *kerberosLogin) acceptLayer(token []byte) (login.SASLStep, error) {
	step := k.step(nil)
	switch choice, signed := k.context.unwrap(token); {
	case !signed:
		return step, errors.New("the last token is not signed with the key of this exchange")
	case len(choice) < 4 || choice[0] != noSecurityLayer:
		return step, errors.New("the client requests a security layer, which is not offered")
	}
	// As in ZooKeeper, the login outlasts its ticket, because a client cannot renew it on an open connection.
	server := k.server
	step.Valid = func() bool { return len(server.secrets.Load().keys) > 0 }
	return step, nil
}
