package clients

import (
	"testing"

	"holt/tests/harness"
	"holt/tests/tier"
)

// Each program writes the largest value, alone and in a transaction, and reads it back directly and from a watch.
var largeValuePrograms = map[string][]string{
	"python": {"-c", `
import sys, holt
with holt.Client(sys.argv[1], timeout=120) as client, client.watch("/python") as watch:
    for byte in b'\0', b'"', b'\xff':
        value = byte * (16 << 20)
        client.put("/python", value)
        assert client.get("/python").data == value, f"get() did not return the written 16 MiB of {byte}"
        assert next(watch).data == value, f"the event of put() lacks the written 16 MiB of {byte}"
        client.transaction().set("/python", value).commit()
        assert next(watch).data == value, f"the event of the transaction lacks the written 16 MiB of {byte}"
`},
	"typescript": {"--input-type=module", "-e", `
import assert from "node:assert";
import { Client } from "holt-client";
const client = new Client({ endpoints: [process.argv[1]], timeout: 120_000 });
const watch = (await client.watch("/typescript"))[Symbol.asyncIterator]();
for (const byte of [0, 0x22, 0xff]) {
  const value = Buffer.alloc(16 << 20, byte);
  await client.put("/typescript", value);
  assert(value.equals((await client.get("/typescript")).data), "get() did not return the written 16 MiB of the byte " + byte);
  assert(value.equals((await watch.next()).value.data), "the event of put() lacks the written 16 MiB of the byte " + byte);
  await client.transaction().set("/typescript", value).commit();
  assert(value.equals((await watch.next()).value.data), "the event of the transaction lacks the written 16 MiB of the byte " + byte);
}
await client.close();
`},
}

// The Python and TypeScript clients write values of 16 MiB, alone and in a transaction, and receive them intact from a read
// and from a watch.
func TestClientsCarryTheLargestValues(t *testing.T) {
	tier.Long(t)
	requirePackages(t)
	m := bin.NewCluster(t, 1, harness.Env{"HOLT_MAX_DATA_BYTES": "16MiB"}).Start().Members[0]
	for language, args := range largeValuePrograms {
		t.Run(language, func(t *testing.T) {
			interpreter := map[string]string{"python": python(), "typescript": "node"}[language]
			if out, err := command(t, nil, interpreter, append(args, m.URL)...).CombinedOutput(); err != nil {
				t.Errorf("writing and reading values of 16 MiB failed with %v, want success: %.2000s", err, out)
			}
		})
	}
}
