import assert from "node:assert/strict";
import { closeSync, mkdirSync, mkdtempSync, openSync, readdirSync, rmSync, writeSync } from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { quoteBytes } from "../../base/go-quote.js";
import { Client } from "../../client/index.js";
import { nodePlatform } from "../../base/platform/node/index.js";
import { type ExplorerPlace, type ExplorerServer, Explorer, serveExplorer } from "./index.js";
import { CREDENTIAL, HTML, startMember, writeSampleKeys } from "./testing/sample-keys.js";
import type {
  AnswerLine,
  FileView,
  KeysView,
  MomentView,
  SourceView,
  TimelineView,
  VerdictView,
  VersionsView,
} from "./views.js";

const idOf = (key: string): string => Buffer.from(key).toString("base64url");

/** A server for the views, and everything that it has answered. */
class Fixture {
  readonly server: ExplorerServer;
  readonly answers: string[] = [];
  readonly #explorer: Explorer;

  private constructor(explorer: Explorer, server: ExplorerServer) {
    this.#explorer = explorer;
    this.server = server;
  }

  static async open(place: ExplorerPlace, scratch: string): Promise<Fixture> {
    const wording = {
      time: {
        local: (ms: number): string => new Date(ms).toISOString().slice(0, 19).replace("T", " "),
        iso: (ms: number): string => new Date(ms).toISOString(),
      },
      key: (key: Uint8Array): string => quoteBytes(key).slice(1, -1),
      verdict: (): { owner: string; facts: []; summary: [] } => ({ owner: "", facts: [], summary: [] }),
    };
    mkdirSync(scratch);
    const platform = nodePlatform({ log: { level: "error" } });
    const explorer = await Explorer.open({ ...platform, wording }, place, scratch);
    const server = await serveExplorer(explorer, 0, (error) => {
      throw error;
    });
    return new Fixture(explorer, server);
  }

  async get<View>(path: string): Promise<View> {
    const response = await fetch(`${this.server.url}api/${path}`);
    const text = await response.text();
    this.answers.push(text);
    assert.equal(response.status, 200, `${path}: ${text}`);
    const last = JSON.parse(text.trimEnd().split("\n").at(-1)!) as AnswerLine<View>;
    assert.equal(last.kind, "result", `${path}: ${text.slice(0, 500)}`);
    return last.result;
  }

  async close(): Promise<void> {
    await this.server.close();
    await this.#explorer.close();
    for (const answer of this.answers) assert.ok(!answer.includes(CREDENTIAL), "credentials are masked");
  }
}

test("the views of a running server, of its directory and of the stopped one", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "explorer-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "data");
  const member = await startMember(path);
  await writeSampleKeys(member);
  const [endpoint] = member.clientUrls;
  const client = new Client({ endpoints: [endpoint!], dialTimeoutMs: 2_000, callTimeoutMs: 10_000 });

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
    readdirSync(join(folder, "in-use"), { recursive: true }).filter((name) => /db|wal/.test(String(name))),
    [],
  );
  await member.stop();

  const stopped = await Fixture.open({ path }, join(folder, "stopped"));
  await checkKeys(stopped);
  await checkVersions(stopped);
  await checkTimeline(stopped, path);
  const again = await startMember(path); // the page keeps no lock
  await again.stop();
  await checkGuards(stopped.server);
  await stopped.close();

  loseSector(join(path, "member", "wal"));
  const damaged = await Fixture.open({ path }, join(folder, "damaged"));
  await checkLostEntry(damaged, path);
  await damaged.close();
});

/** Overwrites a part of the first segment with zeros. */
function loseSector(walFolder: string): void {
  const [segment] = readdirSync(walFolder).filter((name) => name.endsWith(".wal"));
  const file = openSync(join(walFolder, segment!), "r+");
  writeSync(file, Buffer.alloc(512), 0, 512, 8192);
  closeSync(file);
}

