/**
 * A running member on a simulated disk, whose directory can be aged, and `undo` on a copy of that
 * directory.
 */
import assert from "node:assert/strict";
import { SimDisk } from "../../../../sim/disk.ts";
import { EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import {
  Compare_CompareResult as CompareResult,
  Compare_CompareTarget as CompareTarget,
  type RequestOp,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import {
  bytesOf,
  contentOf,
  DATA_DIR,
  deleteRequest,
  machineOf,
  putRequest,
  startMember,
  textOf,
  timePassesUntil,
  txnRequest,
  type RunningMember,
} from "../../../server/member/test-support/fixture.ts";
import { listSegments } from "../../../storage/wal/segment-files.ts";
import { findDatabases } from "../../../recovery/replay/base-files.ts";
import { withDeducedHistory } from "../deduced/deduce.ts";
import type { DeducedHistory } from "../deduced/deduced-history.ts";
import { type PlanOptions, visitPlan } from "../find-plan.ts";
import type { Plan } from "../plan.ts";
import { PutBack, type PutBackOptions, type PutBackServer } from "../put-back.ts";
import type { KeyChange, KeyState } from "../key-history.ts";

const WAL = `${DATA_DIR}/member/wal`;
const DB = `${DATA_DIR}/member/snap/db`;
const COPY = { walDir: "/data/copy/wal", snapDir: "/data/copy/snap" };
const RECORD = `${DATA_DIR}/member/outcomes`;
const COPIED_RECORD = "/data/copy/outcomes";
const FROZEN_DB = "/data/frozen.db";
export const BACKUP = "/data/backup.db";

/** The texts that the API gives to the member's errors. */
const API_TEXTS = [
  [/LEASE_NOT_FOUND/, "requested lease not found"],
  [/_COMPACTED/, "mvcc: required revision has been compacted"],
  [/_FUTURE/, "mvcc: required revision is a future revision"],
] as const;

export type Selection = Partial<
  Pick<
    PlanOptions,
    | "points"
    | "exceptions"
    | "isOfUser"
    | "onlyDeletes"
    | "prefix"
    | "isWholeKey"
    | "namespace"
    | "base"
    | "onProgress"
  >
>;

/** A state as text: the value, with its doubt in brackets. */
function stateText(state: KeyState): string {
  if (typeof state === "string") return state;
  return state.doubt === undefined
    ? textOf(state.value)
    : `${textOf(state.value)} (${state.doubt})`;
}

export class UndoFixture {
  readonly #running: RunningMember;
  /** Segments that begin before this entry count as purged. */
  #firstKept = 0;
  #isDatabaseFrozen = false;
  /** Whether `undo` gets the record of outcomes. Without it, the directory is like one of etcd. */
  hasRecord = false;

  private constructor(running: RunningMember) {
    this.#running = running;
  }

  static async start(): Promise<UndoFixture> {
    return new UndoFixture(
      await startMember(machineOf(new SimDisk()), { snapshotCount: 100_000, segmentsKept: 0 }),
    );
  }

  get member(): RunningMember["member"] {
    return this.#running.member;
  }

  /** The last entry. */
  get index(): number {
    return this.member.maintenance.status().raftAppliedIndex;
  }

  get revision(): number {
    return this.member.requests.header().revision;
  }

  wait<Value>(promise: Promise<Value>): Promise<Value> {
    return timePassesUntil(this.#running, promise);
  }

  async put(key: string, value: string | Uint8Array, lease = 0n): Promise<void> {
    const bytes = typeof value === "string" ? bytesOf(value) : value;
    await this.wait(this.member.writes.put(putRequest(key, "", { value: bytes, lease })));
  }

  async delete(key: string, end = ""): Promise<void> {
    await this.wait(this.member.writes.deleteRange(deleteRequest(key, { rangeEnd: bytesOf(end) })));
  }

  /**
   * Writes as Kubernetes does: only if the key has a mod revision, by default its current one.
   *
   * @param value undefined deletes the key
   */
  async swap(
    key: string,
    value: string | Uint8Array | undefined,
    modRevision?: number,
  ): Promise<void> {
    const expected = modRevision ?? (await this.content()).get(key)?.revision ?? 0;
    const request: RequestOp["request"] =
      value === undefined
        ? { $case: "requestDeleteRange", value: deleteRequest(key) }
        : {
            $case: "requestPut",
            value: putRequest(key, "", {
              value: typeof value === "string" ? bytesOf(value) : value,
            }),
          };
    const compare = {
      result: CompareResult.EQUAL,
      target: CompareTarget.MOD,
      key: bytesOf(key),
      rangeEnd: EMPTY_BYTES,
    };
    const targetUnion = { $case: "modRevision", value: expected } as const;
    await this.wait(
      this.member.writes.txn(
        txnRequest({ compare: [{ ...compare, targetUnion }], success: [{ request }] }),
      ),
    );
  }

  async grant(ID: bigint): Promise<void> {
    await this.wait(this.member.leases.leaseGrant({ ID, TTL: 1_000_000 }));
  }

  async revoke(ID: bigint): Promise<void> {
    await this.wait(this.member.leases.leaseRevoke({ ID }));
  }

  async compact(revision = this.revision): Promise<void> {
    await this.wait(this.member.writes.compact({ revision, physical: true }));
  }

  /** From now on the log lacks everything that was written so far. */
  async purge(): Promise<void> {
    const purged = this.index;
    do {
      await this.put("~filler", "x".repeat(2_000));
      this.#firstKept = (await listSegments(this.#running.disk, WAL)).at(-1)!.index;
    } while (this.#firstKept <= purged);
    // Like a real log, the rest does not consist only of requests that may all have failed.
    await this.put("~filler", `kept ${this.index}`);
  }

  /**
   * Removes all but the last segment from the directory that `undo` is reading, as a server would.
   * Returns their number.
   */
  async purgeMeanwhile(): Promise<number> {
    const { disk } = this.#running;
    const old = (await listSegments(disk, COPY.walDir)).slice(0, -1);
    for (const { name } of old) await disk.removeFile(`${COPY.walDir}/${name}`);
    return old.length;
  }

  async backUp(): Promise<void> {
    await this.#copyDatabase(BACKUP);
  }

  /** From now on only the log gets the writes, as if the member were killed before a commit. */
  async freezeDatabase(): Promise<void> {
    await this.#copyDatabase(FROZEN_DB);
    this.#isDatabaseFrozen = true;
  }

  content(): ReturnType<typeof contentOf> {
    return contentOf(this.member);
  }

  /** The values of the keys, without the filler. */
  async values(): Promise<Record<string, string>> {
    const pairs = [...(await this.content())].map(([key, { value }]) => [key, value] as const);
    return Object.fromEntries(pairs.filter(([key]) => key !== "~filler"));
  }

  withPlan<Value>(
    selection: Selection,
    use: (plan: Plan) => Value | Promise<Value>,
  ): Promise<Value> {
    const { disk, platform } = this.#running;
    return this.#withCopy(async () => {
      let value: Value;
      const options = { ...COPY, points: undefined, scratch: "/data/copy/scratch", ...selection };
      await visitPlan(platform, options, async (plan) => {
        value = await use(plan);
      });
      assert.deepEqual(
        (await disk.list("/data/copy")).map(({ name }) => name),
        ["outcomes", "snap", "wal"],
        "scratch files are left",
      );
      return value!;
    });
  }

  withDeduced(
    backup: string | undefined,
    use: (keyHistory: DeducedHistory) => void,
  ): Promise<void> {
    const { platform } = this.#running;
    return this.#withCopy(async () => {
      const sources = backup === undefined ? [COPY] : [COPY, { ...COPY, base: backup }];
      const found = await Promise.all(
        sources.map((each) => findDatabases(platform, each, "/data/copy/live")),
      );
      const databases = found.flatMap((each) => each.found);
      const scratch = ["/data/copy/1", "/data/copy/2"] as const;
      const options = {
        ...COPY,
        databases,
        index: undefined,
        scratch,
        onProgress: () => undefined,
      };
      await withDeducedHistory(platform, options, (keyHistory) => Promise.resolve(use(keyHistory)));
    });
  }

  changes(selection: Selection): Promise<KeyChange[]> {
    return this.withPlan(selection, (plan) => plan.stages().flatMap((stage) => [...stage]));
  }

  /** By key, the state before the requests. */
  async oldValues(selection: Selection): Promise<Record<string, string>> {
    return Object.fromEntries(
      (await this.changes(selection)).map(({ key, before }) => [textOf(key), stateText(before)]),
    );
  }

  get server(): PutBackServer {
    const { writes, leases } = this.member;
    return {
      txn: (request) =>
        writes.txn(request).catch((error: unknown) => {
          const text = API_TEXTS.find(([code]) => code.test(String(error)))?.[1];
          throw text === undefined ? error : new Error(`etcdserver: ${text}`);
        }),
      hasLease: async (ID) => (await leases.leaseTimeToLive({ ID, keys: false })).TTL >= 0,
    };
  }

  /** @returns the outcome of each key */
  undo(
    selection: Selection,
    options: Partial<PutBackOptions> & { readonly deleteCreated?: boolean } = {},
    server = this.server,
  ): Promise<Record<string, string>> {
    return this.withPlan(selection, async (plan) => {
      const outcomes: Record<string, string> = {};
      const putBack = new PutBack(server, {
        force: false,
        isCreation:
          options.deleteCreated === true ? (current) => plan.isCreation(current) : undefined,
        includeUncertain: true,
        outlivesLease: () => true,
        onKey: ({ key }, outcome) => {
          outcomes[textOf(key)] = outcome;
        },
        onMissingLease: () => undefined,
        ...options,
      });
      for (const stage of plan.stages()) await putBack.write(stage);
      return outcomes;
    });
  }

  async #withCopy<Value>(work: () => Promise<Value>): Promise<Value> {
    const { disk } = this.#running;
    for (const folder of ["/data/copy", COPY.walDir, COPY.snapDir, COPIED_RECORD]) {
      await disk.makeFolder(folder);
    }
    if (this.#isDatabaseFrozen) disk.writeAll(`${COPY.snapDir}/db`, disk.readAll(FROZEN_DB));
    else await this.#copyDatabase(`${COPY.snapDir}/db`);
    for (const { name, index } of await listSegments(disk, WAL)) {
      if (index >= this.#firstKept) {
        disk.writeAll(`${COPY.walDir}/${name}`, disk.readAll(`${WAL}/${name}`));
      }
    }
    if (this.hasRecord) await this.#copyRecord();
    try {
      return await this.wait(work());
    } finally {
      await disk.removeTree("/data/copy");
    }
  }

  async #copyRecord(): Promise<void> {
    const { disk, clock } = this.#running;
    // The member writes its record a moment after it has applied an entry.
    await this.wait(new Promise<void>((resolve) => void clock.after(1_000, resolve)));
    for (const { name } of await disk.list(RECORD)) {
      disk.writeAll(`${COPIED_RECORD}/${name}`, disk.readAll(`${RECORD}/${name}`));
    }
  }

  /** Without the space that the file has in reserve, which takes long to copy. */
  async #copyDatabase(to: string): Promise<void> {
    const { disk, member } = this.#running;
    await this.wait(member.maintenance.hash()); // commits the open batch
    const bytes = new Uint8Array(member.maintenance.status().dbSize);
    const file = await disk.open(DB, "read");
    await file.read(bytes, 0);
    await file.close();
    disk.writeAll(to, bytes);
  }
}
