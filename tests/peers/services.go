package main

import (
	"slices"

	"holt/tests/peers/client"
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
	holtService          = &service{name: "holt", server: holtServer, dial: client.DialHolt}
	holtZooKeeperService = &service{name: "holt-zk", server: holtServer, dial: client.DialZooKeeper, secondPort: true}
	baselineService      = &service{name: "baseline", server: baselineServer, dial: client.DialHolt}
	zooKeeperService     = &service{name: "zookeeper", server: zooKeeperServer, dial: client.DialZooKeeper}
	etcdService          = &service{name: "etcd", server: etcdServer, dial: client.DialEtcd}
	bareHTTPService      = &service{name: "nethttp", server: bareHTTPServer, dial: client.DialHolt}

	services = []*service{holtService, holtZooKeeperService, baselineService, zooKeeperService, etcdService, bareHTTPService}
	// coordinationServices omits the bare HTTP server, which serves only local reads.
	coordinationServices = services[:len(services)-1]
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
