import test from "node:test"
import assert from "node:assert/strict"
import { isBelow } from "../static/connection/path.js"
import { policyChangeWarning } from "../static/tree/actions/policy-change.js"
import { errorResponse, page, serverResponse } from "./fake-app.js"

test("policyChangeWarning warns if a copy puts any znode under a different access policy", async (t) => {
  const policies = ["/pay", "/pay/a/secret", "/pay/c/open"]
  const { app } = page(t, (_, url) => {
    if (url.pathname !== "/v1/whoami") return serverResponse(5, { policies: policies.filter((p) => isBelow(p, url.pathname.slice("/v1/policies".length))).map((path) => ({ path })) })
    const path = policies.findLast((p) => isBelow(url.searchParams.get("path"), p))
    return serverResponse(5, { access: { policy: path && { path } } })
  })
  for (const [paths, to, want] of [
    [["/pay/x", "/pay/x/y"], "/pay/z", /^$/],
    [["/x"], "/payroll", /^$/],
    [["/pay/x", "/pay/x/y"], "/x", /under the policy of \/pay, but \/x would be under no policy.* 2 znodes/],
    [["/x"], "/pay/x", /under no policy, but \/pay\/x would be under the policy of \/pay\./],
    [["/pay/a", "/pay/a/secret"], "/pay/b", /^\/pay\/a\/secret is under the policy of \/pay\/a\/secret.* 1 znode\./],
    [["/pay/x", "/pay/x/open"], "/pay/c", /would be under the policy of \/pay\/c\/open/],
  ]) assert.match(await policyChangeWarning(app.api, paths, paths[0], to), want, `${paths[0]} to ${to}`)
})

test("policyChangeWarning accepts another policy only if it is known to have the same entries", async (t) => {
  const entry = (id, scheme = "user") => ({ scheme, id, perms: "cdrw" })
  const [ann, bob, masked] = [entry("ann"), entry("bob"), entry("ann:x", "digest")]
  for (const [a, b, warns] of [
    [[ann, bob], [bob, ann], false],
    [[ann], [ann, bob], true],
    [[ann], [{ ...ann, perms: "r" }], true],
    [[masked], [masked], true],
    [null, null, true], // The caller may not read them.
  ]) {
    const { app } = page(t, (_, url) => {
      const asked = url.searchParams.get("path") ?? url.pathname.slice("/v1/policies".length)
      const policy = asked.startsWith("/a") ? { path: "/a", acl: a } : { path: "/b", acl: b }
      if (url.pathname === "/v1/whoami") return serverResponse(5, { access: { policy: { path: policy.path } } })
      if (url.searchParams.has("all")) return serverResponse(5, { policies: policy.acl && asked === policy.path ? [policy] : [] })
      return policy.acl ? serverResponse(5, policy) : errorResponse(5, 403, "no_auth")
    })
    for (const below of ["", "/app"]) {
      const warning = await policyChangeWarning(app.api, [`/a${below}/key`], `/a${below}`, `/b${below}`)
      assert.equal(!!warning, warns, JSON.stringify([a, b, below, warning]))
    }
  }
})
