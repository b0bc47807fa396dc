/**
 * `walnut log --follow` prints each request exactly once, while members are killed and stand still.
 *
 * `WALNUT_CASES=all` sends 20,000 larger requests, so that the members also purge their logs.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import test from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { until } from "../../../src/base/test-support/until.ts";
import { walnut } from "../../support/binaries.ts";
import { chooseSeed } from "../../support/random.ts";
import { NAMES, PATIENTLY, SecureSite } from "../../support/secure-site.ts";

const IS_LARGE = process.env["WALNUT_CASES"] === "all";
const REQUEST_COUNT = IS_LARGE ? 20_000 : 600;
const FAULT_COUNT = IS_LARGE ? 12 : 2;
const VALUE = "x".repeat(IS_LARGE ? 16_000 : 10);
const WRITER_COUNT = 4;
/** A member that was away then needs a snapshot, which leaves a gap in its log. */
const FLAGS = [
  "--cluster-dir=prod",
  "--snapshot-count=50",
  "--snapshot-catchup-entries=10",
  "--max-wals=2",
];

test("a follower prints each request once, through kills and stalls", async (t) => {
  const seed = chooseSeed(process.env["WALNUT_SEED"]);
  t.diagnostic(`WALNUT_SEED=${seed}`);
  const random = new SeededRandom(seed);
  const site = new SecureSite(t);
  await site.init();
  await Promise.all(NAMES.map((name) => site.start(name, FLAGS)));
  await site.must("walnut certificate shop --cluster-dir prod --readwrite /shop/ -o shop");

  const [program, ...words] = walnut().command;
  const flags = ["--cluster-dir=prod", "--follow", "--prefix=/shop/", "--command-timeout=2s"];
  const follower = spawn(program!, [...words, "log", ...flags], { cwd: site.folder });
  t.after(() => follower.kill());
  const notes: string[] = [];
  const revisions: number[] = [];
  const printedAt = new Map<string, number>();
  createInterface(follower.stderr).on("line", (line) => notes.push(line));
  createInterface(follower.stdout).on("line", (line) => {
    const [, revision, key] = /^ *\d+ +(\d+) .* shop +put "(.*?)"/.exec(line) ?? [];
    if (key === undefined) return;
    revisions.push(Number(revision));
    printedAt.set(key, performance.now());
  });
  await until(() => notes.length > 0, "the follower's first note", PATIENTLY);

  const client = site.client("shop");
  const acknowledgedAt = new Map<string, number>();
  let keyCount = 0;
  /** Writes until this many further requests are acknowledged. */
  const write = async (count: number): Promise<void> => {
    const wantedCount = acknowledgedAt.size + count;
    const writer = async (): Promise<void> => {
      while (acknowledgedAt.size < wantedCount) {
        const key = `/shop/${keyCount++}`;
        await client.put(key, VALUE).then(
          () => acknowledgedAt.set(key, performance.now()),
          // The request may still be applied. The revisions show whether it was then printed.
          () => pause(50),
        );
      }
    };
    await Promise.all(Array.from({ length: WRITER_COUNT }, writer));
  };

  const stepCount = Math.ceil(REQUEST_COUNT / (2 * FAULT_COUNT + 1));
  const leaderName = (): string => {
    const terms = NAMES.map((name) => {
      const line = site.log(name).findLast((each) => each.includes("became leader at term"));
      return Number(/at term (\d+)/.exec(line ?? "")?.[1] ?? 0);
    });
    return NAMES[terms.indexOf(Math.max(...terms))]!;
  };
  // All members have the whole log at first, so the follower begins with the first of them.
  const followedName = (): string => {
    const note = notes.findLast((each) => each.includes("going on with"));
    return NAMES.find((_, i) => note?.endsWith(site.urls[i]!)) ?? NAMES[0];
  };

  await write(stepCount);
  for (let fault = 0; fault < FAULT_COUNT; fault++) {
    const name = fault < 2 || random.oneIn(2) ? followedName() : leaderName();
    if (fault % 2 === 0) {
      await Promise.all([
        write(stepCount),
        pause(random.between(0, 50)).then(() => site.stop(name, "SIGKILL")),
      ]);
      await site.start(name, FLAGS);
    } else {
      await site.whileSilent(name, async () => {
        await write(stepCount);
        const lastKey = [...acknowledgedAt.keys()].at(-1)!;
        await until(() => printedAt.has(lastKey), "the follower to move on", PATIENTLY);
      });
    }
    await write(stepCount);
  }

  const { revision } = await client.put("/shop/last", "");
  const isDone = (): boolean => printedAt.has("/shop/last") || follower.exitCode !== null;
  await until(isDone, "the last request", PATIENTLY);
  const place = notes.join("\n");
  const expected = Array.from({ length: revision - 1 }, (_, i) => i + 2);
  assert.deepEqual(revisions, expected, place);
  assert.deepEqual(
    [...acknowledgedAt.keys()].filter((key) => !printedAt.has(key)),
    [],
    place,
  );
  assert.ok(
    notes.some((note) => note.includes("going on with")),
    place,
  );

  const delays = [...acknowledgedAt]
    .map(([key, at]) => printedAt.get(key)! - at)
    .sort((a, b) => a - b);
  const moveCount = notes.filter((note) => note.includes("going on with")).length;
  t.diagnostic(
    `${revisions.length} requests, ${moveCount} moves; half appeared within ${Math.round(delays[delays.length >> 1]!)} ms`,
  );
});

test("--key and --user select requests, unless the connection needs them", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.start("m1");
  await site.must(`walnut certificate shop --cluster-dir prod --readwrite /shop/ -o shop
    walnut certificate root --cluster-dir prod -o admin
    walnut put /shop/a 1 --cluster-dir shop
    walnut put /shop/b 2 --cluster-dir shop
    walnut put /shop/a 3 --cluster-dir prod
    walnut user passwd root --cluster-dir prod --interactive=false <<<top`);

  const url = `--endpoints ${site.urls[0]!} --cacert admin/ca.pem`;
  for (const flags of [
    "--cluster-dir prod --key /shop/a --user shop",
    "m1/data --cert admin/cert.pem --key /shop/a --user shop --password top",
    "--cluster-dir shop --user root --password top --key /shop/a --only-user shop",
    `${url} --cert admin/cert.pem --key admin/key.pem --only-key /shop/a --only-user shop`,
    `${url} --cert shop/cert.pem --key shop/key.pem --user root:top --only-key /shop/a --only-user shop`,
  ]) {
    assert.match(
      await site.must(`walnut log ${flags}`),
      /^.*request\n.* put "\/shop\/a" "1"\n$/,
      flags,
    );
  }
});
