package ui

import (
	"context"
	"fmt"
	"net/url"
	"strings"

	"holt/httpapi/client"
)

// Siblings describes the children of a directory, named as a real application names them.
type Siblings struct {
	Dir      string
	Pattern  string   // the name, with * in place of the part that differs
	Variants []string // that part of each name
	Data     string
	Mode     client.Mode
}

// RealNames returns directories of Dubbo, Solr, Curator and Kafka.
func RealNames() []Siblings {
	provider := url.QueryEscape("dubbo://") + "*" + url.QueryEscape(":20880/org.shop.OrderService?anyhost=true&application=orders&dubbo=2.0.2"+
		"&interface=org.shop.OrderService&methods=cancel,find,place&release=3.2.14&side=provider&timestamp=1766830000000")
	return []Siblings{
		{"/dubbo/org.shop.OrderService/providers", provider, []string{"10.42.3.117", "10.42.3.118", "10.42.7.21", "10.42.7.117"}, "", client.Ephemeral},
		{"/solr/live_nodes", "product-search-production-solrcloud-*.solrcloud-headless.search.svc.cluster.local:8983_solr", []string{"0", "1", "2"}, "", client.Ephemeral},
		{"/curator/catalog", "_c_7c9e6679-7425-40de-944b-e07fc1f90ae7-__*", []string{"READ__0000000041", "WRIT__0000000042"}, "10.42.3.117", client.Ephemeral},
		{
			"/kafka/brokers/topics", "checkout-analytics-KSTREAM-AGGREGATE-STATE-STORE-*-repartition", []string{"0000000003", "0000000009", "0000000014"},
			`{"partitions":{"0":[1,2,3],"1":[2,3,1]},"topic_id":"q0Zs8yVbT1mWb2kQ7d3xLg","adding_replicas":{},"version":3}`, client.Persistent,
		},
	}
}

// Create creates the children. The session owns those that are ephemeral.
func (s Siblings) Create(ctx context.Context, session *client.Session) error {
	for _, variant := range s.Variants {
		path := s.Dir + "/" + strings.Replace(s.Pattern, "*", variant, 1)
		if _, err := session.Client().CreateAs(ctx, path, []byte(s.Data), client.Making{Mode: s.Mode, Parents: true}); err != nil {
			return fmt.Errorf("creating %s: %w", path, err)
		}
	}
	return nil
}
