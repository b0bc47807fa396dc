/**
 * Each command of the Timeline undoes what the page shows for it, and nothing that another user has
 * written. The commands are run in a shell without the variables that `walnut open` had.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { TxnRequest } from "../../../src/base/proto/generated/etcdserverpb/kv.ts";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { until } from "../../../src/base/test-support/until.ts";
import {
  deletionOf,
  operationOf,
  prefixDeletionOf,
  putMany,
  putOf,
} from "../../../src/tools/explorer/test-support/timeline-history.ts";
import { chooseSeed } from "../../support/random.ts";
import { Chromium, type Page } from "./chromium.ts";
import { checkWidths, idOf } from "./expressions.ts";
import { choose, massDeletion, massDeletions, names, type ShownChoice } from "./timeline-choice.ts";
import { type User, USERS, UserSite } from "./user-site.ts";
import { shows } from "./visibility.ts";

const browser = await Chromium.start();
after(() => browser.close());

const SEED = chooseSeed(process.env["WALNUT_SEED"]);
const SOURCES = [
  "cluster",
  "backup of the cluster",
  "backup",
  "directory",
  "database of the cluster",
] as const;

/** Opens the Timeline with the cluster directory in a variable. */
async function openTimeline(users: UserSite, source: (typeof SOURCES)[number]): Promise<Page> {
  await users.backedUp();
  const views = new Map([
    ["database of the cluster", "timeline?of=db"],
    ["backup of the cluster", "timeline?of=backup"],
  ]);
  const view = views.get(source) ?? "timeline";
  const paths = new Map([
    ["backup", ["backup:"]],
    ["directory", [users.site.path("m1", "data")]],
  ]);
  return users.open(view, users.clusterVariable, ...(paths.get(source) ?? []));
}

test("the command for one user's deletions keeps what another user did before and between them", async (t) => {
  const users = await UserSite.start(t, browser);
  const [ann, bob] = [users.as("ann"), users.as("bob")];
  await putMany(ann, "/app/shop/", 44);
  const wanted = await users.content();
  await bob.deleteRange(deletionOf("/app/shop/key-40"));
  await bob.put(putOf("/app/shop/key-41", "bob's"));
  for (let i = 0; i < 40; i++) {
    if (i === 10) await bob.deleteRange(deletionOf("/app/shop/key-42"));
    if (i === 20) await bob.put(putOf("/app/shop/key-30", "bob's"));
    if (i === 30) await bob.put(putOf("/app/shop/key-43", "bob's"));
    await ann.deleteRange(deletionOf(`/app/shop/key-${i}`));
  }
  for (const number of [40, 42]) wanted.delete(`/app/shop/key-${number}`);
  for (const number of [30, 41, 43]) wanted.set(`/app/shop/key-${number}`, "bob's");

  const page = await openTimeline(users, "cluster");
  assert.match(
    (await massDeletions(page)).join("\n"),
    /^(about )?40 keys deleted \/app\/shop\/ by ann$/,
  );
  const { requests, commands } = await choose(page, massDeletion(0), "");
  assert.deepEqual(new Set(requests.map(({ by }) => by)), new Set(["by ann on member m1"]));
  await page.until(shows(".tl-scope", "which ann has sent"));
  await checkWidths(page, "a deletion between other writes");
  for (const command of commands) await users.mustPaste(command);
  assert.deepEqual(await users.content(), wanted);
});

test("the command of a version restores its key, and no key that begins with it", async (t) => {
  const users = await UserSite.start(t, browser);
  const keys = ["/app/acl/user1", "/app/acl/user10", "/app/acl/a\0b", "/app/acl/a\0bc"];
  for (const key of keys) await users.as("ann").put(putOf(key));
  await users.as("ann").deleteRange(prefixDeletionOf("/app/acl/"));
  const page = await users.open("cluster", users.clusterVariable);
  for (const key of [keys[0]!, keys[2]!]) {
    await page.evaluate(
      `document.querySelector(".undo")?.remove(); location.hash = "#/versions?key=${idOf(key)}&copy=1"`,
    );
    await page.until("document.querySelector('.deleted .undo pre')");
    await users.mustPaste(
      await page.evaluate("document.querySelector('.deleted .undo pre').textContent"),
    );
  }
  assert.deepEqual(new Set((await users.content()).keys()), new Set([keys[0], keys[2]]));
});

