/** What must work in a project that has installed the package. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { isFromBrowser } from "../../../../src/net/http/browsers.ts";
import { startEtcd } from "../../../../src/testing/exports.ts";
import { freePort } from "../../../support/ports.ts";
import { writeReadmeExample } from "../../../packaging/npm/readme-example.ts";
import type { Project } from "./project.ts";
import { checkSecureCluster } from "./secure-cluster.ts";
import type { Setup } from "./setups.ts";
import { checkTlsFlags } from "./tls-flags.ts";

const IS_WINDOWS = process.platform === "win32";
const REFUSAL = /DISK_UNSUPPORTED/;

/** Stores a key on the disk, and reads it after a restart in a worker thread. */
const EMBEDDING = `
  import { Walnut } from "walnut";
  import { Etcd } from "walnut/client";

  for (const isFirst of [true, false]) {
    const walnut = await Walnut.start({ dataDir: "embedded", worker: !isFirst });
    const etcd = new Etcd(walnut.clientUrls[0]);
    if (isFirst) await etcd.put("greeting", "hello");
    else console.log(await etcd.get("greeting"));
    await etcd.close();
    await walnut.stop();
  }`;

/** A command under `nohup` survives SIGHUP, and so does its job. */
export async function checkHangup(project: Project, { run }: Setup): Promise<void> {
  await using etcd = await startEtcd();
  const job = [
    "lock",
    "a",
    `--endpoints=${etcd.url}`,
    "--",
    "sh",
    "-c",
    "kill -HUP $PPID $$; echo alive",
  ];
  const { stdout } = await project.run([
    "nohup",
    ...run,
    "node_modules/walnut/dist/package/walnut.cjs",
    ...job,
  ]);
  assert.equal(stdout, "alive\n");
}

/** A member must not take the runtime's `fetch` or `WebSocket` for a browser. */
async function checkWebHeaders(project: Project, { run }: Setup): Promise<void> {
  const verdicts: boolean[] = [];
  const server = createServer((request, response) => {
    // Node adds `Sec-Fetch-Mode` only because the address is a loopback address.
    const header = (name: string): string | undefined =>
      name === "sec-fetch-mode" ? undefined : request.headersDistinct[name]?.[0];
    verdicts.push(isFromBrowser({ header, hasLowerCaseHost: request.rawHeaders.includes("host") }));
    response.end();
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  project.write(
    "web.mjs",
    `await fetch("http://127.0.0.1:${port}");
    new WebSocket("ws://127.0.0.1:${port}").onerror = () => process.exit();`,
  );
  try {
    await project.run([...run, "web.mjs"]);
  } finally {
    server.close();
  }
  assert.deepEqual(verdicts, [false, false]);
}

/** By title, in the order in which they run. */
export const CHECKS: Readonly<Record<string, (project: Project, setup: Setup) => Promise<void>>> = {
  "README's test": async (project, { test }) => {
    const { printed } = await project.run([...test, writeReadmeExample(project.folder)]);
    assert.match(printed, /\bpass 1$|\b1 pass/m);
  },

  "fetch and WebSocket are no browser": checkWebHeaders,

  "client commands": async (project, { walnut }) => {
    await using etcd = await startEtcd();
    const run = async (...args: string[]): Promise<string> =>
      (await project.run([...walnut, ...args])).stdout;
    assert.equal(await run("put", "greeting", "hello", `--endpoints=${etcd.url}`), "OK\n");
    assert.equal(await run("get", "greeting", `--endpoints=${etcd.url}`), "greeting\nhello\n");
    await run("snapshot", "save", "saved.db", `--endpoints=${etcd.url}`);
    assert.match(await run("snapshot", "status", "saved.db", "--write-out=json"), /"revision":2,/);
  },

  [IS_WINDOWS ? "Walnut.start refuses" : "Walnut.start"]: async (project, { run }) => {
    project.write("embedding.mjs", EMBEDDING);
    const running = project.run([...run, "embedding.mjs"]);
    if (IS_WINDOWS) await assert.rejects(running, REFUSAL);
    else assert.equal((await running).stdout, "hello\n");
  },

  [IS_WINDOWS ? "the server refuses" : "the server"]: async (project, { walnut }) => {
    const [url, peerUrl] = [
      `http://127.0.0.1:${await freePort()}`,
      `http://127.0.0.1:${await freePort()}`,
    ];
    const urls = [
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      `--listen-peer-urls=${peerUrl}`,
    ];
    const words = [...walnut, "--data-dir=served", ...urls];
    if (IS_WINDOWS) return assert.rejects(project.run(words), REFUSAL);
    const server = project.start(words);
    try {
      while (!server.printed().includes("ready to serve client requests")) {
        assert.equal(await Promise.race([server.ended, sleep(50)]), undefined, server.printed());
      }
      // Loads bcrypt.
      await project.run([...walnut, "user", "add", "alice:secret", `--endpoints=${url}`]);
      assert.match(await (await fetch(`${url}/metrics`)).text(), /^etcd_server_has_leader 1$/m);
    } finally {
      server.stop();
      await server.ended;
    }
    await project.run([...walnut, "doctor", "served"]);
  },

  ...(IS_WINDOWS ? {} : { "a cluster with TLS": checkSecureCluster, "TLS flags": checkTlsFlags }),
};
