/** Workers of `node:cluster` share the sockets that they listen on, unless a listener is exclusive. */
import assert from "node:assert/strict";
import cluster from "node:cluster";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { TestServers } from "../support/servers.ts";

const WORKER = `
import { Walnut } from ${JSON.stringify(new URL("../../src/embedding/exports.ts", import.meta.url).href)};
process.send(await Walnut.start(JSON.parse(process.env.OPTIONS)).then(({ clientUrls }) => clientUrls[0], String));
`;

test("each worker has a port of its own, and cannot take that of another", async (t) => {
  const { folder } = TestServers.for(t);
  const exec = join(folder, "worker.mjs");
  writeFileSync(exec, WORKER);
  cluster.setupPrimary({ exec, execArgv: [], silent: true });
  const start = async (name: string, options = {}): Promise<string> => {
    const worker = cluster.fork({
      OPTIONS: JSON.stringify({ dataDir: join(folder, name), ...options }),
    });
    return ((await once(worker, "message")) as [string])[0];
  };
  try {
    const urls = await Promise.all(
      ["a", "b"].map((name) => start(name, { listenClientUrls: "http://127.0.0.1:0" })),
    );
    for (const url of urls) assert.match(url, /^http:/);
    assert.notEqual(urls[0], urls[1]);
    assert.match(await start("c", { listenClientUrls: [urls[0]] }), /in use/);
  } finally {
    const workers = Object.values(cluster.workers!).map((worker) => worker!.process);
    await Promise.all(
      workers.map((each) => {
        each.kill("SIGKILL");
        return once(each, "exit");
      }),
    );
  }
});
