/**
 * Random requests of several users: the outcomes are compared with the responses that the member
 * gave.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { SimDisk } from "../../../sim/disk.ts";
import { CodedError } from "../../base/errors.ts";
import type { Compare, RequestOp, TxnRequest } from "../../base/proto/generated/etcdserverpb/kv.ts";
import { SeededRandom } from "../../base/test-support/seeded-random.ts";
import { SimpleTokens } from "../../server/auth/simple-tokens.ts";
import { plainHasher } from "../../server/auth/test-support/plain-hasher.ts";
import type { CallContext } from "../../server/member/contract.ts";
import {
  bytesOf,
  DATA_DIR,
  machineOf,
  startMember,
  stopMember,
  timePassesUntil,
  type RunningMember,
} from "../../server/member/test-support/fixture.ts";
import { readDatabasePoint } from "../../storage/data-directory/database-facts.ts";
import {
  compare,
  deleteRequest,
  op,
  putRequest,
  txnRequest,
} from "../../storage/mvcc/test-support/requests.ts";
import { listSegments } from "../../storage/wal/segment-files.ts";
import { readKeyHistory } from "./key-history.ts";
import { sourceOf, type LogSource } from "../../readers/log/log-source.ts";
import { readLog } from "./test-support/read-log.ts";
import type { KnownOutcome } from "../../readers/log/entries/known-outcome.ts";
import { readEntries } from "../../readers/log/entries/read-entries.ts";

const SEEDS = process.env["WALNUT_CASES"] === "all" ? 100 : 8;
const WAL = `${DATA_DIR}/member/wal`;
const BASE = "/data/base.db";
const KEYS = ["a1", "a2", "a3", "b1", "b2"];
const USERS = ["root", "root", "ann", "bob"];
const SCRATCH = { scratch: "/data/scratch", onProgress: (): void => undefined };

const NO_TIMES = { timesOf: () => Promise.resolve(undefined) };

/** An outcome in one word. A transaction is `then` or `else`, or `applied` if its branch is open. */
type Mark = "unknown" | "applied" | "then" | "else" | `rejected:${string}`;

/**
 * What decides a request besides permissions and alarms; `admin` is a request that may change
 * those.
 */
type Need = "keys" | "lease" | "admin";

class Scene {
  /** By entry, what the member answered. */
  readonly answers = new Map<number, Mark>();
  readonly needs = new Map<number, ReadonlySet<Need>>();
  #needs = new Set<Need>();
  readonly #running: RunningMember;
  readonly #random: SeededRandom;
  readonly #callers = new Map<string, CallContext>();

  private constructor(running: RunningMember, seed: number) {
    this.#running = running;
    this.#random = new SeededRandom(seed);
  }

  static async start(seed: number): Promise<Scene> {
    const machine = machineOf(new SimDisk());
    const credentials = {
      hasher: plainHasher,
      tokens: new SimpleTokens(machine.clock, machine.platform.random),
    };
    const options = { snapshotCount: 100_000, segmentsKept: 0, segmentBytes: 1024 };
    return new Scene(await startMember(machine, options, credentials), seed);
  }

  get member(): RunningMember["member"] {
    return this.#running.member;
  }

  get index(): number {
    return this.member.maintenance.status().raftAppliedIndex;
  }

