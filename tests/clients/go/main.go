// Command client uses a znode, a document, a queue and a lock through a client that oapi-codegen generated from openapi.yaml.
package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"example.org/client/api"
)

func main() {
	if err := run(context.Background(), os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, url string) error {
	c, err := api.NewClientWithResponses(url)
	if err != nil {
		return err
	}
	made, err := c.PutZnodeWithBodyWithResponse(ctx, "app/config", &api.PutZnodeParams{Parents: new(api.PutZnodeParamsParentsTrue)}, "application/octet-stream", strings.NewReader("hello"))
	if err != nil || made.JSON201 == nil {
		return fmt.Errorf("writing: %v, %s", err, body(made))
	}
	raw, err := c.GetZnodeWithResponse(ctx, "app/config", &api.GetZnodeParams{})
	if err != nil || string(raw.Body) != "hello" || raw.Headers200 == nil || raw.Headers200.ZnodeVersion != 0 {
		return fmt.Errorf("reading: %v, %+v", err, raw)
	}
	asJSON, err := c.GetZnodeWithResponse(ctx, "app/config", &api.GetZnodeParams{Format: new(api.GetZnodeParamsFormatJson)})
	if err != nil || asJSON.JSON200 == nil || asJSON.JSON200.Mode != api.ModePersistent || asJSON.JSON200.Data != "hello" {
		return fmt.Errorf("reading as JSON: %v, %+v", err, asJSON)
	}
	none, err := c.GetZnodeWithResponse(ctx, "none", &api.GetZnodeParams{})
	if err != nil || none.ApplicationproblemJSON404 == nil || none.ApplicationproblemJSON404.Code != api.CodeNoNode {
		return fmt.Errorf("reading a missing znode: %v, %+v", err, none)
	}
	return errors.Join(useDocument(ctx, c), useQueue(ctx, c), useLock(ctx, c))
}

func useDocument(ctx context.Context, c *api.ClientWithResponses) error {
	params := &api.PutDocumentParams{Values: new(api.PutDocumentParamsValues("typed"))}
	applied, err := c.PutDocumentWithResponse(ctx, "app/login", params, api.Document{"pin": "1234"})
	if err != nil || applied.JSON200 == nil || applied.JSON200.Transaction == nil {
		return fmt.Errorf("writing a document: %v, %+v", err, applied)
	}
	read, err := c.GetDocumentWithResponse(ctx, "app/login", &api.GetDocumentParams{})
	if err != nil || read.JSON200 == nil || (*read.JSON200)["pin"] != "1234" {
		return fmt.Errorf("reading a document: %v, %+v", err, read)
	}
	return nil
}

func useQueue(ctx context.Context, c *api.ClientWithResponses) error {
	added, err := c.PostItemWithBodyWithResponse(ctx, "app/jobs", &api.PostItemParams{}, "application/octet-stream", strings.NewReader("sweep"))
	if err != nil || added.JSON201 == nil {
		return fmt.Errorf("adding an item: %v, %+v", err, added)
	}
	claim, err := c.PostClaimWithBodyWithResponse(ctx, "app/jobs", &api.PostClaimParams{Ttl: new("1m")}, "application/octet-stream", http.NoBody)
	if err != nil || claim.JSON200 == nil || claim.JSON200.Id != added.JSON201.Id {
		return fmt.Errorf("claiming an item: %v, %+v", err, claim)
	}
	token := &api.DeleteItemParams{FencingToken: &claim.JSON200.FencingToken}
	finished, err := c.DeleteItemWithBodyWithResponse(ctx, claim.JSON200.Path[1:], token, "application/octet-stream", http.NoBody)
	if err != nil || finished.StatusCode() != http.StatusNoContent {
		return fmt.Errorf("finishing an item: %v, %+v", err, finished)
	}
	return nil
}

func useLock(ctx context.Context, c *api.ClientWithResponses) error {
	lock := func() (*api.PostLockResponse, error) {
		session, err := c.PostSessionWithResponse(ctx, &api.PostSessionParams{})
		if err != nil || session.JSON201 == nil {
			return nil, fmt.Errorf("opening a session: %v, %+v", err, session)
		}
		params := &api.PostLockParams{HoltSession: &session.JSON201.Id}
		return c.PostLockWithBodyWithResponse(ctx, "app/lock", params, "application/octet-stream", http.NoBody)
	}
	if free, err := lock(); err != nil || free.JSON200 == nil {
		return fmt.Errorf("acquiring a free lock: %v, %+v", err, free)
	}
	if busy, err := lock(); err != nil || busy.ApplicationproblemJSON423 == nil || busy.ApplicationproblemJSON423.Code != api.CodeLocked {
		return fmt.Errorf("requesting a busy lock: %v, %+v", err, busy)
	}
	return nil
}

func body(r *api.PutZnodeResponse) []byte {
	if r == nil {
		return nil
	}
	return r.Body
}
