/** The option `autopilot` of `Walnut.start`, and what the ports of such a member answer. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import { Etcd3 } from "etcd3";
import { until } from "../../src/base/test-support/until.ts";
import { AuthDefinition, Client, PutRequest } from "../../src/client/exports.ts";
import type * as source from "../../src/embedding/exports.ts";
import { freePort } from "../support/ports.ts";

const { Walnut } = createRequire(import.meta.url)("walnut") as typeof source;

const QUICK = {
  unsafeNoFsync: true,
  auth: { bcryptCost: 4 },
  member: { heartbeatMs: 20, electionMs: 200 },
  autopilot: true,
  listenClientUrls: "http://127.0.0.1:0",
};

function folderFor(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "walnut-autopilot-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  t.mock.method(process, "emitWarning", () => undefined); // of waits, on a slow host
  return folder;
}

const freeUrl = async (): Promise<string> => `http://127.0.0.1:${await freePort()}`;
const bytes = (text: string): Uint8Array => Buffer.from(text);

async function page(url: string, headers: Record<string, string> = {}): Promise<string> {
  const response = await fetch(url, { headers });
  return `${response.status} ${await response.text()}`;
}

for (const worker of [false, true]) {
  test(`${worker ? "in a worker thread" : "in this thread"}: a removed member that is listed comes back as the same Walnut`, async (t) => {
    const folder = folderFor(t);
    const initialCluster = { a: await freeUrl(), b: await freeUrl() };
    const options = (name: string): source.WalnutOptions => ({
      ...QUICK,
      name,
      initialCluster,
      dataDir: join(folder, name),
    });
    const failures: unknown[] = [];
    const events: string[] = [];
    const [a, b] = await Promise.all([
      Walnut.start({ ...options("a"), member: { ...QUICK.member, strictReconfigCheck: false } }),
      Walnut.start({
        ...options("b"),
        worker,
        autopilot: { leaderPriority: 2 },
        onFailure: (error) => failures.push(error),
        // Right after its own start: it may be elected before that of `a` ends.
      }).then((b) =>
        b.on("elected", () => events.push("elected")).on("deposed", () => events.push("deposed")),
      ),
    ]);
    try {
      await until(
        () => events.at(-1) === "elected" && a.leader?.name === "b",
        "b leads, by its priority",
      );
      await b.client.put("kept", "1");
      const formerId = b.memberId;
      events.length = 0;
      // The leader may stop before it answers.
      await a.client.client
        .memberRemove(formerId)
        .catch((error: unknown) => t.diagnostic(String(error)));
      await until(
        () => b.memberId !== formerId && b.isLeader && events.at(-1) === "elected",
        "b leads again",
      );
      assert.deepEqual(events.slice(0, 2), ["deposed", "elected"]);
      assert.equal(await b.client.get("kept"), "1");
      const metrics = await page(`${b.clientUrls[0]}/metrics`);
      assert.match(
        metrics,
        /walnut_autopilot_actions_total\{action="set-aside",part="members"\} 1/,
      );
      assert.deepEqual(metrics.match(/^etcd_server_id.*/gm), [
        `etcd_server_id{server_id="${b.memberId.toString(16)}"} 1`,
      ]);
      assert.deepEqual(failures, []);
    } finally {
      await b.stop();
      await a.stop();
    }
  });
}

