package main

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"holt/tests/peers/report"
)

// describeRun returns the heading of the report: the command, the date, the hardware and the versions.
func describeRun(o *options) []report.Fact {
	facts := []report.Fact{
		{Name: "Command", Value: "`" + o.command + "`"},
		{Name: "Date", Value: time.Now().Format(time.DateOnly)},
		{Name: "Hardware", Value: describeHardware(o.dir)},
	}
	for _, s := range serversOf(o.services) {
		facts = append(facts, report.Fact{Name: s.name, Value: s.version(o)})
	}
	return facts
}

func describeHardware(dataDir string) string {
	model := "unknown model"
	cpuInfo, _ := os.ReadFile("/proc/cpuinfo") // Not every architecture reports a model.
	for line := range strings.Lines(string(cpuInfo)) {
		if name, value, _ := strings.Cut(line, ":"); strings.TrimSpace(name) == "model name" {
			model = strings.TrimSpace(value)
		}
	}
	var system unix.Sysinfo_t
	_ = unix.Sysinfo(&system) // The call fails only for an invalid pointer.
	return fmt.Sprintf("%d CPUs (%s), %.0f GiB of memory, data on %s, %s", runtime.NumCPU(), model,
		float64(system.Totalram)*float64(system.Unit)/(1<<30),
		firstLineOf("findmnt", "--noheadings", "--output", "FSTYPE", "--target", dataDir), firstLineOf("uname", "-srm"))
}

// firstLineOf runs a command and returns the first line of its standard output, or "unknown" if it fails.
func firstLineOf(program string, args ...string) string {
	out, err := exec.Command(program, args...).Output()
	if err != nil {
		return "unknown"
	}
	line, _, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	return line
}
