// Package zookeeper tests holt with unmodified programs that were written for ZooKeeper. The quick ones always run. The
// others run with HOLT_TEST_LONG=1, after tests/zookeeper/install has installed them.
package zookeeper

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// bin is the program under test.
var bin *harness.Binary

func TestMain(m *testing.M) {
	harness.SideBySide()
	var err error
	if bin, err = harness.Build(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := needs.Main(m)
	if err := bin.Close(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// Real ZooKeeper clients and applications work with holt. Each runs against its own cluster of three members.
func TestPrograms(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	type scenario struct {
		name string
		run  func(*testing.T, *zktest.Cluster)
	}
	for _, s := range []scenario{
		{"go-zookeeper", testGoZooKeeper}, {"kazoo", testKazoo}, {"kazoo lock", testKazooLock}, {"zkCli", testZkCli},
	} {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			s.run(t, zktest.Start(t, bin, 3, nil))
		})
	}
	if !harness.Long() {
		return
	}
	// These run one at a time. Together they would starve each other until their sessions expired.
	for _, s := range []scenario{
		{"C client", testCClient}, {"Curator recipes", testCuratorRecipes}, {"Curator lock", testCuratorLock}, {"kazoo suite", testKazooSuite},
		{"ClickHouse", testClickHouse}, {"Patroni", testPatroni}, {"Solr", testSolr},
	} {
		t.Run(s.name, func(t *testing.T) { s.run(t, zktest.Start(t, bin, 3, nil)) })
	}
}

// testdata returns the absolute path of a file in the directory testdata.
func testdata(name string) string {
	return filepath.Join(bin.Root, "tests", "zookeeper", "testdata", name)
}

// requireFile stops the test unless a file of the named package is installed, and returns its path.
func requireFile(t *testing.T, path, pkg string) string {
	t.Helper()
	if _, err := os.Stat(path); err != nil {
		needs.Missing(t, pkg+" (tests/scripts/install or tests/zookeeper/install installs it)")
	}
	return path
}

// writeFile creates a file in dir and returns its path.
func writeFile(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	check(t, os.WriteFile(path, []byte(text), 0o644))
	return path
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
