import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import * as https from "node:https";
import { connect, type Socket } from "node:net";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { TestAuthority } from "../../../net/tls/test-support/authority.ts";
import { type ConnectionSetup, secureAgent } from "./agents.ts";

/** Runs in its own thread, so that it answers while the client's thread is blocked. */
const SERVER = `
  const { parentPort, workerData } = require("node:worker_threads");
  const server = require("node:https").createServer(workerData, (request, response) => response.end());
  server.listen(0, "127.0.0.1", () => parentPort.postMessage(server.address().port));`;

test("a request succeeds if the server responds to the handshake before the client runs again", async (t) => {
  const { certificate, key } = TestAuthority.for(t).issue();
  const workerData = {
    cert: readFileSync(certificate.path, "utf8"),
    key: readFileSync(key.path, "utf8"),
  };
  const server = new Worker(SERVER, { eval: true, workerData });
  t.after(() => server.terminate());
  const [port] = (await once(server, "message")) as [number];
  const setup: ConnectionSetup = {
    openSocket: async (): Promise<Socket> => {
      const socket = connect(port, "127.0.0.1");
      await once(socket, "connect");
      // Like a busy host, which takes the processor away between the agent's work and the
      // request's.
      process.nextTick(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300));
      return socket;
    },
    onSecured: () => undefined,
  };
  const request = https
    .request({ port, agent: secureAgent(), rejectUnauthorized: false, ...setup })
    .end();
  const [response] = (await once(request, "response")) as [IncomingMessage];
  response.resume();
  assert.equal(response.statusCode, 200);
});
