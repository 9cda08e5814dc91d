// Package backup stores backups in a directory or an S3 bucket, for both the member and the command line. It names,
// encrypts, verifies, lists and prunes them.
//
// A backup counts as stored only after it has been read back. A Scheduler deletes only backups of its own cluster, which
// it recognizes by the znode.Lineage in their names. Restoring a backup is left to the cluster.
package backup