  /** Makes the calls at once. Their answers are noted if each has an entry. */
  async ask(...calls: (() => Promise<unknown>)[]): Promise<void> {
    const before = this.index;
    // By its times, a log without its beginning shows that Walnut wrote it.
    this.#running.clock.advance(10);
    const marks = await timePassesUntil(
      this.#running,
      Promise.all(calls.map((call) => markOf(call))),
    );
    for (let index = before + 1; index <= this.index; index++) this.needs.set(index, this.#needs);
    this.#needs = new Set();
    if (this.index === before + calls.length) {
      for (const [i, mark] of marks.entries()) this.answers.set(before + i + 1, mark);
    }
  }

  as(user: string): CallContext | undefined {
    return this.#callers.get(user);
  }

  /** `ann` may write the keys that begin with `a`, and `bob` none. */
  async enableAuth(): Promise<void> {
    const { auth } = this.member;
    const perm = { permType: 2, key: bytesOf("a"), rangeEnd: bytesOf("b") } as const;
    for (const name of new Set(USERS)) {
      await this.ask(() => auth.call("authUserAdd", userAdd(name)));
    }
    await this.ask(() => auth.call("authEnable", {}));
    await this.ask(() => auth.call("authRoleAdd", { name: "a" }));
    await this.ask(() => auth.call("authRoleGrantPermission", { name: "a", perm }));
    await this.ask(() => auth.call("authUserGrantRole", { user: "ann", role: "a" }));
    await this.ask(() => auth.call("authUserGrantRole", { user: "root", role: "root" }));
    await this.ask(() => auth.call("authEnable", {}));
    for (const name of new Set(USERS)) {
      await this.ask(async () => {
        this.#callers.set(name, {
          token: (await auth.authenticate({ name, password: name })).token,
        });
      });
    }
  }

  /** @param isCalm leaves users, roles and alarms as they are */
  async play(count: number, isCalm: boolean): Promise<void> {
    const random = this.#random;
    const { writes, leases, auth, maintenance } = this.member;
    for (let i = 0; i < count; i++) {
      const by = this.as(random.pick(USERS));
      const admin = isCalm ? this.as("bob") : by;
      const rare = isCalm && admin === undefined ? 0 : 1;
      const [key, ID, role] = [
        random.pick(KEYS),
        BigInt(random.between(1, 4)),
        random.pick(["a", "x"]),
      ];
      const put = (): Promise<unknown> =>
        writes.put(putRequest(key, this.#value(), this.#putOptions()), by);
      const addRole = (): Promise<unknown> =>
        auth.call("authRoleAdd", { name: `r${this.index}` }, this.as("root"));
      const alarm = {
        action: random.oneIn(4) ? 1 : 2,
        memberID: 1n,
        alarm: random.oneIn(6) ? 2 : 1,
      } as const;
      const change = isCalm ? undefined : "admin";
      const [need, ...calls] = random.weighted<[Need | undefined, ...(() => Promise<unknown>)[]]>([
        [8, [undefined, put]],
        [10, [undefined, () => writes.txn(this.#txn(true), by)]],
        [
          3,
          [
            undefined,
            () => writes.deleteRange(deleteRequest(key, random.pick(["", "", "b", "c"])), by),
          ],
        ],
        [2, ["lease", () => leases.leaseGrant({ ID, TTL: 1_000_000 }, by)]],
        [1, ["lease", () => leases.leaseRevoke({ ID }, by)]],
        [
          1,
          [
            "keys",
            () => writes.compact({ revision: this.#revision(), physical: true }, this.as("root")),
          ],
        ],
        [
          rare,
          [
            change,
            () =>
              auth.call("authUserGrantRole", { user: random.pick(["bob", "eve"]), role }, admin),
          ],
        ],
        [rare, [change, () => auth.call("authUserRevokeRole", { name: "bob", role }, admin)]],
        [rare, [change, () => auth.call("authRoleAdd", { name: role }, admin)]],
        [isCalm ? 0 : 1, [change, addRole, () => soon().then(put)]],
        [isCalm ? 0 : 2, [change, () => maintenance.alarm(alarm, this.as("root"))]],
      ]);
      if (need !== undefined) this.#needs.add(need);
      await this.ask(...calls);
    }
  }

  #needing<Value>(need: Need, value: Value): Value {
    this.#needs.add(need);
    return value;
  }

  #revision(): number {
    return Math.max(1, this.member.requests.header().revision + this.#random.between(-6, 2));
  }

  /** Values repeat, so that comparisons of values are met. */
  #value(): string {
    return this.#random.oneIn(3) ? "same" : `value ${this.index}`;
  }

  #putOptions(): Parameters<typeof putRequest>[2] {
    const random = this.#random;
    if (random.oneIn(4)) return this.#needing("lease", { lease: BigInt(random.between(1, 4)) });
    return random.oneIn(8) ? this.#needing("keys", { ignoreLease: true }) : {};
  }

  #txn(mayNest: boolean): TxnRequest {
    const random = this.#random;
    const key = random.pick(KEYS);
    const condition = random.pick<Compare>([
      compare(
        0,
        random.pick([0, 1] as const),
        { $case: "version", value: random.between(0, 2) },
        key,
      ),
      compare(
        2,
        random.pick([0, 1, 2] as const),
        { $case: "modRevision", value: this.#revision() },
        key,
      ),
      compare(3, 0, { $case: "value", value: bytesOf("same") }, key),
      compare(0, 1, { $case: "version", value: 0 }, "a", "b"),
    ]);
    const branch = (): RequestOp[] =>
      random.weighted<() => RequestOp[]>([
        [
          5,
          () => [
            op.put(random.oneIn(2) ? key : random.pick(KEYS), this.#value(), this.#putOptions()),
          ],
        ],
        [2, () => [op.delete(random.pick(KEYS), random.pick(["", "b"]))]],
        [1, () => this.#needing("keys", [op.range(key, "", { revision: this.#revision() })])],
        [mayNest ? 1 : 0, () => [op.txn(this.#txn(false))]],
        [3, () => []],
      ])();
    return txnRequest({ compare: [condition], success: branch(), failure: branch() });
  }

  async backUp(): Promise<void> {
    const { disk } = this.#running;
    await timePassesUntil(this.#running, this.member.maintenance.hash()); // commits the open batch
    const bytes = new Uint8Array(this.member.maintenance.status().dbSize);
    const file = await disk.open(`${DATA_DIR}/member/snap/db`, "read");
    await file.read(bytes, 0);
    await file.close();
    disk.writeAll(BASE, bytes);
  }

  stop(): Promise<void> {
    return stopMember(this.#running);
  }

  /**
   * Removes the segments before the one that has an entry, and returns the first entry that is
   * left.
   */
  async purgeBefore(index: number): Promise<number> {
    const { disk } = this.#running;
    const segments = await listSegments(disk, WAL);
    const kept = segments.findLastIndex((segment) => segment.index <= index);
    for (const { name } of segments.slice(0, kept)) await disk.removeFile(`${WAL}/${name}`);
    return segments[kept]!.index;
  }

  run<Value>(work: (platform: RunningMember["platform"]) => Promise<Value>): Promise<Value> {
    return timePassesUntil(this.#running, work(this.#running.platform));
  }

  removeRecord(): Promise<void> {
    return this.#running.disk.removeTree(sourceOf(WAL).outcomesDir!);
  }

  /** Returns the outcomes by the indexes of their entries. */
  async outcomes(files: Partial<LogSource> = {}): Promise<Map<number, KnownOutcome>> {
    const outcomes = new Map<number, KnownOutcome>();
    const source = { ...sourceOf(WAL), ...files };
    const { problems } = await this.run((d) =>
      readEntries({ ...d, ...NO_TIMES }, source, SCRATCH, {
        onEntries: (entries) => {
          for (const { index, outcome } of entries) outcomes.set(index, outcome);
        },
      }),
    );
    assert.deepEqual(problems, []);
    return outcomes;
  }
}

const userAdd = (
  name: string,
): { name: string; password: string; options: undefined; hashedPassword: string } => ({
  name,
  password: name,
  options: undefined,
  hashedPassword: "",
});

/** Resolves when a call that was just made is proposed, and before it is applied. */
async function soon(): Promise<void> {
  for (let turn = 0; turn < 10; turn++) await Promise.resolve();
}

async function markOf(call: () => Promise<unknown>): Promise<Mark> {
  try {
    const succeeded = ((await call()) as { succeeded?: boolean } | undefined)?.succeeded;
    if (succeeded === undefined) return "applied";
    return succeeded ? "then" : "else";
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    return `rejected:${error.code}`;
  }
}

function markIn(outcomes: ReadonlyMap<number, KnownOutcome>, index: number): Mark {
  const { verdict, rejection, branches } = outcomes.get(index)!;
  if (verdict === "rejected") return `rejected:${rejection ?? ""}`;
  if (verdict === "unknown" || branches[0] === undefined) return verdict;
  return branches[0] ? "then" : "else";
}

test("the record, a replay of the whole log and one from a snapshot give the member's answers", async () => {
  const seen = new Set<Mark>();
  for (let seed = 1; seed <= SEEDS; seed++) {
    const scene = await Scene.start(seed);
    await scene.play(10, true);
    await scene.enableAuth();
    await scene.play(20, true);
    await scene.backUp();
    const backedUp = scene.index;
    await scene.play(80, false);
    await scene.stop();
    const recorded = await scene.outcomes();
    await scene.removeRecord();
    const whole = await scene.outcomes();
    await scene.purgeBefore(backedUp - 20);
    const rest = await scene.outcomes({ base: BASE });
    for (const [index, answer] of scene.answers) {
      const place = `seed ${seed}, entry ${index}`;
      seen.add(answer);
      assert.equal(markIn(recorded, index), answer, place);
      assert.deepEqual(whole.get(index), recorded.get(index), place);
      if (index > backedUp) assert.deepEqual(rest.get(index), recorded.get(index), place);
    }
  }
  const codes = [
    "AUTH_PERMISSION_DENIED",
    "AUTH_OLD_REVISION",
    "AUTH_ROLE_EXISTS",
    "AUTH_USER_NOT_FOUND",
    "SERVER_NO_SPACE",
    "LEASE_NOT_FOUND",
    "LEASE_EXISTS",
    "KEY_NOT_FOUND",
    "MVCC_COMPACTED",
  ];
  assert.deepEqual(
    codes.filter((code) => !seen.has(`rejected:${code}`)),
    [],
    "these rejections did not occur",
  );
});

/**
 * The mark that an entry must have before that of `db`, if no user, role or alarm has changed in
 * between.
 */
function requiredMark(answer: Mark, needs: ReadonlySet<Need>): Mark | undefined {
  if (answer.startsWith("rejected:SERVER_")) return answer;
  // A caller needs the permission for the other keys of the lease, too.
  if (needs.has("lease")) return undefined;
  if (answer.startsWith("rejected:AUTH_")) return answer;
  return needs.has("keys") ? undefined : "applied";
}

/** Whether a mark says the same as a more exact one. */
const fits = (mark: Mark, exact: Mark): boolean =>
  exact.startsWith(mark) ||
  mark === "unknown" ||
  (mark === "applied" && /^(then|else)$/.test(exact));

for (const isCalm of [true, false]) {
  test(`a log without its beginning has no wrong mark, and all that db decides, while users and alarms ${isCalm ? "stay" : "change"}`, async () => {
    const required = new Set<Mark | undefined>();
    for (let seed = 1; seed <= SEEDS; seed++) {
      const scene = await Scene.start(seed);
      if (seed % 3 > 0) await scene.enableAuth();
      await scene.play(40, isCalm);
      const purged = scene.index;
      await scene.play(30, isCalm);
      await scene.play(30, isCalm || seed % 2 === 0);
      await scene.backUp(); // as the `db` of a running member, it lacks the newest entries
      await scene.play(15, isCalm);
      await scene.stop();
      await scene.removeRecord();
      const first = await scene.purgeBefore(purged);
      const stored = (await scene.run((d) => readDatabasePoint(d, BASE))).consistentIndex;
      const outcomes = await scene.outcomes({ db: BASE });
      const changed =
        [...scene.needs].findLast(([index, needs]) => index <= stored && needs.has("admin"))?.[0] ??
        0;
      for (const [index, answer] of scene.answers) {
        if (index < first) continue;
        const mark = markIn(outcomes, index);
        const place = `seed ${seed}, entry ${index}: ${mark}, but was ${answer}`;
        assert.ok(index > stored ? mark === answer : fits(mark, answer), place);
        if (index <= changed || index > stored) continue;
        const least = requiredMark(answer, scene.needs.get(index)!);
        required.add(least);
        assert.ok(fits(least ?? "unknown", mark), place);
      }
    }
    for (const mark of ["applied", "rejected:AUTH_PERMISSION_DENIED"] as const) {
      assert.ok(required.has(mark), `${mark} did not occur`);
    }
  });
}

test("lines and JSON have the marks, and `history` has no version for a rejected request", async () => {
  const scene = await Scene.start(1);
  const { writes } = scene.member;
  await scene.enableAuth();
  for (let i = 0; i < 30; i++) {
    await scene.ask(() => writes.put(putRequest("a1", "filler"), scene.as("ann")));
  }
  const fromIndex = scene.index + 1;
  const missing = compare(0, 0, { $case: "version", value: 0 }, "b1");
  await scene.ask(() => writes.put(putRequest("b1", "1"), scene.as("root")));
  await scene.ask(() => writes.put(putRequest("b1", "2"), scene.as("ann")));
  await scene.ask(() =>
    writes.txn(txnRequest({ compare: [missing], success: [op.delete("a1")] }), scene.as("root")),
  );
  await scene.ask(() => writes.put(putRequest("b1", "3"), scene.as("root")));
  await scene.ask(() =>
    writes.compact(
      { revision: scene.member.requests.header().revision, physical: true },
      scene.as("root"),
    ),
  );
  await scene.stop();
  const read = (json: boolean, files: Partial<LogSource> = {}): ReturnType<typeof readLog> =>
    scene.run((d) => readLog(d, { ...sourceOf(WAL), ...files }, { ...SCRATCH, fromIndex, json }));
  /** Returns the column of revisions, and the text in brackets. */
  const marksOf = (lines: readonly string[]): string[] =>
    lines.map((line) => line.replace(/^\d+  (?:(\d+|\?+)  )?.*?(?:\[([^[]*)\])?$/, "$1|$2"));
  const denied = "|rejected: permission denied";
  const applied = '"outcome":"applied"';

  assert.ok((await scene.purgeBefore(fromIndex)) > 1);
  const { lines, notes } = await read(false);
  assert.deepEqual(marksOf(lines), ["32|", denied, "|conditions not met", "33|", "|"]);
  assert.deepEqual(notes, []);
  assert.deepEqual(
    (await read(true)).lines.map((line) => /("outcome".*)\}$/.exec(line)?.[1]),
    [
      applied,
      '"outcome":"rejected","error":"AUTH_PERMISSION_DENIED"',
      `${applied},"succeeded":false`,
      applied,
      applied,
    ],
  );

  await scene.removeRecord();
  const withoutDb = await read(false, { db: "/data/missing" });
  assert.deepEqual(
    marksOf(withoutDb.lines),
    Array.from({ length: 5 }, () => "??|"),
  );
  assert.match(
    withoutDb.notes.join("\n"),
    /^the source does not show what each request did[^\n]*$/,
  );
  assert.equal(marksOf((await read(false)).lines)[1], denied);

  const { versions } = await scene.run((d) =>
    readKeyHistory({ ...d, ...NO_TIMES }, WAL, bytesOf("b1"), SCRATCH),
  );
  assert.deepEqual(
    versions.map(({ value, isCertain }) => [value, isCertain]),
    [
      [bytesOf("1"), true],
      [bytesOf("3"), true],
    ],
  );
});
