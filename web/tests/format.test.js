import test from "node:test"
import assert from "node:assert/strict"
import { size } from "../static/widgets/format.js"
import { lockEntrySuffix } from "../static/connection/path.js"

test("byte sizes use binary units and whole bytes", () => {
  assert.deepEqual([1, 12.6, 1023, 1536, 1010 * 2 ** 20, 3 * 2 ** 40].map(size), ["1 byte", "13 bytes", "1,023 bytes", "1.5 KiB", "1,010 MiB", "3 TiB"])
})

test("lockEntrySuffix returns a lock entry's kind and number, and nothing for another sequential name", () => {
  const names = ["_c_1f-__READ__0000000001", "3f__rlock__0000000002", "s1-lock-0000000003", "order-0000000004"]
  assert.deepEqual(names.map(lockEntrySuffix), ["READ__0000000001", "rlock__0000000002", "lock-0000000003", ""])
})
