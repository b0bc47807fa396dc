/**
 * The live views in a real browser, against three members of Walnut and of real etcd. `npm run
 * bench -- page` measures the times.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { promisify } from "node:util";
import { generateIdentity } from "age-encryption";
import { shellWord } from "../../../src/base/display/shell-word.ts";
import { CREDENTIAL, HTML } from "../../../src/tools/explorer/test-support/sample-keys.ts";
import { readSamples } from "../../../src/readers/kubernetes/test-support/samples.ts";
import { reference, walnut } from "../../support/binaries.ts";
import { Cluster } from "../../support/cluster.ts";
import { freePort } from "../../support/ports.ts";
import { TestServers } from "../../support/servers.ts";
import { Chromium } from "./chromium.ts";
import { checkHarmless, checkWidths, contains, idOf } from "./expressions.ts";
import { shows } from "./visibility.ts";
import { startOpen } from "./open-command.ts";

const browser = await Chromium.start();
after(() => browser.close());

const ANSWERING = "document.querySelectorAll('.members .size .meter').length";
const HAS_INCOMPLETE_CHECK = "document.querySelector('.checks .neutral') !== null";

for (const binary of [walnut(), reference()]) {
  test(`${binary.name}: a new key appears, a killed member shows, and the page recovers when it returns`, async (t) => {
    const cluster = await Cluster.start(TestServers.for(t), [binary, binary, binary]);
    // The page is given one member, and that one is killed.
    const [named, other] = cluster.others(await cluster.leader());
    const open = await startOpen(`--endpoints=http://${named!.address}`);
    t.after(() => open.stop());
    const page = await browser.open(open.url);
    await page.until(
      `${ANSWERING} === 3 && ${shows(".members .badge", "leader")} && ${contains(".checks li", "quorum")}`,
    );
    await page.until(
      shows("main", binary.name === reference().name ? "no figures by client" : "No other client"),
    );
    await checkWidths(page, "cluster");

    await page.tabTo('a[href="#/browse"]');
    await page.press("Enter");
    await page.until(shows("main", "There are no keys here."));
    await other!.client.put("first", "1");
    await page.until(`${shows(".listing a", "first")} && ${shows(".feed li", "created")}`);
    await page.tabTo(".listing a");
    await other!.client.put(HTML, HTML);
    await other!.client.put("first", HTML);
    await page.until(`${shows(".listing a", "<script>")} && ${contains(".preview", HTML)}`);
    assert.equal(
      await page.evaluate("document.activeElement.textContent"),
      "first",
      "the focus stays on its row",
    );

    await named!.kill();
    await other!.client.put("second", "2");
    await page.until(`${shows(".listing a", "second")} && ${shows("#as-of", "Live")}`);
    await checkWidths(page, "keys");
    await page.evaluate(`location.hash = "#/cluster"`);
    await page.until(
      `${shows("h1", `${named!.name} does not respond`)} && ${shows(".finding", named!.name)}`,
    );
    assert.equal(await page.evaluate(ANSWERING), 2);
    await page.until(
      `${shows(".scope", `${named!.name} could not be checked`)} && ${HAS_INCOMPLETE_CHECK}`,
    );
    await page.until(shows(".finding > .commands", `Start ${named!.name}`));
    await page.until(
      `${contains("details:not([open])", "member remove")} && ${contains("details:not([open]) .checks", "quorum")}`,
    );
    await checkWidths(page, "cluster with a finding");
    await cluster.restart(named!);
    await page.until(
      `${ANSWERING} === 3 && !document.querySelector('.down') && !${contains(".finding", "not respond")}`,
    );

    const lease = 0x1234n;
    const secret = JSON.stringify({
      kind: "Secret",
      apiVersion: "v1",
      data: { token: CREDENTIAL },
    });
    await page.evaluate(`location.hash = "#/versions?key=${idOf("app/token")}"`);
    await page.until(shows("main", "There is no such key now"));
    await other!.client.call("LeaseGrant", { ID: lease, TTL: 3000 });
    await other!.client.call("Put", {
      key: Buffer.from("app/token"),
      value: Buffer.from(secret),
      lease,
    });
    await page.until(
      `${shows(".token-name", "apiVersion")} && ${shows(".lease", " min ")} && ${contains(".undo", "the key stays")} && !document.querySelector(".undo pre")`,
    );
    assert.equal(
      await page.evaluate(`document.body.textContent.includes(${JSON.stringify(CREDENTIAL)})`),
      false,
    );
    await page.tabTo("article .code button");
    await page.press("Enter");
    await page.until("/Copied|Selected/.test(document.activeElement.textContent)");
    await checkWidths(page, "a key");
    await page.evaluate(`location.hash = "#/leases"`);
    await page.until(
      `${shows(".leases", "0000000000001234")} && ${shows(".leases a", "app/token")}`,
    );
    await checkWidths(page, "leases");

    await page.tabTo("#key");
    await page.send("Input.insertText", { text: "ECON" });
    await page.press("Enter");
    await page.until(
      `${shows(".found mark", "econ")} && ${shows(".lead", "1 match among all 4 keys")}`,
    );
    await page.evaluate(`location.hash = "#/keys"`);
    await page.until(`document.querySelector("a.tile") && ${shows("#as-of", "Copy as of")}`);
    await checkHarmless(page, open.url);
  });
}

test("the quota card shows use against limit, the fullest prefix first, and follows the writes", async (t) => {
  const servers = TestServers.for(t);
  const file = join(servers.folder, "quotas");
  writeFileSync(file, "/apps/*/=1kB\n/shop/=1MiB\n");
  const flags = [`--prefix-quota-file=${file}`];
  const { client, address } = await servers.start(walnut(), await servers.memberConfig(), {
    flags,
  });
  const fill = (key: string, bytes: number): Promise<number> =>
    client.put(key, "x".repeat(bytes - key.length - 64));
  await fill("/apps/<img src=x>/a", 100);
  await fill("/shop/a", 2 ** 19);
  const open = await startOpen(`--endpoints=http://${address}`);
  t.after(() => open.stop());
  const page = await browser.open(`${open.url}#/cluster`);
  await page.until(shows(".quotas th", "/shop/"));
  const rows = `[...document.querySelectorAll(".quotas tr[data-id]")].map((row) =>
    [...[...row.cells].map((cell) => cell.textContent), row.querySelector(".meter").className].join("|"))`;
  const shop = "/shop/|512 KiB of 1.0 MiB|50 %|meter good";
  assert.deepEqual(await page.evaluate(rows), [
    shop,
    "/apps/<img src=x>/|100 B of 1.0 kB|10 %|meter good",
  ]);
  await fill("/apps/<img src=x>/b", 900);
  await page.until(shows(".quotas td", "100 %"));
  assert.deepEqual(await page.evaluate(rows), [
    "/apps/<img src=x>/|1.0 kB of 1.0 kB|100 %|meter critical",
    shop,
  ]);
  await checkWidths(page, "cluster with quotas");
  await checkHarmless(page, open.url);
});