test("an import that prunes is one deletion, and an expired lease is by nobody", async (t) => {
  const users = await UserSite.start(t, browser);
  const { site } = users;
  const keys = Array.from({ length: 3_000 }, (_, i) => [`/app/part-${i % 7}/key-${i}`, "value"]);
  writeFileSync(site.path("all.json"), JSON.stringify(Object.fromEntries(keys)));
  writeFileSync(site.path("one.json"), JSON.stringify(Object.fromEntries(keys.slice(0, 1))));
  await site.must("walnut import all.json --cluster-dir=prod");
  const wanted = await users.content();
  await site.must("walnut import one.json --prune --prefix=/app/ --cluster-dir=prod");
  const { ID: lease } = await users.as("bob").leaseGrant({ ID: 0n, TTL: 5 });
  const leased = Array.from({ length: 25 }, (_, i) =>
    operationOf(putOf(`/app/nodes/${i}`, "up", lease)),
  );
  await users.as("bob").txn(TxnRequest.fromPartial({ success: leased }));
  await until(async () => (await users.content()).size === 1, "the end of the lease", {
    everyMs: 200,
  });

  for (const source of ["database of the cluster", "directory", "cluster"] as const) {
    const page = await openTimeline(users, source);
    const [pruned, expired, ...others] = await massDeletions(page);
    assert.match(pruned!, /2,999 keys deleted \/app\//, source);
    assert.deepEqual(others, [], source);
    if (source === "database of the cluster") continue;
    assert.match(expired!, /25 keys lost their lease \/app\/nodes\/$/);
    const ofLease = await choose(page, massDeletion(1), site.urls[0]!);
    assert.deepEqual(
      ofLease.requests.map(({ key, by }) => [key, by]),
      [["/app/nodes/…", "on member m1"]],
    );
    if (source === "directory") {
      await page.evaluate(`location.hash = "#/versions?key=${idOf("/app/nodes/0")}"`);
      await page.until(shows(".deleted .who", "on member m1"));
      assert.doesNotMatch(
        await page.evaluate("document.querySelector('.deleted .who').textContent"),
        /by root/,
      );
      continue;
    }
    const { requests, commands } = await choose(page, massDeletion(0), "");
    assert.equal(requests.length, 24);
    await users.mustPaste(commands.at(-1)!);
  }
  assert.deepEqual(await users.content(), wanted);
});

test("credentials from variables are printed as flags, and the commands work with and without the variables", async (t) => {
  const users = await UserSite.start(t, browser);
  const { site } = users;
  const variables = {
    ETCDCTL_CACERT: site.path("ann", "ca.pem"),
    ETCDCTL_CERT: site.path("ann", "cert.pem"),
    ETCDCTL_KEY: site.path("ann", "key.pem"),
    WALNUT_BACKUP_IDENTITY_FILE: site.path("prod", "backup-key.txt"),
  };
  for (const prefix of ["/app/a/", "/app/b/"]) await putMany(users.as("ann"), prefix, 20);
  const wanted = await users.content();
  for (const prefix of ["/app/a/", "/app/b/"]) {
    await users.as("ann").deleteRange(prefixDeletionOf(prefix));
  }
  await users.backedUp();

  const page = await users.open("timeline", variables, `file://${site.path("store")}`);
  await massDeletions(page);
  for (const [nth, ofShell] of [{}, variables].entries()) {
    const { commands } = await choose(page, massDeletion(nth), site.urls[0]!);
    for (const command of commands) await users.mustPaste(command, ofShell);
  }
  assert.deepEqual(await users.content(), wanted);
});

/** The last write of a key. */
interface Write {
  readonly user: User | "undo";
  /** Undefined if it created the key. */
  readonly before: string | undefined;
}

/**
 * Two users delete keys one by one and in pairs, while all three change and create others between
 * them.
 */
async function writeAtRandom(
  users: UserSite,
  prefix: string,
  random: SeededRandom,
): Promise<Map<string, Write>> {
  const below = (count: number): number => random.next() % count;
  await putMany(users.as("cat"), prefix, 160);
  const values = new Map([...(await users.content())].filter(([key]) => key.startsWith(prefix)));
  const writes = new Map<string, Write>();
  const anyKey = (): string => [...values.keys()][below(values.size)]!;
  for (let step = 0; step < 220; step++) {
    const dice = below(100);
    if (dice < 45) {
      const user = dice < 3 ? "cat" : USERS[below(2)]!;
      const keys = [...new Set(dice % 10 === 0 ? [anyKey(), anyKey()] : [anyKey()])];
      await users
        .as(user)
        .txn(TxnRequest.fromPartial({ success: keys.map(deletionOf).map(operationOf) }));
      for (const key of keys) writes.set(key, { user, before: values.get(key) });
      for (const key of keys) values.delete(key);
      continue;
    }
    const user = USERS[below(USERS.length)]!;
    // Keys that come and go are no mass deletion, so few are created.
    const key = dice < 97 ? anyKey() : `${prefix}key-${below(160)}`;
    await users.as(user).put(putOf(key, `${user} ${step}`));
    writes.set(key, { user, before: values.get(key) });
    values.set(key, `${user} ${step}`);
  }
  return writes;
}

/**
 * Runs the commands of a choice, and returns the keys that they have changed. All must be named,
 * and get their last value back.
 */
async function runAndCheck(
  users: UserSite,
  choice: ShownChoice,
  writes: Map<string, Write>,
): Promise<Map<string, Write>> {
  const before = await users.content();
  const [listing, writing] = choice.commands;
  await users.mustPaste(listing!);
  assert.deepEqual(await users.content(), before, "the first command only lists");
  // The command fails if it has to skip a key that was changed again later.
  const { code, output } = await users.paste(writing!);
  assert.ok(code === 0 || output.includes("changed again later"), output);

  const changed = new Map<string, Write>();
  const now = await users.content();
  for (const key of new Set([...before.keys(), ...now.keys()])) {
    if (now.get(key) === before.get(key)) continue;
    assert.ok(names(choice, key), `${key} is not on the page\n${output}`);
    assert.equal(now.get(key), writes.get(key)?.before, `${key}\n${output}`);
    changed.set(key, writes.get(key)!);
    writes.set(key, { user: "undo", before: before.get(key) });
  }
  return changed;
}

for (const [nth, source] of SOURCES.entries()) {
  test(`with several users writing at random, each command changes only what the page names: ${source}`, async (t) => {
    t.diagnostic(`WALNUT_SEED=${SEED} repeats these writes`);
    const random = new SeededRandom(SEED + nth);
    const users = await UserSite.start(t, browser);
    const writes = await writeAtRandom(users, "/app/shop/", random);
    const endpoint = users.site.urls[0]!;
    const page = await openTimeline(users, source);
    const deletions = await massDeletions(page);
    assert.notDeepEqual(deletions, []);

    // Single requests are chosen from the list of the latest ones.
    for (let i = 0; i < 4; i++) {
      const choice = await choose(page, `.tl-changes li:nth-child(${2 + 3 * i}) button`, endpoint);
      assert.equal(choice.requests.length, 1);
      assert.ok((await runAndCheck(users, choice, writes)).size <= 2);
      await page.click(".tl-range button:text-is('Clear')");
      await page.until(shows(".tl-list h2", "Latest"));
    }

    for (const [at, text] of deletions.entries()) {
      const choice = await choose(page, massDeletion(at), endpoint);
      const user = / by (\w+)$/.exec(text)?.[1];
      assert.equal(user === undefined, source === "database of the cluster", text);
      const content = await users.content();
      const changed = await runAndCheck(users, choice, writes);
      assert.ok(changed.size >= 10, `${text}: only ${changed.size} keys came back`);
      for (const [key, write] of changed) {
        assert.ok(!content.has(key), `${key} was not deleted`);
        assert.equal(write.user, user ?? write.user, key);
      }
      t.diagnostic(`${text}: ${changed.size} keys came back`);
    }
  });
}
