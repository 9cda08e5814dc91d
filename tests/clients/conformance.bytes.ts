// Checks that a client that @hey-api/openapi-ts generated from openapi.yaml stores bytes as they are, without any setting.
// The argument is the URL of a member.
import { client } from "./hey-api/client.gen.js";
import * as holt from "./hey-api/sdk.gen.js";

declare const process: { argv: string[] };

client.setConfig({ baseUrl: process.argv[2], throwOnError: true });

async function expectBytes(subject: string, got: Blob, want: Blob): Promise<void> {
	const actual = new Uint8Array(await got.arrayBuffer()).join();
	const expected = new Uint8Array(await want.arrayBuffer()).join();
	if (actual !== expected) throw new Error(`${subject} has the bytes [${actual}], want [${expected}]`);
}

// The generated type describes only the JSON form of a response.
async function read(path: string): Promise<Blob> {
	return (await holt.getZnode({ path: { path } })).data as unknown as Blob;
}

const values = {
	text: new Blob(["blue"]),
	json: new Blob(['{ "colour": "grün" }\n']),
	empty: new Blob([]),
	binary: new Blob([Uint8Array.from({ length: 256 }, (_, i) => i)]),
};

for (const [name, body] of Object.entries(values)) {
	const path = `bytes/${name}`;
	await holt.postZnode({ path: { path }, query: { parents: "true" }, body });
	await expectBytes(path, await read(path), body);

	await holt.putZnode({ path: { path }, headers: { "If-Match": "0" }, body: await read(path) });
	await expectBytes(`${path}, written back,`, await read(path), body);

	const item = await holt.postItem({ path: { path: "bytes/jobs" }, body });
	await expectBytes(`the ${name} item`, await read(item.data!.path.slice(1)), body);
}

const exported = await holt.getTree({ path: { path: "bytes" }, query: { include: ["data"] } });
await holt.putTree({ path: { path: "copy" }, body: exported.data as unknown as Blob });
await expectBytes("the imported value", await read("copy/binary"), values.binary);

async function lock() {
	const session = await holt.postSession();
	return holt.postLock({ path: { path: "bytes/lock" }, headers: { "Holt-Session": session.data!.id }, throwOnError: false });
}
await lock();
const busy = await lock();
if (busy.error?.code !== "locked") throw new Error(`a busy lock returned ${JSON.stringify(busy.error ?? busy.data)}, want the code locked`);
console.log("hey-api: bytes are stored unchanged");
