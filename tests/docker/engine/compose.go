package engine

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
)

// Project is the name of the Compose project and the prefix of its volume and network names.
const Project = "stories"

// Network is the default network of the Compose project.
const Network = Project + "_default"

// Compose runs docker-compose on the repository's Compose file with the additional environment variables in env.
func (e *Engine) Compose(env []string, args ...string) (string, error) {
	return e.run(env, "docker-compose", args...)
}

// PluginDir returns the directory in which the docker command looks for plugins. It may not exist yet.
func (e *Engine) PluginDir() string { return filepath.Join(e.dir, "client", "cli-plugins") }

// Container returns the ID of a service's container, whether it is running or stopped.
func (e *Engine) Container(service string) (string, error) {
	id, err := e.Docker("ps", "--all", "--quiet", "--no-trunc", "--filter=label=com.docker.compose.service="+service)
	if err == nil && (id == "" || strings.Contains(id, "\n")) {
		err = fmt.Errorf("service %s has containers %q, want one", service, id)
	}
	return id, err
}

// Pid returns the process ID of a running container in the tests' PID namespace.
func (e *Engine) Pid(container string) (int, error) {
	s, err := e.Docker("inspect", "--format", "{{.State.Pid}}", container)
	if err != nil {
		return 0, err
	}
	pid, err := strconv.Atoi(s)
	if err == nil && pid == 0 {
		err = fmt.Errorf("container %s is not running", container)
	}
	return pid, err
}

// Iptables runs the host's iptables in a container's network namespace, because the image contains no such tools.
func (e *Engine) Iptables(container string, args ...string) error {
	pid, err := e.Pid(container)
	if err != nil {
		return err
	}
	_, err = e.run(nil, "nsenter", append([]string{"--net=/proc/" + strconv.Itoa(pid) + "/ns/net", "iptables", "-w"}, args...)...)
	return err
}