test("the mark of the backup is green only while the doctor's check passes", async (t) => {
  const servers = TestServers.for(t);
  const [store, identity] = [join(servers.folder, "store"), join(servers.folder, "identity")];
  mkdirSync(store);
  writeFileSync(identity, await generateIdentity(), { mode: 0o600 });
  const flags = [`--backup-url=file://${store}`, `--backup-identity-file=${identity}`];
  const { client, address } = await servers.start(walnut(), await servers.memberConfig(), {
    flags,
  });
  await client.put("key", "value");
  const open = await startOpen(`--endpoints=http://${address}`);
  t.after(() => open.stop());
  const page = await browser.open(`${open.url}#/cluster`);
  await page.until(shows(".figure .badge.good", "current"));
  renameSync(store, `${store}.away`);
  // An idle member looks at its store every 30 s, and the page runs its checks every 10 s, so the
  // usual wait is too short.
  const hasFinding = `${shows(".finding", "The backup fails")} || ${shows(".finding", "The backup storage no longer has")}`;
  await page.until(hasFinding, undefined, 90_000);
  assert.equal(await page.evaluate("document.querySelector('.figure .badge.good')"), null);
  await page.until(
    `${shows(".figure .badge", "see the findings")} && ${shows("summary", "not run: hashes")}`,
  );
  await checkWidths(page, "cluster with a lost backup");
  await checkHarmless(page, open.url);
});

