package main

import (
	"slices"

	"holt/tests/peers/client"
	"holt/tests/peers/report"
)

// service is a server together with the protocol through which it is measured. It is a column in the tables.
type service struct {
	name   string
	server *server
	dial   client.Dialer
	// secondPort is set if the service uses the members' second client port.
	secondPort bool
}

var (
	holtService              = &service{name: "holt", server: holtServer, dial: client.DialHolt}
	holtZooKeeperService     = &service{name: "holt-zk", server: holtServer, dial: client.DialZooKeeper, secondPort: true}
	noHistoryService         = &service{name: "no-history", server: noHistoryServer, dial: client.DialZooKeeper, secondPort: true}
	baselineService          = &service{name: "baseline", server: baselineServer, dial: client.DialHolt}
	baselineZooKeeperService = &service{name: "baseline-zk", server: baselineServer, dial: client.DialZooKeeper, secondPort: true}
	zooKeeperService         = &service{name: "zookeeper", server: zooKeeperServer, dial: client.DialZooKeeper}
	etcdService              = &service{name: "etcd", server: etcdServer, dial: client.DialEtcd}
	bareHTTPService          = &service{name: "nethttp", server: bareHTTPServer, dial: client.DialHolt}

	// services has the order of the columns.
	services = []*service{holtService, holtZooKeeperService, noHistoryService, baselineService, baselineZooKeeperService, zooKeeperService, etcdService, bareHTTPService}
	// The next lists have the order of measurement, which puts the services of a ratio next to each other. The bare
	// HTTP server serves only local reads.
	localReadServices    = []*service{zooKeeperService, holtZooKeeperService, baselineZooKeeperService, baselineService, holtService, bareHTTPService, etcdService}
	coordinationServices = []*service{zooKeeperService, holtZooKeeperService, baselineService, holtService, etcdService}
	// servicesWithBothBaselines is for the suites that are short enough to measure the baseline through both protocols.
	servicesWithBothBaselines = []*service{zooKeeperService, holtZooKeeperService, baselineZooKeeperService, baselineService, holtService, etcdService}

	ratios = []report.Ratio{
		{Numerator: holtService.name, Denominator: baselineService.name},
		{Numerator: holtService.name, Denominator: etcdService.name},
		{Numerator: holtService.name, Denominator: bareHTTPService.name},
		{Numerator: holtZooKeeperService.name, Denominator: baselineZooKeeperService.name},
		{Numerator: holtZooKeeperService.name, Denominator: zooKeeperService.name},
		{Numerator: noHistoryService.name, Denominator: zooKeeperService.name},
	}
)

func serviceNames() []string {
	var names []string
	for _, s := range services {
		names = append(names, s.name)
	}
	return names
}

// serversOf returns the distinct servers of the services.
func serversOf(services []*service) []*server {
	var servers []*server
	for _, s := range services {
		if !slices.Contains(servers, s.server) {
			servers = append(servers, s.server)
		}
	}
	return servers
}
