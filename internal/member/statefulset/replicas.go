// Package statefulset makes the decisions for members that run as the pods of Kubernetes StatefulSets: whether a pod
// with an empty volume may bootstrap or join a cluster (Pod), and how the membership reaches a new number of replicas
// (Resizer). It does not use the Kubernetes API, and its callers supply the network. docs/design/statefulset.md explains
// why the decisions are safe.
package statefulset

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"holt/httpapi/wire"
	"holt/internal/base/textfile"
)

const (
	// maxVoters and maxMembers repeat the limits of package raftfsm, which does not build for all clients' platforms.
	maxVoters  = 9
	maxMembers = 63
	// maxFileBytes limits the size of a replicas file.
	maxFileBytes = 1 << 10
)

// setPattern matches NAME=COUNT, where NAME is a DNS label.
var setPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^([a-z0-9](?:[-a-z0-9]{0,61}[a-z0-9])?)=([0-9]{1,3})$`)
})

// Set is a StatefulSet, whose pods are named Name-0, Name-1 and so on.
type Set struct {
	Name  string
	Count int
}

func (s Set) pod(ordinal int) string { return s.Name + "-" + strconv.Itoa(ordinal) }

// ordinal returns the number in the name of one of the set's pods. It may be Count or more.
func (s Set) ordinal(pod string) (int, bool) {
	n, err := strconv.Atoi(strings.TrimPrefix(pod, s.Name+"-"))
	return n, err == nil && n >= 0 && s.Name != "" && pod == s.pod(n)
}

// Replicas describes the pods of one cluster. Observers is zero if there is no StatefulSet for observers.
type Replicas struct{ Voters, Observers Set }

// Parse parses NAME=COUNT for the voters, optionally followed by white space and NAME=COUNT for the observers.
func Parse(text string) (Replicas, error) {
	fields := strings.Fields(text)
	if len(fields) == 0 || len(fields) > 2 {
		return Replicas{}, errors.New("expected NAME=COUNT for the voters, optionally followed by NAME=COUNT for the observers")
	}
	var sets [2]Set
	for i, field := range fields {
		match := setPattern().FindStringSubmatch(field)
		if match == nil {
			// The text is not quoted, because it may come from a wrong file with a secret.
			return Replicas{}, fmt.Errorf("word %d is not a StatefulSet and its replicas, such as holt=3", i+1)
		}
		sets[i].Name = match[1]
		sets[i].Count, _ = strconv.Atoi(match[2]) // The pattern allows only a few digits.
	}
	r := Replicas{Voters: sets[0], Observers: sets[1]}
	switch {
	case r.Voters.Count < 1 || r.Voters.Count > maxVoters:
		return Replicas{}, fmt.Errorf("a cluster must have 1 to %d voters, not %d", maxVoters, r.Voters.Count)
	case r.Voters.Count+r.Observers.Count > maxMembers:
		return Replicas{}, fmt.Errorf("a cluster can have at most %d members, including observers", maxMembers)
	case r.Voters.Name == r.Observers.Name:
		return Replicas{}, fmt.Errorf("the voters and the observers need separate StatefulSets, but both are named %s", r.Voters.Name)
	}
	return r, nil
}

// ReadFile parses a file in the format of Parse.
func ReadFile(path string) (Replicas, error) {
	text, err := textfile.ReadText(path, maxFileBytes)
	if err != nil {
		return Replicas{}, err
	}
	r, err := Parse(text)
	if err != nil {
		return Replicas{}, fmt.Errorf("%s: %w", path, err)
	}
	return r, nil
}

// String returns the format of Parse.
func (r Replicas) String() string {
	text := fmt.Sprintf("%s=%d", r.Voters.Name, r.Voters.Count)
	if r.Observers.Name != "" {
		text += fmt.Sprintf(" %s=%d", r.Observers.Name, r.Observers.Count)
	}
	return text
}

// IsVoter reports whether the name is that of a pod in the voters' StatefulSet, regardless of its size.
func (r Replicas) IsVoter(pod string) bool {
	_, ok := r.Voters.ordinal(pod)
	return ok
}

// IsPod reports whether the name is that of a pod in either StatefulSet, regardless of their sizes.
func (r Replicas) IsPod(name string) bool {
	_, observer := r.Observers.ordinal(name)
	return observer || r.IsVoter(name)
}

// CheckPod returns an error unless m is named like a pod of either StatefulSet, and its host names start with its name.
// The addresses of all other pods can then be derived from it.
func (r Replicas) CheckPod(m wire.Member) error {
	if !r.IsPod(m.ID) {
		return fmt.Errorf("%q is not the name of a pod in %s", m.ID, r)
	}
	if !strings.HasPrefix(m.RaftAddr, m.ID+".") || !strings.Contains(m.URL, "://"+m.ID+".") {
		return fmt.Errorf("the host names in %s and %s must start with the pod's name and a dot, as in %s.holt", m.RaftAddr, m.URL, m.ID)
	}
	return nil
}

// Members returns a member for each pod, voters first. Their addresses are derived from model, which must pass CheckPod.
func (r Replicas) Members(model wire.Member) (all []wire.NewMember) {
	for _, set := range []Set{r.Voters, r.Observers} {
		for ordinal := range set.Count {
			name := set.pod(ordinal)
			all = append(all, wire.NewMember{
				ID:       name,
				RaftAddr: name + strings.TrimPrefix(model.RaftAddr, model.ID),
				URL:      strings.Replace(model.URL, "://"+model.ID, "://"+name, 1),
				Voter:    new(set == r.Voters),
			})
		}
	}
	return all
}
