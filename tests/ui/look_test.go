package ui

import "testing"

// openCurl expands the curl commands of the open dialog, or else those of the view.
func openCurl(p *Page) {
	p.t.Helper()
	p.Until("the curl commands are expanded", `{
		const drawer = document.querySelector("dialog[open] details:has(> pre)") || document.querySelector("footer .curl")
		!!drawer && (drawer.open = true)
	}`)
}

// The curl drawer starts closed, and the browser remembers that the user has opened it.
//
//holt:long
func TestTheCurlDrawerStartsClosed(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	p := chromium.Open(t, m.URL+"/ui/#/watches", Options{})
	p.See("No session watches", "Equivalent curl commands")
	p.NotSee("/v1/watches")
	openCurl(p)
	p.Until("the choice is stored", `localStorage.getItem("holt.curl_drawer") === "open"`)
	p.Reload()
	p.See("/v1/watches")
}

// Several lists that cannot be refreshed share one warning above the view, which is removed when the user leaves them.
//
//holt:long
func TestAFailedRefreshIsReportedOnceAtTheTop(t *testing.T) {
	t.Parallel()
	m := serve(t, nil)
	p := chromium.Open(t, m.URL+"/ui/#/watches", Options{})
	p.See("No session watches", "serves 1 stream")
	awaitPreload(p)
	m.Kill()
	p.Until("both lists are marked", `document.querySelectorAll("main .outdated").length === 2`)
	p.Until("there is one warning above the view", `{
		const warnings = [...document.querySelectorAll(".notice")].filter((e) => e.textContent.includes("Not refreshed since"))
		warnings.length === 1 && warnings[0].getBoundingClientRect().bottom <= document.querySelector("main").getBoundingClientRect().top + 1
	}`)
	p.Click("link", "Events")
	p.NotSee("Not refreshed since")
}
