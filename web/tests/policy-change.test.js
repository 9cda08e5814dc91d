import test from "node:test"
import assert from "node:assert/strict"
import { isBelow } from "../static/connection/path.js"
import { policyChangeWarning } from "../static/tree/actions/policy-change.js"
import { page, serverResponse } from "./fake-app.js"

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
