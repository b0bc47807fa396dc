import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { HANG_MS, until } from "../../base/test-support/until.ts";
import { Client } from "../../client/client.ts";
import type { Explorer } from "./explorer.ts";
import { type ExplorerServer, serveExplorer } from "./server.ts";
import { Fixture } from "./test-support/fixture.ts";
import { HTML, startMember, writeSampleKeys } from "./test-support/sample-keys.ts";
import type { FileView, KeysView, SourceView, VerdictView, VersionsView } from "./views.ts";

const idOf = (key: string): string => Buffer.from(key).toString("base64url");

test("the views of a running server, of its directory and of the stopped one", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "explorer-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "data");
  const member = await startMember(path);
  await writeSampleKeys(member);
  const [endpoint] = member.clientUrls;
  const client = new Client({
    endpoints: [endpoint!],
    dialTimeoutMs: HANG_MS,
    callTimeoutMs: HANG_MS,
  });

  const live = await Fixture.open({ client, endpoint: endpoint! }, join(folder, "live"));
  assert.deepEqual(await live.get<SourceView>("source"), { name: endpoint, kind: "server" });
  const config = await live.get<VersionsView>(`versions?key=${idOf("app/config")}`);
  assert.deepEqual(
    config.versions.map(({ what }) => what),
    ["changed, version 3", "changed, version 2", "created"],
  );
  await live.close();
  client.close();

  const inUse = await Fixture.open({ path }, join(folder, "in-use"));
  assert.equal((await inUse.get<KeysView>("keys")).total.keys, 65);
  await checkVersions(inUse);
  await inUse.close();
  assert.deepEqual(
    readdirSync(join(folder, "in-use"), { recursive: true }).filter((name) =>
      /db|wal/.test(String(name)),
    ),
    [],
  );
  await member.stop();

  const stopped = await Fixture.open({ path }, join(folder, "stopped"));
  await checkKeys(stopped);
  await checkVersions(stopped);
  assert.equal((await stopped.get<VerdictView>("verdict")).kind, "healthy");
  const again = await startMember(path); // the page keeps no lock
  await again.stop();
  await checkGuards(stopped.server);
  await stopped.close();
});

async function checkKeys(fixture: Fixture): Promise<void> {
  const all = await fixture.get<KeysView>("keys");
  const sum = all.parts.reduce((bytes, part) => bytes + part.liveBytes + part.historyBytes, 0);
  assert.equal(sum, all.total.liveBytes + all.total.historyBytes);
  assert.ok(
    all.keys.some(({ key }) => key.text === HTML.replaceAll('"', '\\"')),
    "keys are text",
  );
  const pods = await fixture.get<KeysView>(`keys?key=${idOf("/registry/pods/")}`);
  assert.deepEqual(
    pods.above.map(({ text }) => text),
    ["", "/registry/"],
  );
  assert.equal(pods.total.keys, 12);
  const each = await fixture.get<KeysView>(`keys?key=${idOf("/registry/")}&mode=each`);
  assert.equal(each.parts.length, 6);
  const direct = await fixture.get<KeysView>(`keys?key=${idOf("app/")}&mode=directly`);
  const states = Object.fromEntries(direct.keys.map(({ key, isDeleted }) => [key.text, isDeleted]));
  assert.deepEqual(states, { "app/config": false, "app/gone": true });
  const file = await fixture.get<FileView>("file");
  assert.equal(
    file.parts.reduce((bytes, part) => bytes + part.bytes, 0),
    file.bytes,
  );
}

