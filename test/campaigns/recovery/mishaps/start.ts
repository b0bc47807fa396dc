/**
 * Starts a member of Walnut on a damaged directory, in this process, and reports what happened. In
 * a cluster of three the other two members run and remember what this one had acknowledged, as in
 * real life.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { CodedError, describeError } from "../../../../src/base/errors.ts";
import { utf8FromText } from "../../../../src/base/binary/text.ts";
import { nodePlatform } from "../../../../src/base/platform/node/exports.ts";
import { REVISION_BUMP } from "../../../../src/recovery/revision-bump/revision-bump.ts";
import { tableOf, withDatabaseFile } from "../../../../src/storage/data-directory/database-file.ts";
import { layoutOf } from "../../../../src/storage/data-directory/layout.ts";
import { META_KEYS } from "../../../../src/storage/mvcc/backend/meta-keys.ts";
import { BUCKETS } from "../../../../src/storage/mvcc/backend/backend.ts";
import { mainOf } from "../../../../src/storage/mvcc/revisions/revision.ts";
import { eventually } from "../../../support/cluster.ts";
import type { MemberConfig } from "../../../support/servers.ts";
import { ORDINARY_USER, type Case } from "./case.ts";
import { memberAt } from "./damage/scene.ts";
import { copyTree, listing, shortenFiles } from "./files.ts";
import { look, usersOf, type Seen } from "./history.ts";
import { WalnutMember } from "./members.ts";
import { directoryOf, type Origin } from "./origins.ts";

/** What a start did. */
export type Outcome =
  | {
      readonly kind: "serves";
      readonly seen: Seen;
      readonly users: readonly string[];
      readonly hash: number;
      readonly compactRevision: number;
    }
  | {
      readonly kind: "refuses";
      readonly code: string;
      readonly detail: string;
      readonly isChanged: boolean;
    }
  /** An error without a code, which is a bug. */
  | { readonly kind: "breaks"; readonly error: string };

export interface StartOptions {
  /** Whether the member was added to the running cluster, and has no data yet. */
  readonly joins?: boolean;
}

const SETTLED_WITHIN_MS = 30_000;

/** Runs `work` as an ordinary user, who may not read the files of root. */
export async function asOwner<T>(isOwned: boolean, work: () => Promise<T>): Promise<T> {
  if (!isOwned) return work();
  process.seteuid!(ORDINARY_USER);
  try {
    return await work();
  } finally {
    process.seteuid!(0);
  }
}

/** Starts the member of a case; stops it when its data has been read. */
export async function start(
  subject: Case,
  companions: Companions | undefined,
  options: StartOptions = {},
): Promise<Outcome> {
  const { folder, isOwned } = subject;
  const before = listing(folder);
  try {
    return await asOwner(isOwned, async () => startAndObserve(subject, companions, options));
  } catch (error) {
    if (!(error instanceof CodedError)) return { kind: "breaks", error: describeError(error) };
    return {
      kind: "refuses",
      code: error.code,
      detail: error.detail,
      isChanged: listing(folder) !== before,
    };
  }
}

async function startAndObserve(
  { origin, member, dataDir, walDir }: Case,
  companions: Companions | undefined,
  { joins = false }: StartOptions,
): Promise<Outcome> {
  const { promise: failure, reject: fail } = Promise.withResolvers<never>();
  failure.catch(() => undefined); // it may fail at any time, also when nobody waits for it
  const seat = { ...origin.seats[member]!, dataDir };
  const unraised = await maybeUnraisedRevision(dataDir);
  const running = await WalnutMember.start(seat, origin.seats, {
    walDir,
    joins,
    onFailure: fail,
  });
  try {
    return await Promise.race([observe(running, companions, unraised), failure]);
  } finally {
    await running.stop();
  }
}

/**
 * If a recovery has just raised the revision, the one that the keys are of. The compaction of the
 * next start hides it.
 */
