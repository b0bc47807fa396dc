/**
 * A member tells browsers from programs by their headers, which change between releases. So the
 * real programs call it here, by a host name and without TLS, as in a Compose file.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import { walnut } from "../../support/binaries.ts";
import { TestServers } from "../../support/servers.ts";
import { run, skipWithout } from "../../support/tools.ts";

/** Replaces the name server of a Node program: every name is the loopback address. */
const LOOPBACK_LOOKUP = `
  import dns from "node:dns";
  dns.lookup = (name, options, done) => done(null, [{ address: "127.0.0.1", family: 4 }]);`;

/** Calls the member at `MEMBER_HOST` with the APIs that Node shares with browsers. */
const CALLS_OF_A_PROGRAM = `
  const host = process.env.MEMBER_HOST;
  const metrics = await fetch("http://" + host + "/metrics");
  console.log("metrics: " + metrics.status);
  const range = await fetch("http://" + host + "/v3/kv/range", { method: "POST", body: '{"key":"YQ=="}' });
  console.log("range: " + range.status);
  const socket = new WebSocket("ws://" + host + "/v3/watch");
  const { type } = await new Promise((resolve) => {
    socket.onopen = resolve;
    socket.onerror = resolve;
  });
  console.log("websocket: " + type);
  process.exit();`;

async function startMember(t: TestContext) {
  const servers = TestServers.for(t);
  const { client, memberConfig } = await servers.start(walnut(), await servers.memberConfig());
  return { client, folder: servers.folder, host: `member.test:${memberConfig.clientPort}` };
}

test("Node's fetch and WebSocket are served under a host name", async (t) => {
  const { host } = await startMember(t);
  const program = ["--input-type=module", "--eval", LOOPBACK_LOOKUP + CALLS_OF_A_PROGRAM];
  const { stdout, stderr } = await run(process.execPath, program, { env: { MEMBER_HOST: host } });
  assert.equal(stdout, "metrics: 200\nrange: 200\nwebsocket: open\n", stderr);
});

test(
  "Chromium is rejected under a host name",
  { skip: skipWithout("chromium", "chromium") },
  async (t) => {
    const { client, folder, host } = await startMember(t);
    // The page uses the language of Node. Chromium lets no page change its `User-Agent`.
    const page = `
    <script type="module">
      const put = { method: "POST", body: '{"key":"YQ=="}', headers: { "accept-language": "*" } };
      await fetch("http://${host}/v3/kv/put", { ...put, mode: "no-cors" });
      document.title = "posted";
    </script>`;
    const site = createServer((_request, response) => {
      response.setHeader("content-type", "text/html").end(page);
    });
    site.listen(0, "127.0.0.1");
    await once(site, "listening");
    t.after(() => site.close());

    const open = async (url: string): Promise<string> => {
      const { stdout } = await run("chromium", [
        "--headless",
        "--no-sandbox",
        "--disable-gpu",
        "--no-proxy-server",
        "--host-resolver-rules=MAP member.test 127.0.0.1, MAP site.test 127.0.0.1, MAP * ~NOTFOUND",
        `--user-data-dir=${join(folder, "profile")}`,
        "--virtual-time-budget=10000",
        "--dump-dom",
        url,
      ]);
      return stdout;
    };
    assert.match(await open(`http://${host}/metrics`), /a browser may not use this host name/);
    assert.match(
      await open(`http://site.test:${(site.address() as AddressInfo).port}`),
      /<title>posted/,
    );
    assert.equal(await client.put("first", "write"), 2, "the page has written nothing");
  },
);
