// Package ui tests the web UI as a user would: with the built binary, a real Chromium, clicks and keys.
//
// A Browser is a running Chromium. Each Page opened in it is a tab with its own storage, connections and shared worker,
// as if it were in another user's browser. Page.Tab opens a second tab for the same user.
//
//	m := serve(t, nil)                       // starts an empty member; serveSample(t, nil) adds sample data
//	p := chromium.Open(t, m.URL+"/ui/", ui.Options{})
//	p.See("The tree is empty")               // waits for the text, or fails the test
//	p.Click("button", "Create child")        // finds an element by role and accessible name
//	p.Within("dialog", "Create").Fill("Name", "app")
//	p.Press("Enter")
//	p.Find("treeitem", "app")
//	p.Axe("the tree")                        // checks accessibility with axe-core
//
// Elements are found by their role and by the accessible name that the browser computed, so an element that a test
// cannot find is also inaccessible to a screen reader. A name matches exactly, or else as the leading words of exactly
// one name, or else as a substring of exactly one name. Every method waits for its precondition for up to Patience and
// then fails the test. No method sleeps for a fixed time.
//
// A test also fails if the page logs an error or a warning, throws an exception, leaves a rejected promise unhandled,
// violates its Content Security Policy, or opens a native dialog. A test that provokes one of these on purpose declares
// it with Expect or Answer. Error responses from the server do not fail a test, because the UI is expected to handle
// them.
//
// Each test file covers one topic. The directory screenshots contains the command that takes screenshots.
package ui
