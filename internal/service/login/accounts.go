package login

import (
	"context"
	"time"

	"holt/raftfsm/znode"
)

const (
	// AccountsWait bounds the wait for a quorum to confirm that this member's accounts are up to date.
	AccountsWait = time.Second
	// MaxAccountLookups bounds the logins that wait for a quorum. Any further login is treated as if it had timed out.
	MaxAccountLookups = 4096
	// accountsRetryPause is how long password logins use the local accounts without waiting, after a quorum could not be
	// reached. It keeps local reads fast on a member that is cut off.
	accountsRetryPause = 5 * time.Second
)

// errAccountsUnknown is the result of every login that depends on accounts which this member does not have.
var errAccountsUnknown = &Error{
	Transient: true,
	Detail: "this member cannot verify the login until it has reached a quorum and caught up with the cluster; " +
		"meanwhile, only the superuser (HOLT_SUPER) and the users file can log in, to read its status",
}

// Accounts gives access to the replicated accounts.
type Accounts interface {
	// Current returns this member's accounts, which may be stale. It must be fast. It fails while the member has no
	// state to serve, as before it has caught up.
	Current() (*znode.Accounts, error)
	// Latest returns accounts that reflect every change acknowledged before the call. It needs a quorum.
	Latest(ctx context.Context) (*znode.Accounts, error)
}

// noAccounts is the default for Config.Accounts.
type noAccounts struct{}

func (noAccounts) Current() (*znode.Accounts, error)               { return nil, nil }
func (noAccounts) Latest(context.Context) (*znode.Accounts, error) { return nil, nil }

// latestAccounts is Accounts.Latest with a time limit.
func (a *Authenticator) latestAccounts(ctx context.Context) (*znode.Accounts, error) {
	defer a.lookups.Add(-1)
	if a.lookups.Add(1) > MaxAccountLookups {
		return nil, errOverloaded
	}
	limited, cancel := context.WithTimeout(ctx, AccountsWait)
	defer cancel()
	accounts, err := a.cfg.Accounts.Latest(limited)
	if err != nil && ctx.Err() == nil {
		a.noQuorumAt.Store(new(time.Now()))
	}
	return accounts, err
}

// refreshAccounts returns the latest accounts if a quorum responds promptly. Otherwise it returns local, and false.
func (a *Authenticator) refreshAccounts(ctx context.Context, local *znode.Accounts) (_ *znode.Accounts, confirmed bool) {
	if at := a.noQuorumAt.Load(); at != nil && time.Since(*at) < accountsRetryPause {
		return local, false
	}
	if latest, err := a.latestAccounts(ctx); err == nil {
		return latest, true
	}
	return local, false
}
