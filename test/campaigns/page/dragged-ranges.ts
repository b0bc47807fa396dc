/**
 * Three users write at random. Ranges are then dragged with the mouse and narrowed at random. The
 * page must list exactly the requests that a model selects, and its command must undo exactly
 * those.
 */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { TxnRequest } from "../../../src/base/proto/generated/etcdserverpb/kv.ts";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import {
  deletionOf,
  operationOf,
  prefixDeletionOf,
  putOf,
} from "../../../src/tools/explorer/test-support/timeline-history.ts";
import type { Filter } from "../../../src/tools/explorer/timeline/views.ts";
import { chooseSeed } from "../../support/random.ts";
import { Chromium, type Page } from "./chromium.ts";
import { checkWidths } from "./expressions.ts";
import { dragAcross, narrow, type ShownChoice, shownChoice } from "./timeline-choice.ts";
import { type User, USERS, UserSite } from "./user-site.ts";
import { shows } from "./visibility.ts";

const browser = await Chromium.start();
after(() => browser.close());

const SEED = chooseSeed(process.env["WALNUT_SEED"]);
const REQUEST_COUNT = 150;
/** The last prefix would do harm in a page or a shell that does not treat it as text. */
const PREFIXES = ["/app/a/", "/app/b/", "/app/it's <b>$(x) &/"];
const KEYS_PER_PREFIX = 40;

/** What a request did to one key. A value is undefined while the key does not exist. */
interface KeyChange {
  readonly revision: number;
  readonly user: User;
  readonly key: string;
  readonly before: string | undefined;
  readonly after: string | undefined;
}

/** Sends puts, deletions of keys and ranges, and transactions across the prefixes. */
async function writeAtRandom(users: UserSite, random: SeededRandom): Promise<KeyChange[]> {
  const below = (count: number): number => random.next() % count;
  const anyPrefix = (): string => PREFIXES[below(PREFIXES.length)]!;
  const keyOf = (prefix: string, number: number): string => `${prefix}${number % 10}/${number}`;
  const anyKey = (): string => keyOf(anyPrefix(), below(KEYS_PER_PREFIX));

  const changes: KeyChange[] = [];
  let content = new Map<string, string>();
  const send = async (user: User, writes: Parameters<typeof operationOf>[0][]): Promise<void> => {
    const request = TxnRequest.fromPartial({ success: writes.map(operationOf) });
    const { revision } = (await users.as(user).txn(request)).header!;
    const newContent = await users.content();
    for (const key of new Set([...content.keys(), ...newContent.keys()])) {
      const change = { revision, user, key, before: content.get(key), after: newContent.get(key) };
      if (change.before !== change.after) changes.push(change);
    }
    content = newContent;
  };

  for (const prefix of PREFIXES) {
    await send(
      "cat",
      Array.from({ length: KEYS_PER_PREFIX }, (_, i) => putOf(keyOf(prefix, i))),
    );
  }
  for (let step = 0; step < REQUEST_COUNT; step++) {
    const user = USERS[below(USERS.length)]!;
    const keys = new Set(below(3) === 0 ? [anyKey(), anyKey(), anyKey()] : [anyKey()]);
    const writes = [...keys].map((key) =>
      below(5) < 2 ? deletionOf(key) : putOf(key, `${user} ${step}`),
    );
    await send(user, below(15) === 0 ? [prefixDeletionOf(`${anyPrefix()}${below(10)}/`)] : writes);
  }
  return changes;
}

/** Returns the changes that the page must list: all that pass the filter between its two ends. */
function selectedChanges(
  changes: readonly KeyChange[],
  { prefix = "", user, onlyDeletes }: Filter,
  revisions: readonly number[],
): KeyChange[] {
  return changes.filter((change) => {
    if (change.revision < revisions[0]! || change.revision > revisions.at(-1)!) return false;
    if (user !== undefined && change.user !== user) return false;
    return change.key.startsWith(prefix) && (onlyDeletes !== true || change.after === undefined);
  });
}

/**
 * Returns the keys after an undo. A key goes back through its selected changes, from its newest
 * change until one that is not selected. A key that they have created stays.
 */
function contentAfterUndo(
  content: ReadonlyMap<string, string>,
  changes: readonly KeyChange[],
  selected: readonly KeyChange[],
): Map<string, string> {
  const result = new Map(content);
  for (const [key, ofKey] of Map.groupBy(changes, (change) => change.key)) {
    const lastKept = ofKey.findLastIndex((change) => !selected.includes(change));
    const oldValue = ofKey[lastKept + 1]?.before;
    if (oldValue !== undefined) result.set(key, oldValue);
  }
  return result;
}

/** Says what some changes of one request did, in the page's words. */
function effectOf(changes: readonly KeyChange[]): string {
  const wordOf = (change: KeyChange): string => {
    if (change.after === undefined) return "deleted";
    return change.before === undefined ? "created" : "updated";
  };
  if (changes.length === 1) return wordOf(changes[0]!);
  const groups = Map.groupBy(changes, wordOf);
  const words = ["created", "updated", "deleted"].filter((word) => groups.has(word));
  return words.map((word) => `${groups.get(word)!.length} ${word}`).join(", ");
}

