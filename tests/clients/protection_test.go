package clients

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
	"holt/httpapi/wire"
)

// loopbackOnly is an ACL that admits the clients of a test, although they do not log in.
const loopbackOnly = "ip:127.0.0.0/8:cdrwa"

func wantLoopbackOnly(t *testing.T, c *client.Client, path string) {
	t.Helper()
	want, err := client.ParseACL(loopbackOnly)
	check(t, err)
	got, err := c.ACL(t.Context(), path, client.Linearizable)
	check(t, err)
	if !slices.Equal(got.ACL, want) {
		t.Errorf("the ACL of %s is %v, want %v", path, got.ACL, want)
	}
}

// Each library reports the refusal of a document write that would expose a value, with its remedy. A new key gets its mapping's ACL.
func TestADocumentStaysProtectedInEveryClientLibrary(t *testing.T) {
	t.Parallel()
	forLanguages(t, omitLayers(languages), func(t *testing.T, language string) {
		m := bin.NewMember(t, "a").Start().Ready()
		call := startDocumentClient(t, language, m.URL)
		closed := []string{loopbackOnly}
		for _, c := range []struct {
			write  documentCall
			remedy string // "" if the write must succeed
		}{
			{documentCall{Path: "/open", Body: "password: placeholder"}, ""},
			{documentCall{Path: "/open", Body: "password: secret", ACL: closed}, "holt acl set"},
			{documentCall{Path: "/open", Body: "token: secret", ACL: closed}, ""},
			{documentCall{Path: "/open", Body: "{password: placeholder, renamed: secret}", Prune: true}, "holt mv"},
			{documentCall{Path: "/closed", Body: "a: secret", ACL: closed}, ""},
			{documentCall{Path: "/closed", Body: "b: {c: secret}", Prune: true}, ""},
		} {
			c.write.Method = "write"
			if got := call(c.write); (got.Code == "") != (c.remedy == "") || !strings.Contains(got.Message, c.remedy) {
				t.Errorf("the write %+v returned %+v, want the remedy %q, or success if that is empty", c.write, got, c.remedy)
			}
		}
		wantLoopbackOnly(t, m.Client(), "/closed/b/c")
	})
}

// An item that a library adds without an ACL gets that of its queue, and keeps it as a dead letter.
func TestAnItemStaysProtectedInEveryClientLibrary(t *testing.T) {
	t.Parallel()
	failAnItemInEveryLibrary(t, loopbackOnly, func(t *testing.T, c *client.Client) {
		wantLoopbackOnly(t, c, "/failed/item-0000000000")
		wantLoopbackOnly(t, c, "/jobs/item-0000000001")
	})
}

// The worker cannot read the password hash, but the member copies it.
func TestADeadLetterKeepsItsHiddenEntriesInEveryClientLibrary(t *testing.T) {
	t.Parallel()
	failAnItemInEveryLibrary(t, "world:anyone:cdrw,digest:"+rootDigest+":cdrwa", func(t *testing.T, c *client.Client) {
		got, err := c.ACL(t.Context(), "/failed/item-0000000000", client.Linearizable)
		check(t, err)
		want := []wire.ACLEntry{{Scheme: "world", ID: "anyone", Perms: "cdrw"}, {Scheme: "digest", ID: "root:x", Perms: "cdrwa"}}
		if !slices.Equal(got.ACL, want) {
			t.Errorf("the dead letter has the ACL %v, want %v", got.ACL, want)
		}
	})
}

// failAnItemInEveryLibrary adds two items to /jobs, which has the given ACL, moves the first to /failed, and calls verify.
func failAnItemInEveryLibrary(t *testing.T, acl string, verify func(*testing.T, *client.Client)) {
	programs := map[string][]string{
		"python": {python(), "-c", `import holt
with holt.Client() as client:
    client.enqueue("/jobs", "secret")
    client.enqueue("/jobs", "secret")
    client.take("/jobs", dead_letter="/failed", max_attempts=1).fail("no")`},
		"typescript": {"node", "--input-type=module", "-e", `import { Client } from "holt-client";
const client = new Client();
await client.enqueue("/jobs", "secret");
await client.enqueue("/jobs", "secret");
await client.take("/jobs", () => Promise.reject(new Error("no")), { deadLetter: "/failed", maxAttempts: 1 }).catch(() => {});
await client.close();`},
	}
	forLanguages(t, []string{"go", "python", "typescript"}, func(t *testing.T, language string) {
		m := bin.NewMember(t, "a").Start().Ready()
		c := m.Client()
		_, err := c.CreateAs(t.Context(), "/jobs", nil, client.Making{ACL: acl})
		check(t, err)
		if args := programs[language]; args != nil {
			out, err := command(t, []string{"HOLT_ENDPOINTS=" + m.URL}, args[0], args[1:]...).CombinedOutput()
			requireSuccess(t, "the program, which printed "+string(out), err)
		} else {
			queue := recipes.NewQueue(openSession(t, c), "/jobs")
			for range 2 {
				_, err := queue.Put(t.Context(), []byte("secret"))
				check(t, err)
			}
			item, err := queue.Take(t.Context(), time.Minute)
			check(t, err)
			_, err = item.MoveTo(t.Context(), "/failed")
			check(t, err)
		}
		verify(t, c)
	})
}

// Only the Go library can give a put an ACL or a TTL.
func TestTheGoLibraryReportsARefusedPut(t *testing.T) {
	t.Parallel()
	c := bin.NewMember(t, "a").Start().Ready().Client()
	create(t, c, "/open")
	for _, how := range []client.Making{{ACL: loopbackOnly}, {Mode: client.PersistentWithTTL, TTL: time.Hour}} {
		if _, err := c.Commit(t.Context(), []wire.Op{client.PutOp("/open", []byte("secret"), how)}); !errors.Is(err, client.NodeExists) {
			t.Errorf("the put with %+v returned %v, want node_exists", how, err)
		}
	}
}
