package cli

import (
	"context"
	"fmt"

	"holt/httpapi/client"
)

// This file serves only a cluster below version 14. Delete it once command.OldestVersion is 14.

const declaredTypesVersion = 14

// LacksDeclaredTypes reports whether the cluster is known to be too old to give a key a type. If its version cannot be read, the
// write that follows reports the cause.
func LacksDeclaredTypes(ctx context.Context, c *client.Client) bool {
	cluster, err := c.Cluster(ctx)
	return err == nil && cluster.ClusterVersion != 0 && cluster.ClusterVersion < declaredTypesVersion
}

// RequireDeclaredTypes fails if the cluster is too old for the named flag, which gives a key a type.
func RequireDeclaredTypes(ctx context.Context, c *client.Client, flag string) error {
	if !LacksDeclaredTypes(ctx, c) {
		return nil
	}
	return fmt.Errorf("%s needs cluster version %d, so nothing was changed; upgrade the members, and with HOLT_UPGRADE=manual, run 'holt cluster upgrade'",
		flag, declaredTypesVersion)
}
