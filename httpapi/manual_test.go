package httpapi

import (
	"os"
	"slices"
	"strings"
	"testing"

	"holt/httpapi/codec"
	"holt/httpapi/treeline"
	"holt/httpapi/wire"
	"holt/internal/base/yamlfile"
	"holt/internal/service"
	"holt/internal/service/login"
	"holt/raftfsm"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
	"holt/tests/tour"
)

func manualRows(t *testing.T, page, heading string) [][]string {
	t.Helper()
	text, err := os.ReadFile("../docs/reference/" + page)
	if err != nil {
		t.Fatal(err)
	}
	return tour.Rows(t, string(text), heading)
}

// The table of errors in docs/reference/errors.md has a row for every error code, and agrees with the code on its HTTP status and
// on whether it is retryable.
func TestManualHasTheStatusOfEveryError(t *testing.T) {
	kinds := make(map[wire.Code]wire.Problem)
	for _, code := range wireCodes(t) {
		kinds[wire.Code(code)] = codec.NewProblem(wire.Code(code), "")
	}
	for _, row := range manualRows(t, "errors.md", "| code | status | meaning and remedy |") {
		code := wire.Code(row[0])
		status, retryable := tour.Quantities(t, row[1])[0], strings.HasSuffix(row[2], "Retryable.")
		if want := kinds[code]; status != int64(want.Status) || retryable != want.Retryable {
			t.Errorf("%s: docs/reference/errors.md has status %d and retryable %t, want %d and %t", code, status, retryable, want.Status, want.Retryable)
		}
		delete(kinds, code)
	}
	for code := range kinds {
		t.Errorf("docs/reference/errors.md has no row for %s", code)
	}
}

// The limits in docs/reference/limits.md that have no field in GET /v1/limits equal the constants in the code. The limits that
// GET /v1/limits reports are checked by TestManualHasTheLimitsOfAMember in package tests.
func TestManualHasTheUnreportedLimits(t *testing.T) {
	constants := map[string][]int64{
		"ACL or policy":          {acl.MaxEntries, acl.MaxListBytes, acl.MaxIDBytes},
		"Paths of a transaction": {znode.MaxLargeTxnBytes},
		"Data of the znodes whose ACLs a transaction sets":          {znode.MaxACLChangeBytes},
		"Sessions that have yet to log in, with HOLT_REQUIRE_LOGIN": {znode.MaxProvisionalSessions},
		"Name, Raft address and URL of a member":                    {raftfsm.MaxNameBytes, raftfsm.MaxAddrBytes, raftfsm.MaxURLBytes},
		"Accounts, including removed ones":                          {znode.MaxAccounts, znode.MaxAccountGroups},
		"Tokens":                                                    {znode.MaxAccountTokens, znode.MaxTokens},
		"User name, group name and password":                        {znode.MaxAccountNameBytes, acl.MaxGroupBytes, login.MaxPasswordBytes},
		"Policies":                                                  {znode.MaxPolicies, znode.MaxPolicyBytes},
		"Quotas":                                                    {znode.MaxQuotas},
		"Records of ended sessions":                                 {znode.MaxTombstones},

		"Znodes of a [document](../guides/documents.md), or of all that a transaction checks, counting ephemerals": {znode.MaxDocumentZnodes},

		"JSON values in a transaction, or in a line of a pipeline or an import": {wire.MaxJSONValues, wire.MaxOpValues},

		"Keys of [evicted outcomes](guarantees.md#evicted-outcomes)": {znode.MinEvictedKeyLimit, znode.MaxEvictedKeys, znode.EvictedKeyReserve},

		"Document in a request":  {MaxDocumentBodyBytes, service.MaxDocumentBytes},
		"Document in a response": {service.MaxDocumentBytes},

		"%TAG directives in a YAML file": {yamlfile.MaxTagDirectives},
		"Prefix of a %TAG directive":     {yamlfile.MaxTagPrefixBytes},
	}
	for _, row := range manualRows(t, "limits.md", "| limit | value | field |") {
		if row[2] != "" {
			continue
		}
		if got, want := tour.Quantities(t, row[1]), constants[row[0]]; !slices.Equal(got, want) {
			t.Errorf("%s: docs/reference/limits.md has %d, want %d", row[0], got, want)
		}
		delete(constants, row[0])
	}
	for name := range constants {
		t.Errorf("docs/reference/limits.md has no row %q", name)
	}
}

// The formulas in docs/reference/limits.md give the same request limits as the code when a znode may hold more than 1 MiB.
func TestManualHasTheLimitsOfLargeRequests(t *testing.T) {
	for _, d := range []int64{znode.DefaultDataBytes + 1, 5 << 20, znode.MaxDataBytes} {
		for _, row := range manualRows(t, "limits.md", "| limit | with a value D above 1 MiB |") {
			var matches bool
			n := tour.Quantities(t, row[1])
			switch row[0] {
			case "Data and ACLs of a transaction":
				matches = len(n) == 2 && max(d+n[0], n[1]) == int64(znode.TxnLimitsFor(int(d)).Bytes)
			case "JSON of a transaction or a pipeline line":
				matches = len(n) == 2 && n[0]*d+n[1] == int64(codec.JSONLimit(MaxTxnBodyBytes, int(d)))
			case "Data read by a transaction without a key":
				matches = slices.Equal(n, []int64{znode.MaxLargeReadBytes, znode.DefaultDataBytes})
			case "Line of an import":
				matches = len(n) == 2 && n[0]*d+n[1] == int64(treeline.Limit(service.DataLimit(d)))
			case "Request on the ZooKeeper port":
				continue // See TestManualHasTheLimitOfALargeRequest in the package of that port.
			}
			if !matches {
				t.Errorf("%s: docs/reference/limits.md has %q, which is not the limit for D = %d", row[0], row[1], d)
			}
		}
	}
}
