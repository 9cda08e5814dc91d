// Makes one call for each line of its input. document_options_test.go describes the fields.

import { createInterface } from "node:readline";
import { Client } from "holt-client";

let log = "";
const client = new Client({ timeout: 60_000, onWarning: (message) => (log += message) });

async function call({ method, path, body, ...options }) {
  if (method === "read") return client.document(path, options);
  if (method === "ops") {
    const transaction = client.transaction().create(`${path}/created`, body, options);
    await transaction.put(`${path}/put`, body, options).set(`${path}/a`, body, options).commit();
    return {};
  }
  if (method === "writeBack") body = (await client.document(path, options)).value;
  const { changes, warnings, transaction } = await client.putDocument(path, body, options);
  return { changed: changes?.map((change) => change.path), warnings, transaction };
}

for await (const line of createInterface({ input: process.stdin })) {
  const result = await call(JSON.parse(line)).catch(({ code, message }) => ({ code, message }));
  console.log(JSON.stringify({ ...result, log }));
  log = "";
}
await client.close();