test("with TLS and client certificates, the page has all members of a mixed cluster, and their keys", async (t) => {
  const servers = TestServers.for(t);
  const { authority, certificate, key } = servers.peerTls();
  const urls: string[] = [];
  const cluster = await Cluster.start(servers, [walnut(), reference(), walnut()], {
    // The plain port is for this test's writes. It is not advertised.
    placement: async ({ clientPort }) => {
      const url = `https://127.0.0.1:${await freePort()}`;
      urls.push(url);
      const listen = [
        `--listen-client-urls=http://127.0.0.1:${clientPort},${url}`,
        `--advertise-client-urls=${url}`,
      ];
      const tls = [
        `--trusted-ca-file=${authority}`,
        `--cert-file=${certificate}`,
        `--key-file=${key}`,
      ];
      return { flags: [...listen, ...tls, "--client-cert-auth"] };
    },
  });
  const open = await startOpen(
    `--endpoints=${urls[0]}`,
    `--cacert=${authority}`,
    `--cert=${certificate}`,
    `--key=${key}`,
  );
  t.after(() => open.stop());
  const page = await browser.open(open.url);
  await page.until(`${ANSWERING} === 3 && ${contains(".checks li", "quorum")}`);
  // The card leaves out a client that mostly asks for the status, as this one has done so far.
  const { client } = cluster.members[2]!;
  await page.until(shows(".clients", "DeleteRange"), () =>
    client.call("DeleteRange", { key: Buffer.from("absent") }),
  );
  await page.evaluate(`location.hash = "#/browse"`);
  await page.until(shows("main", "There are no keys here."));
  await (await cluster.leader()).client.put("first", "1");
  await page.until(`${shows(".listing a", "first")} && ${shows(".feed li", "created")}`);
  await page.evaluate(`location.hash = "#/keys"`);
  await page.until(`document.querySelector("a.tile") && ${shows("#as-of", "Copy as of")}`);
  await checkWidths(page, "sizes");
  const [killed] = cluster.others(await cluster.leader());
  await killed!.kill();
  await page.evaluate(`location.hash = "#/cluster"`);
  await page.until(
    `${shows(".scope", `${killed!.name} could not be checked`)} && ${HAS_INCOMPLETE_CHECK}`,
  );
  await checkHarmless(page, open.url);
});

test("a member that hangs delays no other row, and the undo command of a deletion brings the key back", async (t) => {
  const servers = TestServers.for(t);
  const cluster = await Cluster.start(servers, [walnut(), walnut(), walnut()]);
  const leader = await cluster.leader();
  const [hung] = cluster.others(leader);
  // No timeout ends a question to the member that hangs.
  const open = await startOpen(
    `--endpoints=http://${leader.address}`,
    "--command-timeout=1h",
    "--dial-timeout=1h",
  );
  t.after(() => open.stop());
  const page = await browser.open(open.url);
  await page.until(`${ANSWERING} === 3`);
  const key = '-it\'s $(a) \u001b[2J\n"key"';
  process.kill(hung!.server.pid, "SIGSTOP");
  try {
    await page.until(shows("h1", `${hung!.name} does not respond`));
    await page.until(shows(".figure", `revision ${await leader.client.put(key, "old")}`));
  } finally {
    process.kill(hung!.server.pid, "SIGCONT");
  }
  await page.until(`${ANSWERING} === 3`);

  await page.evaluate(`location.hash = "#/browse"`);
  await page.until(shows(".listing a", String.raw`\x1b[2J\n`));
  await leader.client.call("DeleteRange", { key: Buffer.from(key) });
  await page.until(shows(".feed li", "deleted"));
  await page.evaluate("document.querySelector('.feed a').click()");
  await page.until("document.querySelector('.deleted .undo pre')");
  await page.until(shows(".deleted .undo h3", "changes no other key"));
  const commands = await page.evaluate<string>(
    "document.querySelector('.deleted .undo pre').textContent",
  );
  const script = `walnut() { ${walnut().command.map(shellWord).join(" ")} "$@"; }\n${commands}`;
  await promisify(execFile)("sh", ["-ec", script], { cwd: servers.folder });
  await page.until(
    `${shows("article:first-child h2", "created")} && ${shows("article:first-child pre", "old")}`,
  );
  await checkHarmless(page, open.url);
});

