package client_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"holt/httpapi/apitest"
	"holt/httpapi/client"
)

// Create, Put, GetData and GetJSON ask the member to omit the stat headers, and Get does not.
func TestOnlyCallsThatReadStatHeadersReceiveThem(t *testing.T) {
	node := apitest.NewNode()
	defer node.Close()
	cfg := node.Config()
	api := must(cfg.NewAPI()).Handler()
	var withStat []bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		api.ServeHTTP(w, r)
		withStat = append(withStat, w.Header().Get("Znode-Version") != "")
	}))
	defer server.Close()
	c, ctx := connect(t, client.Config{Endpoints: []string{server.URL}}), t.Context()

	created := must(c.Create(ctx, "/a", []byte("one"), client.Persistent))
	written := must(c.Put(ctx, "/a", []byte("two"), client.Tag(created.Tag)))
	if data, tag, err := c.GetData(ctx, "/a", client.Local); string(data) != "two" || tag != written.Tag || err != nil {
		t.Errorf("GetData() = %q, %q, %v, want two with the ETag %s", data, tag, err, written.Tag)
	}
	inBody, inHeaders := must(c.GetJSON(ctx, "/a", client.Local)), must(c.Get(ctx, "/a", client.Local))
	if written.Stat.Version != 1 || inBody.Stat != written.Stat || inHeaders.Stat != written.Stat {
		t.Errorf("the stats from Put, GetJSON and Get are %+v, %+v and %+v, want equal ones at version 1", written.Stat, inBody.Stat, inHeaders.Stat)
	}
	if want := []bool{false, false, false, false, true}; !slices.Equal(withStat, want) {
		t.Errorf("the responses to Create, Put, GetData, GetJSON and Get have stat headers: %v, want %v", withStat, want)
	}
	if _, _, err := c.GetData(ctx, "/missing", client.Local); !errors.Is(err, client.NoNode) {
		t.Errorf("GetData() of a missing znode = %v, want no_node", err)
	}
}