async function checkVersions(fixture: Fixture): Promise<void> {
  const { versions } = await fixture.get<VersionsView>(`versions?key=${idOf("app/config")}`);
  assert.deepEqual(
    versions.map(({ what, changes }) => [what, ...changes]),
    [
      ["changed, version 3", "size: 3 → 4"],
      ["changed, version 2", 'color: "green" → "blue"'],
      ["created"],
    ],
  );
  assert.match(versions[0]!.request!.text, /^put app\/config, 25 bytes$/);
  assert.match(versions[0]!.request!.time, /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC$/);
  const gone = await fixture.get<VersionsView>(`versions?key=${idOf("app/gone")}`);
  assert.deepEqual(
    gone.versions.map(({ what }) => what),
    ["deleted", "created"],
  );
  const secret = await fixture.get<VersionsView>(
    `versions?key=${idOf("/registry/secrets/default/token")}`,
  );
  assert.match(secret.versions[0]!.value!, /token: ['"]?\*\*\*/);
  const large = await fixture.get<VersionsView>(`versions?key=${idOf("large/one")}`);
  assert.deepEqual(
    large.versions.map(({ isCut, valueBytes }) => [isCut, valueBytes > 900_000]),
    [
      [true, true],
      [true, true],
    ],
  );
  const object = await fixture.get<VersionsView>(
    `versions?key=${idOf("/registry/pods/namespace-0/object-0")}`,
  );
  assert.deepEqual(object.versions[0]!.managers, [
    "2026-03-14T09:26:53Z kubectl (Apply): data.text",
  ]);
}

async function checkGuards({ url }: ExplorerServer): Promise<void> {
  const page = await fetch(url);
  assert.match(
    page.headers.get("content-security-policy")!,
    /^default-src 'none'; script-src 'self';/,
  );
  assert.match(await page.text(), /<script src="page\.js" defer>/);
  for (const name of ["page.js", "style.css", "live.css", "timeline.css"]) {
    assert.equal((await fetch(url + name)).status, 200, name);
  }
  assert.equal((await fetch(new URL("/", url))).status, 404);
  assert.doesNotMatch(
    await (await fetch(`${url}page.js`)).text(),
    /\bBuffer\./,
    "browsers lack Buffer",
  );
  assert.equal((await fetch(`${url}../page.js`)).status, 404);
  for (const bad of [
    "api/other",
    "api/keys?key=%25",
    "api/keys?mode=x",
    "api/versions",
    "api/moment?index=-1",
  ]) {
    assert.equal((await fetch(url + bad)).status, 400, bad);
  }
  const statusOf = (headers: Record<string, string>): Promise<number | undefined> =>
    new Promise((resolve, reject) => {
      const sent = request(url, { headers }, (response) => resolve(response.resume().statusCode));
      sent.once("error", reject).end();
    });
  assert.equal(await statusOf({}), 200);
  assert.equal(await statusOf({ host: "rebound.example" }), 421);
  assert.equal(await statusOf({ origin: "http://other.example" }), 403);
}

test("a read that fails because the command has ended is no bug", async () => {
  const bugs: unknown[] = [];
  let fail: ((error: Error) => void) | undefined;
  const explorer = {
    read: () =>
      new Promise((_, reject) => {
        fail = reject;
      }),
  } as unknown as Explorer;
  const server = await serveExplorer(explorer, 0, (error) => bugs.push(error));
  const refused = assert.rejects(fetch(`${server.url}api/file`));
  await until(() => fail !== undefined, "the read begins");
  await server.close();
  fail!(new Error("This operation was aborted"));
  await refused;
  assert.deepEqual(bugs, []);
});

test("the address for a browser's arguments lacks the secret, and leads to the page once", async (t) => {
  const server = await serveExplorer({} as Explorer, 0, assert.ifError);
  t.after(() => server.close());
  const { pathname } = new URL(server.url);
  assert.ok(!server.ticketUrl.includes(pathname.replaceAll("/", "")));
  const visit = async (): Promise<unknown[]> => {
    const { status, headers } = await fetch(server.ticketUrl, { redirect: "manual" });
    return [status, headers.get("location")];
  };
  assert.deepEqual(await visit(), [303, pathname]);
  assert.deepEqual(await visit(), [403, null]);
});