test("the undo command of an open key follows the members, and ends with the lease and the history", async (t) => {
  const cluster = await Cluster.start(TestServers.for(t), [walnut(), walnut(), walnut()]);
  const leader = await cluster.leader();
  const [named] = cluster.others(leader);
  const { client } = leader;
  await client.call("LeaseGrant", { ID: 7n, TTL: 3000 });
  await client.put("app/mode", "first");
  await client.call("Put", {
    key: Buffer.from("app/mode"),
    value: Buffer.from("second"),
    lease: 7n,
  });
  const open = await startOpen(`--endpoints=http://${named!.address}`);
  t.after(() => open.stop());
  const page = await browser.open(`${open.url}#/versions?key=${idOf("app/mode")}`);
  await page.until(contains(".undo pre", named!.address));
  await page.evaluate("for (const each of document.querySelectorAll('.undo')) each.open = true");

  await named!.kill();
  await page.until(`${shows(".undo pre", "undo")} && !${contains(".undo pre", named!.address)}`);

  await client.call("LeaseRevoke", { ID: 7n });
  await page.until(
    `${shows(".deleted .undo h3", "lease of the old value has ended")} && !document.querySelector(".deleted .undo pre")`,
  );
  await checkWidths(page, "a key whose lease has ended");

  await client.call("Compact", { revision: 3 });
  await page.until(
    `${shows(".undo h3", "were compacted")} && !document.querySelector(".undo pre")`,
  );
  await checkHarmless(page, open.url);
});

test("Kubernetes' objects have previews and whole labels, a value opens beside its list, and autopilot has sentences", async (t) => {
  const cluster = await Cluster.start(TestServers.for(t), [walnut(), walnut(), walnut()], {
    flags: ["--autopilot"],
  });
  const leader = await cluster.leader();
  const { client } = leader;
  await client.call("LeaseGrant", { ID: 7n, TTL: 3000 });
  for (const { key, value } of readSamples()) {
    await client.call("Put", { key: Buffer.from(key), value, lease: 7n });
  }
  await client.put("/other/prefix/key", "1");
  const pods = "/registry/pods/shop/";
  await client.put(`${pods}large`, "x".repeat(1_000_000));
  const open = await startOpen(`--endpoints=http://${leader.address}`);
  t.after(() => open.stop());
  const page = await browser.open(`${open.url}#/browse?key=${idOf(pods)}`);
  await page.show(1280, "light");
  await page.until(
    ["Pod Running", "xxx…", "1.0 MB", " left"]
      .map((text) => contains(".listing td", text))
      .join(" && "),
  );

  await page.tabTo(".listing a");
  await page.press("Enter");
  await page.until(
    `${shows("#value pre", "xxx")} && document.activeElement.matches(".listing a[aria-current]")`,
  );
  await checkWidths(page, "a value beside its list");
  await client.put(
    `${pods}large`,
    JSON.stringify({ data: { token: CREDENTIAL }, kind: "Secret", apiVersion: "v1" }),
  );
  await page.until(
    `${shows("#value", "credentials are masked")} && ${contains(".preview", "Secret 1 entry")}`,
  );
  assert.ok(!(await page.evaluate<string>("document.body.innerHTML")).includes(CREDENTIAL));
  await client.call("DeleteRange", { key: Buffer.from(`${pods}large`) });
  await page.until(shows("#value", "There is no such key now"));
  await page.press("Escape");
  await page.until(`document.querySelector("#value:empty") && ${shows("h1", pods)}`);

  await client.call("Compact", {
    revision: await client.put("/other/prefix/key", "2"),
    physical: true,
  });
  await page.evaluate(`location.hash = "#/keys"`);
  await page.until(
    `${shows(".tile:not(.unlabelled) .label", "deployments/")} && !${contains(".tile .label", "/registry")}`,
  );
  await checkWidths(page, "sizes");

  // The page has just read keys and a snapshot, but the only client is this test.
  await page.evaluate(`location.hash = "#/cluster"`);
  await page.until("document.querySelector('.clients')", () => client.put("last", "1"));
  assert.equal(await page.evaluate("document.querySelectorAll('.clients tbody tr').length"), 1);
  const [killed] = cluster.others(leader);
  await page.until(shows(".journal li", " bootstrapped a new cluster: "));
  assert.equal(await page.evaluate("document.body.textContent.match(/bootstrapped/g).length"), 1);
  await killed!.kill();
  await page.until(shows(".journal li", ` cannot reach ${killed!.name}. `));
  await page.until(shows('[data-id="The last hour"] [data-kind="lost-peer"]', killed!.name));
  await checkWidths(page, "cluster with events");
  await checkHarmless(page, open.url);
});
