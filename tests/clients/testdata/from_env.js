// Connects with fromEnv and the options in its second argument. environment_test.go describes the output.

import { Client } from "holt-client";

const options = JSON.parse(process.argv[3]);
try {
  const client = process.argv[2] === "plain" ? new Client(options) : Client.fromEnv(options);
  console.log((await client.get("/secret")).text);
} catch (error) {
  console.log(error.message);
}
