package audit

import (
	"reflect"
	"time"
)

// Change says what an operation does to an account, a policy or a quota. The fields that depend on the previous value
// are set only if the operation was applied by this request.
type Change struct {
	// Created means that the account, policy or quota did not exist before.
	Created     bool `json:"created,omitempty"`
	PasswordSet bool `json:"password_set,omitempty"`
	// Groups is the new list of groups. It is empty but not nil if the user is to have none.
	Groups        []string `json:"groups,omitzero"`
	GroupsAdded   []string `json:"groups_added,omitempty"`
	GroupsRemoved []string `json:"groups_removed,omitempty"`

	// TokenID, TokenName and TokenExpires describe the token that is created or revoked.
	TokenID      string    `json:"token_id,omitempty"`
	TokenName    string    `json:"token_name,omitempty"`
	TokenExpires time.Time `json:"token_expires,omitzero"`

	// Policy and OldPolicy hold entries of the form scheme:id:perms, without password hashes.
	Policy    []string `json:"policy,omitempty"`
	OldPolicy []string `json:"old_policy,omitempty"`

	Quota    *Quota `json:"quota,omitempty"`
	OldQuota *Quota `json:"old_quota,omitempty"`

	// WithAccess means that a restore replaces all accounts, policies and quotas with those of the backup.
	WithAccess bool `json:"with_access,omitempty"`
}

// IsZero reports whether c says nothing.
func (c *Change) IsZero() bool { return c == nil || reflect.ValueOf(*c).IsZero() }

// Quota holds the limits of a quota. A nil limit is unlimited.
type Quota struct {
	Count *int64 `json:"count,omitempty"`
	Bytes *int64 `json:"bytes,omitempty"`
	Hard  bool   `json:"hard"`
}
