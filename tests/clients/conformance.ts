// Uses a client that was generated from openapi.yaml against a member, whose URL is the argument.
import createClient from "openapi-fetch";
import type { paths } from "./api.js";

declare const process: { argv: string[] };

const holt = createClient<paths>({ baseUrl: process.argv[2] });
// openapi-fetch does not know the specification at run time, and would encode every body as JSON.
const raw = { bodySerializer: (body: unknown) => body as BodyInit, headers: { "Content-Type": "application/octet-stream" } };

function is(what: string, got: unknown, want: unknown): void {
	if (JSON.stringify(got) !== JSON.stringify(want)) throw new Error(`${what}: ${JSON.stringify(got)}, not ${JSON.stringify(want)}`);
}

async function main(): Promise<void> {
	const greeting = { path: "typescript/greeting" };
	const made = await holt.PUT("/v1/znodes/{path}", { params: { path: greeting, query: { parents: "true" } }, body: "hello", ...raw });
	is("made", [made.data?.path, made.data?.stat.version], ["/typescript/greeting", 0]);
	const read = await holt.GET("/v1/znodes/{path}", { params: { path: greeting }, parseAs: "text" });
	is("read", read.data, "hello");
	const late = await holt.PUT("/v1/znodes/{path}", { params: { path: greeting, header: { "If-Match": "7" } }, body: "late", ...raw });
	is("a late write", [late.response.status, late.error?.code], [412, "bad_version"]);
	const list = await holt.GET("/v1/children/{path}", { params: { path: { path: "typescript" } } });
	is("children", list.data?.children, ["greeting"]);

	const opened = await holt.POST("/v1/sessions", { params: { query: { timeout: "30s" } } });
	const session = opened.data!;
	const mine = await holt.POST("/v1/znodes/{path}", {
		params: { path: { path: "typescript/me" }, query: { mode: "ephemeral" }, header: { "Holt-Session": session.id } },
	});
	is("an ephemeral", mine.data?.stat.ephemeral_owner, session.owner);
	const lock = (id: string) => holt.POST("/v1/locks/{path}", { params: { path: { path: "typescript/lock" }, header: { "Holt-Session": id } } });
	is("a free lock", (await lock(session.id)).data?.held, true);
	const busy = await lock((await holt.POST("/v1/sessions")).data!.id);
	is("a busy lock", [busy.response.status, busy.error?.code, busy.error?.position], [423, "locked", 1]);
	await holt.DELETE("/v1/sessions/{id}", { params: { path: { id: session.id } } });
	const gone = await holt.GET("/v1/znodes/{path}", { params: { path: { path: "typescript/me" } } });
	is("it is gone", gone.error?.code, "no_node");

	const config = { path: "typescript/config" };
	const applied = await holt.PUT("/v1/documents/{path}", { params: { path: config, query: { values: "typed" } }, body: { pin: "1234", port: 1 } });
	is("the transaction of a document", applied.data?.transaction, applied.data!.zxid);
	await holt.PATCH("/v1/documents/{path}", { params: { path: config }, body: { base: { port: 1 }, document: { port: 2 } } });
	const document = await holt.GET("/v1/documents/{path}", { params: { path: config } });
	is("a document", [document.data?.pin, document.data?.port], ["1234", 2]);

	const jobs = { path: "typescript/jobs" };
	const added = await holt.POST("/v1/queues/{path}", { params: { path: jobs }, body: "sweep", ...raw });
	const claim = (await holt.POST("/v1/claims/{path}", { params: { path: jobs, query: { ttl: "1m" } } })).data!;
	is("a claim", [claim.id, claim.data], [added.data?.id, "sweep"]);
	const item = { path: claim.path.slice(1) };
	const finished = await holt.DELETE("/v1/queues/{path}", { params: { path: item, query: { fencing_token: claim.fencing_token } } });
	is("a finished item", finished.response.status, 204);

	const txn = await holt.POST("/v1/txn", { body: { ops: [{ op: "delete", path: "/typescript", recursive: true }] } });
	is("a transaction", txn.data?.results[0].op, "delete");
	console.log("typescript: as the contract says");
}

await main();
