// Package engine runs a private Docker engine for the container tests, and provides everything needed to build the
// project's image without access to a registry.
//
// It does not touch the host's Docker engine, network or firewall. The engine, the containers and the tests run in
// their own PID, mount and network namespaces, where every port is free. No process outlives the program that called
// Main, however that program exits. If the program is killed, it leaves a holt-docker-* directory in the system's
// temporary directory.
//
// The Dockerfile's base image is not pulled. A substitute is imported under the same name. It contains the host's Go
// toolchain, the few programs and certificates that the build uses, a file-based proxy with the modules in go.mod, and
// a Go build cache with holt's packages. The tests therefore build the real Dockerfile with the same commands, but on a
// different root file system.
//
// The package requires Linux, root privileges and the programs listed by Tools.
package engine