/** Drags across the middle third of the chart or more, and sets the filter before or after that. */
async function chooseAtRandom(page: Page, filter: Filter, random: SeededRandom): Promise<void> {
  const barCount = await page.evaluate<number>(
    "document.querySelectorAll('.tl-bars > :has(i)').length",
  );
  const firstBar = 1 + (random.next() % Math.ceil(barCount / 3));
  const lastBar = barCount - (random.next() % Math.ceil(barCount / 3));
  const narrowsFirst = random.next() % 2 === 0;
  if (narrowsFirst) await narrow(page, filter);
  await dragAcross(page, firstBar, lastBar);
  if (!narrowsFirst) await narrow(page, filter);
}

/** Checks the list against the model, and returns the changes that it has. */
function checkList(
  { requests }: ShownChoice,
  changes: readonly KeyChange[],
  filter: Filter,
): KeyChange[] {
  const listed = requests.filter(({ revision }) => revision !== null);
  const revisions = listed.map(({ revision }) => revision!);
  const selected = selectedChanges(changes, filter, revisions);
  const byRevision = [...Map.groupBy(selected, ({ revision }) => revision)];
  assert.deepEqual(
    listed.map(({ revision, effect }) => [revision, effect]),
    byRevision.map(([revision, ofRequest]) => [revision, effectOf(ofRequest)]),
  );
  return selected;
}

const SOURCES = ["cluster", "directory", "database of the cluster"] as const;

for (const [nth, source] of SOURCES.entries()) {
  test(`the command of a dragged range undoes exactly what the page lists: ${source}`, async (t) => {
    t.diagnostic(`WALNUT_SEED=${SEED} repeats these writes`);
    const random = new SeededRandom(SEED + nth);
    const pick = <Item>(items: readonly Item[]): Item => items[random.next() % items.length]!;
    const users = await UserSite.start(t, browser);
    const changes = await writeAtRandom(users, random);

    // An axis of revisions gives each seed the same bars. A database has no users.
    const hasUsers = source !== "database of the cluster";
    const view = hasUsers ? "timeline?axis=revision" : "timeline?of=db";
    const paths = source === "directory" ? [users.site.path("m1", "data")] : [];
    const page = await users.open(view, users.clusterVariable, ...paths);
    await page.until("document.querySelector('.tl-changes li')");
    const byUser = (): Filter => (hasUsers ? { user: pick(USERS) } : {});
    const filters: Filter[] = [
      { ...byUser(), prefix: PREFIXES.at(-1)!, onlyDeletes: true },
      { ...byUser(), prefix: pick(PREFIXES) },
      { ...byUser(), onlyDeletes: true },
      byUser(),
      { prefix: pick(PREFIXES) },
      { onlyDeletes: true },
      {},
    ];

    let restoredCount = 0;
    for (const filter of filters) {
      await chooseAtRandom(page, filter, random);
      const choice = await shownChoice(page, users.site.urls[0]!);
      const selected = checkList(choice, changes, filter);
      const [listing, writing] = choice.commands;
      if (writing !== undefined) {
        const before = await users.content();
        await users.mustPaste(listing!);
        assert.deepEqual(await users.content(), before, "the first command only lists");

        // The command fails if it has to skip a key that was changed again later.
        const { code, output } = await users.paste(writing);
        assert.ok(code === 0 || output.includes("changed again later"), output);
        const now = await users.content();
        assert.deepEqual(now, contentAfterUndo(before, changes, selected), output);

        // The page does not show the writes of the undo, but they count for the next one.
        const restored = [...now].filter(([key, value]) => before.get(key) !== value);
        for (const [key, value] of restored) {
          changes.push({
            revision: Infinity,
            user: "ann",
            key,
            before: before.get(key),
            after: value,
          });
        }
        restoredCount += restored.length;
      }
      await checkWidths(page, `a narrowed range of a ${source}`);
      await page.click(".tl-range button:text-is('Clear')");
      await page.until(shows(".tl-list h2", "Latest"));
    }
    assert.ok(restoredCount >= 20, `only ${restoredCount} keys came back`);
    assert.equal(await page.evaluate("document.querySelector('main b')"), null);
    t.diagnostic(`${restoredCount} keys came back`);
  });
}

test("a deletion of three keys among other deletions can be chosen alone", async (t) => {
  const users = await UserSite.start(t, browser);
  for (let i = 0; i < 8; i++) await users.as("cat").put(putOf(`/app/${i}`));
  const wanted = await users.content();
  const deleters = ["ann", "ann", "bob", "ann", "ann", "ann"] as const;
  for (const [i, user] of deleters.entries()) {
    await users.as(user).deleteRange(deletionOf(`/app/${i}`));
  }
  for (const i of [0, 2, 5]) wanted.delete(`/app/${i}`);

  const page = await users.open("timeline", users.clusterVariable);
  await page.click(".tl-listed button");
  await narrow(page, { user: "ann" });
  await page.click(".tl-range button:text-is('Choose the 5 matching requests')");
  await page.until(shows(".tl-list h2", "Chosen"));
  await page.click(".tl-changes li:nth-child(2) button:text-is('from')");
  await page.until(shows(".tl-facts", "in 4 requests"));
  await page.click(".tl-changes li:nth-child(3) button:text-is('to')");

  const { requests, commands } = await shownChoice(page, "");
  assert.deepEqual(
    requests.map(({ key }) => key),
    ["/app/1", "/app/3", "/app/4"],
  );
  for (const command of commands) await users.mustPaste(command);
  assert.deepEqual(await users.content(), wanted);
});
