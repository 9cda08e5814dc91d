package server

import (
	"cmp"
	"fmt"
	"io/fs"
	"net"
	"os"
	"runtime"
	"runtime/metrics"
	"strings"

	"holt/internal/service/limits"
)

// This file has the four-letter words that describe the member's settings and its machine.

// notAvailable is ZooKeeper's value for a property that is not set.
const notAvailable = "<NA>"

// private returns the name of a directory, host or user if the operator has chosen the words, and otherwise notAvailable.
func (w *wordResponse) private(value string) string {
	if w.server.cfg.Words == nil || value == "" {
		return notAvailable
	}
	return value
}

func (w *wordResponse) setting(name string, value any) { fmt.Fprintf(w, "%s=%v\n", name, value) }

func (w *wordResponse) conf() {
	s := w.server
	settings, dirBytes := s.service.Settings(), directoryBytes(s.cfg.DataDir)
	_, port, _ := net.SplitHostPort(s.Addr().String())
	securePort := "-1"
	if s.cfg.TLS != nil {
		securePort = port
	}
	w.setting("clientPort", port)
	w.setting("secureClientPort", securePort)
	w.setting("dataDir", w.private(s.cfg.DataDir))
	w.setting("dataDirSize", dirBytes)
	w.setting("dataLogDir", w.private(s.cfg.DataDir))
	w.setting("dataLogSize", dirBytes)
	w.setting("tickTime", settings.MinSessionTimeout.Milliseconds()/2) // In ZooKeeper, the minimum timeout is two ticks.
	w.setting("maxClientCnxns", s.service.Limits().Limit(limits.Connections))
	w.setting("minSessionTimeout", settings.MinSessionTimeout.Milliseconds())
	w.setting("maxSessionTimeout", s.capTimeout(settings.MaxSessionTimeout).Milliseconds())
	w.setting("clientPortListenBacklog", -1)
	w.setting("serverId", w.status.ServerID)
	if w.status.Mode != "standalone" {
		w.ensembleSettings()
	}
}

// ensembleSettings describes the cluster. holt has one port for elections and replication, and no limits in ticks, for
// which it reports the values of ZooKeeper's sample configuration.
func (w *wordResponse) ensembleSettings() {
	var ownPort string
	var membership strings.Builder
	for i, peer := range w.status.Peers {
		host, port, _ := net.SplitHostPort(peer.Address)
		if i+1 == w.status.ServerID {
			ownPort = port
		}
		if w.server.cfg.Words == nil {
			host = peer.Name
		}
		role := "observer"
		if peer.Voter {
			role = "participant"
		}
		fmt.Fprintf(&membership, "server.%d=%s:%s:%s\n", i+1, net.JoinHostPort(host, port), port, role)
	}
	peerType := 0
	if w.status.Mode == "observer" {
		peerType = 1
	}
	w.setting("initLimit", 10)
	w.setting("syncLimit", 5)
	w.setting("electionAlg", 3)
	w.setting("electionPort", cmp.Or(ownPort, "0"))
	w.setting("quorumPort", cmp.Or(ownPort, "0"))
	w.setting("peerType", peerType)
	fmt.Fprintf(w, "membership: \n%sversion=0", membership.String())
}

func (w *wordResponse) dirs() {
	fmt.Fprintf(w, "datadir_size: %d\nlogdir_size: %[1]d\n", directoryBytes(w.server.cfg.DataDir))
}

// directoryBytes returns the total size of the files below dir. It skips those that are deleted meanwhile.
func directoryBytes(dir string) (total int64) {
	if dir == "" {
		return 0
	}
	_ = fs.WalkDir(os.DirFS(dir), ".", func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			if info, err := entry.Info(); err == nil {
				total += info.Size()
			}
		}
		return nil
	})
	return total
}

func (w *wordResponse) envi() {
	host, _ := os.Hostname()
	dir, _ := os.Getwd()
	w.WriteString("Environment:\n")
	w.setting("zookeeper.version", versionText)
	w.setting("host.name", w.private(host))
	for _, name := range []string{"version", "vendor", "home", "class.path", "library.path", "io.tmpdir", "compiler"} {
		w.setting("java."+name, notAvailable)
	}
	w.setting("os.name", strings.ToUpper(runtime.GOOS[:1])+runtime.GOOS[1:])
	w.setting("os.arch", runtime.GOARCH)
	w.setting("os.version", notAvailable)
	w.setting("user.name", w.private(os.Getenv("USER")))
	w.setting("user.home", w.private(os.Getenv("HOME")))
	w.setting("user.dir", w.private(dir))
	memory := []metrics.Sample{{Name: "/memory/classes/heap/free:bytes"}, {Name: "/gc/gomemlimit:bytes"}, {Name: "/memory/classes/total:bytes"}}
	metrics.Read(memory)
	for i, name := range []string{"free", "max", "total"} {
		w.setting("os.memory."+name, fmt.Sprintf("%dMB", memory[i].Value.Uint64()>>20))
	}
	w.setting("holt.version", w.server.cfg.Version)
}