/** `db` has the history, so even the moment after the lost entry can be recovered. Every entry since the first put has made a revision. */
async function checkLostEntry(fixture: Fixture, path: string): Promise<void> {
  const { damage } = await fixture.get<TimelineView>("timeline");
  assert.equal(damage.length, 1);
  const lost = damage[0]!.index + 1;
  const { versions } = await fixture.get<VersionsView>(`versions?key=${idOf("app/config")}`);
  const [newest] = versions;
  const revision = newest!.revision! - (newest!.request!.index - lost);
  const commandsAt = async (index: number): Promise<readonly (string | undefined)[]> =>
    (await fixture.get<MomentView>(`moment?index=${index}`)).ways.map(({ commands }) => commands[0]);
  const before = lost - 1;
  assert.deepEqual(await commandsAt(before), [
    `walnut recover ${path} --to ${before} -o recovered-${before}.db`,
    `walnut undo ${path} --index ${before}`,
  ]);
  assert.deepEqual(await commandsAt(lost), [`walnut recover ${path} --to rev:${revision} -o recovered-${lost}.db`]);
  const next = lost + 1;
  assert.deepEqual(await commandsAt(next), [
    `walnut recover ${path} --to rev:${revision + 1} -o recovered-${next}.db`,
    `walnut undo ${path} --index ${next}`,
  ]);
}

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
    [["changed, version 3", "size: 3 → 4"], ["changed, version 2", 'color: "green" → "blue"'], ["created"]],
  );
  assert.match(versions[0]!.request!.text, /^put app\/config, 25 bytes$/);
  assert.match(versions[0]!.request!.time, /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d$/);
  const gone = await fixture.get<VersionsView>(`versions?key=${idOf("app/gone")}`);
  assert.deepEqual(
    gone.versions.map(({ what }) => what),
    ["deleted", "created"],
  );
  const secret = await fixture.get<VersionsView>(`versions?key=${idOf("/registry/secrets/default/token")}`);
  assert.match(secret.versions[0]!.value!, /token: ['"]?\*\*\*/);
  const large = await fixture.get<VersionsView>(`versions?key=${idOf("large/one")}`);
  assert.deepEqual(
    large.versions.map(({ isCut, valueBytes }) => [isCut, valueBytes > 900_000]),
    [
      [true, true],
      [true, true],
    ],
  );
  const object = await fixture.get<VersionsView>(`versions?key=${idOf("/registry/pods/namespace-0/object-0")}`);
  assert.deepEqual(object.versions[0]!.managers, ["2026-03-14T09:26:53Z kubectl (Apply): data.text"]);
}

async function checkTimeline(fixture: Fixture, path: string): Promise<void> {
  assert.equal((await fixture.get<VerdictView>("verdict")).kind, "healthy");
  const { first, last, segments, activity, damage } = await fixture.get<TimelineView>("timeline");
  assert.deepEqual([first, segments.length, damage.length], [1, 1, 0]);
  assert.ok(last > 70 && activity.length > 35 && activity.length <= 200, `${last} entries, ${activity.length} bars`);
  const { versions } = await fixture.get<VersionsView>(`versions?key=${idOf("app/gone")}`);
  const { index } = versions[0]!.request!;
  const moment = await fixture.get<MomentView>(`moment?index=${index}`);
  assert.equal(moment.requests.find((request) => request.index === index)?.text, "delete app/gone");
  assert.deepEqual(moment.notes, []);
  assert.equal(moment.ways[0]!.commands[0], `walnut recover ${path} --to ${index} -o recovered-${index}.db`);
  const latest = await fixture.get<MomentView>(`moment?time=${Date.now()}`);
  assert.ok(latest.index > index && latest.index <= last, `entry ${latest.index}`);
}

async function checkGuards({ url }: ExplorerServer): Promise<void> {
  const page = await fetch(url);
  assert.match(page.headers.get("content-security-policy")!, /^default-src 'none'; script-src 'self';/);
  assert.match(await page.text(), /<script src="page\.js" defer>/);
  for (const name of ["page.js", "style.css"]) assert.equal((await fetch(url + name)).status, 200, name);
  assert.equal((await fetch(new URL("/", url))).status, 404);
  assert.equal((await fetch(`${url}../page.js`)).status, 404);
  for (const bad of ["api/other", "api/keys?key=%25", "api/keys?mode=x", "api/versions", "api/moment?index=-1"]) {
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