test("a waiting member is alive, not ready, says why, and sends clients on; the signal ends it", async (t) => {
  const folder = folderFor(t);
  const [url, metricsUrl] = [await freeUrl(), await freeUrl()];
  const cancel = new AbortController();
  const start = Walnut.start({
    ...QUICK,
    dataDir: join(folder, "a"),
    name: "a",
    initialCluster: { a: await freeUrl(), b: await freeUrl() },
    listenClientUrls: url,
    listenMetricsUrls: metricsUrl,
    signal: cancel.signal,
  });
  const ended = assert.rejects(start, /enough/);
  const other = await Walnut.start({
    dataDir: join(folder, "other"),
    unsafeNoFsync: true,
    listenClientUrls: "http://127.0.0.1:0",
  });
  const client = new Client({
    endpoints: [url, ...other.clientUrls],
    dialTimeoutMs: 30_000,
    callTimeoutMs: 30_000,
  });
  try {
    await until(
      async () => (await page(`${url}/readyz`).catch(String)).includes("no response from b."),
      "it waits",
    );
    for (const base of [url, metricsUrl]) {
      assert.match(await page(`${base}/livez`), /^200 ok/);
      assert.match(
        await page(`${base}/readyz`),
        /^503 \[-\]autopilot failed: the member waits \(no-answer\)/,
      );
      assert.match(
        await page(`${base}/health`),
        /^503 \{"health":"false","reason":"the member waits/,
      );
      assert.match(
        await page(`${base}/metrics`),
        /walnut_autopilot_waits_total\{cause="no-answer",part="members"\} [1-9]/,
      );
      assert.match(
        await page(`${base}/walnut/autopilot`),
        /^200 \{"name":"a",.*"isServing":false.*no response from b/,
      );
    }
    const range = (agent: string): Promise<Response> =>
      fetch(`${url}/v3/kv/range`, { method: "POST", body: "{}", headers: { "user-agent": agent } });
    await assert.rejects(range("Patroni/3.0.2"), /fetch failed/);
    const refusal = await range("curl/7.88.1");
    assert.match(
      `${refusal.status} ${await refusal.text()}`,
      /^503 \{"code":14,.*no response from b/,
    );
    assert.match(await page(`${url}/version`), /^503 /);
    const etcd3 = new Etcd3({ hosts: [url, ...other.clientUrls] });
    t.after(() => etcd3.close());
    for (const key of ["a", "b", "c"]) await etcd3.put(key).value("1");
    await assert.rejects(client.status(url), { status: 14, text: /no response from b/ });
    for (const key of ["1", "2"]) await client.put(PutRequest.create({ key: bytes(key) }));
    assert.doesNotMatch(await page(`${other.clientUrls[0]}/metrics`), /autopilot/);
    assert.match(await page(`${other.clientUrls[0]}/walnut/autopilot`), /^404/);
  } finally {
    client.close();
    cancel.abort(new Error("enough"));
    await other.stop();
  }
  await ended;
  await assert.rejects(fetch(`${metricsUrl}/livez`));
});

test("with authentication on, only a user reads the reasons in the journal", async (t) => {
  await using walnut = await Walnut.start({ ...QUICK, dataDir: folderFor(t) });
  const { client } = walnut.client;
  const journal = `${walnut.clientUrls[0]}/walnut/autopilot`;
  const root = { name: "root", password: "secret" };
  const { userAdd, userGrantRole, authEnable, authenticate } = AuthDefinition.methods;
  assert.match(
    await page(journal),
    /"name":"found","reason":"all listed members are empty: default"/,
  );
  await client.auth(userAdd, userAdd.requestType.create(root));
  await client.auth(userGrantRole, { user: "root", role: "root" });
  await client.auth(authEnable, {});
  for (const headers of [{}, { authorization: "wrong" }] as Record<string, string>[]) {
    assert.match(
      await page(journal, headers),
      /^200 \{"parts":.*"name":"found"\}\],"waits":\[\]\}$/,
    );
  }
  const { token } = await client.auth(authenticate, root);
  assert.match(await page(journal, { authorization: token }), /all listed members are empty/);
});

test("options that contradict autopilot are rejected", async (t) => {
  const dataDir = folderFor(t);
  const membersFile = join(dataDir, "members");
  const initialCluster = { default: await freeUrl(), b: await freeUrl() };
  writeFileSync(membersFile, "");
  const cases: [Partial<source.WalnutOptions>, RegExp][] = [
    [{ autopilot: ["spice" as "space"] }, /"spice" is not a part/],
    [{ autopilot: "yes" as unknown as true }, /must be true, false, a list of parts or an object/],
    [{ initialCluster, listenPeerUrls: [] }, /without a peer port/],
    [{ autopilot: { membersFile } }, /without a peer port/],
    [{ autopilot: { membersFile }, initialCluster }, /both list the members/],
    [
      { autopilot: { rootPasswordFile: join(dataDir, "missing") } },
      /--autopilot-root-password-file: .*missing/,
    ],
  ];
  for (const [options, message] of cases) {
    await assert.rejects(Walnut.start({ ...QUICK, dataDir, ...options }), {
      code: "OPTIONS_INVALID",
      message,
    });
  }
});
