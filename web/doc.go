// Package web is holt's web UI, which shows and edits a cluster's tree in a browser at /ui/. It also shows events, locks,
// sessions, users and the state of the members. The directory static holds the UI itself, codemirror its editor, and tests
// its unit tests. The Go code only embeds and serves those files. docs/design/web-ui.md describes the modules.
//
// The UI needs nothing but the member that serves it. It consists of plain HTML, CSS and ES modules, which are served
// from the embedded directory static exactly as they are written, compressed with gzip if the client accepts it. There
// is no build step, and nothing is loaded from other hosts. Every response carries a Content Security Policy that
// allows only the UI's own scripts, so that the names and data of znodes can never run as code. ETags are derived from
// the content, so an upgrade of the server takes effect at the next page load.
//
// This package knows nothing about the API, which the UI calls over HTTP like any other client. Routing and error
// responses belong to package httpapi.
package web
