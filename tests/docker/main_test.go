// Package docker tests the project's Dockerfile and docker-compose.yml on a real Docker engine.
package docker

import (
	"os"
	"testing"

	"holt/tests/docker/engine"
	"holt/tests/harness"
	"holt/tests/tier"
)

// docker is the engine that all tests share.
var docker *engine.Engine

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	os.Exit(engine.Main(func(e *engine.Engine) int {
		docker = e
		harness.SideBySide()
		return m.Run()
	}))
}