function maybeUnraisedRevision(dataDir: string): Promise<number | undefined> {
  return withDatabaseFile(
    nodePlatform({ log: { level: "error" } }),
    layoutOf(dataDir).dbPath,
    (read) => {
      const rows = read.bucket(utf8FromText(BUCKETS.key))?.cursor();
      if (rows?.last() !== true || rows.value?.length !== 0 || mainOf(rows.key) < REVISION_BUMP) {
        return undefined;
      }
      const compacted = tableOf(read).get(BUCKETS.meta, META_KEYS.finishedCompaction);
      return Math.max(
        rows.prev() ? mainOf(rows.key) : 1,
        compacted === undefined ? 0 : mainOf(compacted),
      );
    },
  ).catch((error: unknown) => {
    if (error instanceof CodedError) return undefined; // the start reports the damage
    throw error;
  });
}

async function observe(
  running: WalnutMember,
  companions: Companions | undefined,
  unraised: number | undefined,
): Promise<Outcome> {
  const { client } = running;
  if (companions !== undefined) await companions.caughtUp(running);
  const seen = await look(client);
  const { hash, compactRevision } = await client.hashKV(seen.revision);
  return {
    kind: "serves",
    seen: { ...seen, revision: unraised ?? seen.revision },
    users: await usersOf(client),
    hash,
    compactRevision,
  };
}

/**
 * The other members of a cluster of three. They keep running from one case to the next.
 *
 * A leader remembers which entries a member has acknowledged, until there is another leader. A
 * member whose files are older than that cannot return; after an election it can. Both happen in
 * practice, so both are tried.
 */
export class Companions {
  readonly origin: Origin;
  /** The member that is not among them. */
  readonly absent: number;
  readonly #seats: readonly MemberConfig[];
  readonly #running: readonly WalnutMember[];

  private constructor(
    origin: Origin,
    absent: number,
    seats: readonly MemberConfig[],
    running: readonly WalnutMember[],
  ) {
    this.origin = origin;
    this.absent = absent;
    this.#seats = seats;
    this.#running = running;
  }

  /** Starts copies of the other members. */
  static async start(origin: Origin, absent: number, folder: string): Promise<Companions> {
    rmSync(folder, { recursive: true, force: true });
    const seats = origin.seats.map((seat, i): MemberConfig => {
      const dataDir = join(folder, seat.name);
      copyTree(directoryOf(origin, "now", i), dataDir);
      return { ...seat, dataDir };
    });
    const others = seats.filter((_, i) => i !== absent);
    const running = await Promise.all(others.map((seat) => WalnutMember.start(seat, seats)));
    return new Companions(origin, absent, seats, running);
  }

  /**
   * Lets the absent member acknowledge everything that the leader has, and stops it. Returns its
   * directory.
   */
  async remember(): Promise<string> {
    await this.forget(); // a copy of this directory may have acknowledged more in the case before
    const seat = this.#seats[this.absent]!;
    const member = await WalnutMember.start(seat, this.#seats);
    await this.caughtUp(member);
    await member.stop();
    Object.values(memberAt(seat.dataDir)).forEach(shortenFiles);
    return seat.dataDir;
  }

  /** Elects another leader, which does not know what the absent member has acknowledged. */
  async forget(): Promise<void> {
    await eventually("another member to lead", SETTLED_WITHIN_MS, async () => {
      const leader = this.#running.find(({ walnut }) => walnut.isLeader);
      const next = this.#running.find((member) => member !== leader);
      if (leader === undefined || next === undefined) return "there is no leader";
      await leader.walnut.client.client.moveLeader(
        leader.walnut.clientUrls[0]!,
        next.walnut.memberId,
      );
      return true;
    });
  }

  /** Waits until a member has applied everything that the leader has. */
  async caughtUp(member: WalnutMember): Promise<void> {
    await eventually("the member to catch up", SETTLED_WITHIN_MS, async () => {
      const [own, ...others] = await Promise.all(
        [member, ...this.#running].map(async ({ client }) => client.status()),
      );
      const index = Math.max(...others.map((each) => each.appliedIndex));
      return own!.appliedIndex >= index ? true : `it has applied ${own!.appliedIndex} of ${index}`;
    });
  }

  async stop(): Promise<void> {
    await Promise.all(this.#running.map((member) => member.stop()));
  }
}
