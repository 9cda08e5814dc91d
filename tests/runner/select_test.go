package main

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// selectTests finds the tests that call tier.Integration, and all tests of a package that calls tier.IntegrationPackage.
// It skips hidden directories and files for other systems. An empty selection or a call in a helper is an error.
func TestOnlyMarkedTestsAreSelected(t *testing.T) {
	file := func(source string) *fstest.MapFile { return &fstest.MapFile{Data: []byte("package p; " + source)} }
	root := fstest.MapFS{
		"mixed/a_test.go":       file("func TestMarked() { tier.Integration(t) }; func TestSlow() { tier.Slow(t) }"),
		"plain/a_test.go":       file("func TestPlain() {}"),
		"whole/a_test.go":       file("func TestUnmarked() {}; func helper() {}"),
		"whole/b_test.go":       file("func TestMain() { tier.IntegrationPackage() }"),
		"other/a_plan9_test.go": file("func TestOtherSystem() { tier.Integration(t) }"),
		".cache/a_test.go":      file("func TestCopy() { tier.Integration(t) }"),
	}
	got, err := selectTests(root, "Integration")
	if want := []string{"-run=^(TestMarked|TestUnmarked)$", "./mixed", "./whole"}; err != nil || !slices.Equal(got.arguments(), want) {
		t.Errorf("selectTests = %q, %v, want %q", got.arguments(), err, want)
	}
	if _, err := selectTests(root, "Misspelled"); err == nil {
		t.Error("selectTests(Misspelled) succeeded, want an error because no test matches")
	}
	root["plain/b_test.go"] = file("func startServer() { tier.Integration(t) }")
	if _, err := selectTests(root, "Integration"); err == nil || !strings.Contains(err.Error(), "startServer") {
		t.Errorf("with a mark in a helper, the error is %v, want one that names the helper", err)
	}
}

// Only tests may call tier.Slow and tier.Integration. The runner could not select the callers of a helper that did.
func TestNoHelperOfTheRepositoryHasAMark(t *testing.T) {
	for _, mark := range []string{"Slow", "Integration"} {
		if _, err := selectTests(os.DirFS("../.."), mark); err != nil {
			t.Errorf("selectTests(%q) = %v, want nil", mark, err)
		}
	}
}
