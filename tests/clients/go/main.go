// Command client writes and reads a znode by a client that oapi-codegen made of openapi.yaml.
package main

import (
	"context"
	"fmt"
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
		return fmt.Errorf("reading what is not there: %v, %+v", err, none)
	}
	return nil
}

func body(r *api.PutZnodeResponse) []byte {
	if r == nil {
		return nil
	}
	return r.Body
}
