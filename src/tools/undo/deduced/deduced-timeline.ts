/**
 * The timeline of a log that cannot be replayed, because its beginning is purged and the history of
 * `db` is compacted.
 *
 * The requests in the log still have the values. A first pass follows them without knowing any key,
 * and counts revisions back from `db`. Further passes begin with the older keys that `db` and a
 * backup have, and use the revisions to decide conditions that were open.
 */
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import type { Store } from "../../../storage/mvcc/store.ts";
import { ReplayError } from "../../../recovery/replay/errors.ts";
import type { ReplayDependencies, ReplayProgress } from "../../../recovery/replay/replay.ts";
import { lastAppliedIndex, type BaseFile } from "../../../recovery/replay/base-files.ts";
import {
  pairAt,
  type KeyState,
  type Located,
  type HistoryPosition,
  type Points,
  type Steps,
  type Timeline,
} from "../timeline.ts";
import { matchRows, readCluster, seed, type Seeds } from "./databases.ts";
import { KnownKeys, recordOf } from "./known-keys.ts";
import { LogPass, type PassOptions } from "./log-pass.ts";
import { requestsOf, stretchesOf, type Stretch } from "./log-stretch.ts";
import { Evidence, type RevisionBounds } from "./revision-bounds.ts";
import { overlapsPrefix } from "./spans.ts";

/** Passes after the first one. They end earlier when one finds no further revision. */
const SEEDED_PASSES_MAX = 3;

export interface DeducedOptions {
  /** Undefined to compare only the newest database with a backup. */
  readonly walDir: string | undefined;
  readonly databases: readonly BaseFile[];
  /** An entry that the timeline should have, if the log has gaps; by default the last one. */
  readonly index: number | undefined;
  /** Two paths for scratch files. The caller removes them. */
  readonly scratch: readonly [string, string];
  readonly onProgress: (progress: ReplayProgress) => void;
}

/** The entries that are followed, and the databases that go with them. */
interface Material {
  readonly stretch: Stretch;
  /**
   * The databases that end within the stretch, oldest first: that one has the most keys from before
   * it.
   */
  readonly within: readonly BaseFile[];
  readonly backup: BaseFile | undefined;
  readonly committedTo: number;
  readonly hasAuth: boolean;
}

interface Followed {
  readonly pass: LogPass;
  readonly creations: ReadonlySet<number>;
  readonly bounds: RevisionBounds;
}

/**
 * Calls `visit` with the timeline, unless the log has no entries. @throws WalError `WAL_NOT_FOUND`;
 * errors of a damaged database
 */
export async function withDeducedTimeline(
  d: ReplayDependencies,
  options: DeducedOptions,
  visit: (timeline: DeducedTimeline) => Promise<void>,
): Promise<void> {
  const material = await findMaterial(d, options);
  if (material === undefined) return;
  const { stretch, within, backup } = material;
  const firstKeys = await KnownKeys.create(d, options.scratch[0]);
  try {
    const unbounded = new Evidence(stretch.last - stretch.first + 1).solve();
    const unseeded = await follow(d, options, material, firstKeys, {
      bounds: unbounded,
      completeAfter: Infinity,
      floor: 1,
    });
    for (let { bounds } = unseeded, count = 1; ; count++) {
      const keys = await KnownKeys.create(d, options.scratch[1]);
      try {
        const seeds = await seed(d, keys, {
          database: within[0],
          backup,
          unseeded: unseeded.pass,
          bounds,
        });
        const known = {
          bounds,
          completeAfter: completeAfter(material, bounds),
          floor: seeds.revisions.at(-1) ?? 1,
        };
        const followed = await follow(d, options, material, keys, known);
        if (count === SEEDED_PASSES_MAX || !followed.bounds.isBetterThan(bounds)) {
          await visit(new DeducedTimeline(material, seeds, followed, d.memoryLimitBytes?.()));
          return;
        }
        bounds = followed.bounds;
      } finally {
        await keys.close();
      }
    }
  } finally {
    await firstKeys.close();
  }
}

async function findMaterial(
  d: ReplayDependencies,
  options: DeducedOptions,
): Promise<Material | undefined> {
  const { index = Infinity } = options;
  const databases = options.databases.toSorted((a, b) => a.revision - b.revision);
  const newest = databases.at(-1);
  const applied = newest?.consistentIndex ?? 0;
  const stretches =
    options.walDir === undefined
      ? [{ first: applied + 1, last: applied }]
      : await stretchesOf(d, options.walDir);
  const stretch = stretches.find(({ last }) => index <= last) ?? stretches.at(-1);
  if (stretch === undefined) return undefined;
  const within = databases.filter(
    ({ consistentIndex: at }) => at > 0 && at >= stretch.first - 1 && at <= stretch.last,
  );
  const backup = databases.findLast(
    (file) =>
      file.consistentIndex < stretch.first - 1 &&
      file.revision <= (within[0]?.revision ?? Infinity),
  );
  const cluster = newest === undefined ? undefined : await readCluster(d, newest.path);
  // In a cluster of one member an entry is committed when it is durable.
  const committedTo = cluster?.isSingle === true ? Infinity : lastAppliedIndex(databases);
  return { stretch, within, backup, committedTo, hasAuth: cluster?.hasAuth ?? false };
}

/** The position after which the oldest database has every key that existed: that of its compaction. */
function completeAfter({ within: [database], stretch }: Material, bounds: RevisionBounds): number {
  if (database === undefined) return Infinity;
  const { last } = bounds.makersOf(database.compactRevision);
  return last < 0 ? database.consistentIndex - stretch.first + 1 : last;
}

async function follow(
  d: ReplayDependencies,
  { walDir, onProgress }: DeducedOptions,
  { stretch, within, committedTo, hasAuth }: Material,
  keys: KnownKeys,
  { floor, ...known }: Pick<PassOptions, "bounds" | "completeAfter"> & { readonly floor: number },
): Promise<Followed> {
  const pass = new LogPass(keys, { entries: stretch.last - stretch.first + 1, hasAuth, ...known });
  const positionOf = ({ consistentIndex }: BaseFile): number => consistentIndex - stretch.first + 1;
  const matchAt = within[0] === undefined ? -1 : positionOf(within[0]);
  let creations = new Set<number>();
  const showProgress = (bytesDone: number, bytesTotal: number): void =>
    onProgress({ phase: "log", bytesDone, bytesTotal });
  const batches =
    walDir === undefined
      ? []
      : requestsOf(d, { walDir, stretch, committedTo, onProgress: showProgress });
  for await (const requests of batches) {
    for (const request of requests) {
      await pass.follow(request);
      if (pass.position === matchAt) creations = await matchRows(d, within[0]!, pass);
    }
  }
  for (const database of within) {
    pass.evidence.addAnchor(positionOf(database), database.revision, "database");
  }
  return { pass, creations, bounds: pass.evidence.solve(floor) };
}

export class DeducedTimeline implements Timeline {
  readonly store: Store;
  readonly memoryLimitBytes: number | undefined;
  readonly firstStep = 2;
  /** The database from before the log that was used. */
  readonly backup: BaseFile | undefined;
  /** The entries that were followed. */
  readonly stretch: Stretch;
  readonly #compactRevision: number;
  readonly #seeds: Seeds;
  readonly #pass: LogPass;
  readonly #creations: ReadonlySet<number>;
  readonly #bounds: RevisionBounds;

  constructor(
    { stretch, within, backup }: Material,
    seeds: Seeds,
    { pass, creations, bounds }: Followed,
    memoryLimitBytes: number | undefined,
  ) {
    this.store = pass.keys.store;
    this.memoryLimitBytes = memoryLimitBytes;
    this.backup = backup;
    this.stretch = { first: stretch.first, last: stretch.first + pass.position - 1 };
    this.#compactRevision = within[0]?.compactRevision ?? Infinity;
    this.#seeds = seeds;
    this.#pass = pass;
    this.#creations = creations;
    this.#bounds = bounds;
  }

  stateOf(pair: KeyValue | undefined): KeyState {
    if (pair === undefined) return "unknown";
    const { exists, value, lease, doubt, revision, step } = recordOf(pair);
    if (value === undefined) return exists ? "unknown" : "missing";
    return {
      value,
      valueBytes: value.length,
      lease,
      doubt,
      revision: revision === 0 ? this.placeOf(step).revision : revision,
    };
  }

  stateBefore(key: Uint8Array, step: number, pair: KeyValue | undefined): KeyState {
    const { previous, doubt } = recordOf(pairAt(this.store, key, step)!);
    if (this.#creations.has(step)) return "missing";
    // A key that was created again between the backup and the log had a value before.
    if (previous === "missing" && (this.#pass.positionOf(step) > 0 || pair === undefined)) {
      return "missing";
    }
    const state = this.stateOf(pair);
    return previous === "confirmed" && doubt === undefined && typeof state !== "string"
      ? { ...state, doubt: undefined }
      : state;
  }

  placeOf(step: number): HistoryPosition {
    const position = this.#pass.positionOf(step);
    if (position > 0) {
      return { index: this.stretch.first + position - 1, revision: this.#bounds.exact(position) };
    }
    return { index: undefined, revision: this.#seeds.revisions[step - this.firstStep] };
  }

  gapAround(step: number): Steps | undefined {
    if (this.backup === undefined) return undefined;
    const gap = {
      first: this.#seedUpTo(this.backup.revision) + 1,
      last: this.#seeds.deletions.last,
    };
    return step >= gap.first && step <= gap.last ? gap : undefined;
  }

  /**
   * @param prefix of the keys that matter, one character per byte
   * @throws ReplayError `REPLAY_NOT_REACHED`
   */
  locate({ from, to }: Points, prefix: string): Located {
    const last = to === "end" ? this.#pass.position : this.#positionOf(to);
    const isCut = "index" in from && from.index < this.stretch.first;
    if (isCut && last === 0) throw this.#notReached(`entry ${from.index}`, this.#describeStretch());
    const first = isCut ? 1 : this.#positionOf(from);
    const oldRevision = (point: Points["to"], position: number): number | undefined =>
      position === 0 && point !== "end" && "revision" in point ? point.revision : undefined;
    const [oldFrom, oldTo] = [oldRevision(from, first), oldRevision(to, last)];
    const coversGap =
      oldTo === undefined && (oldFrom ?? Infinity) <= (this.backup?.revision ?? 0) + 1;
    const isBlind = this.#pass.blindDeletions.some(
      ({ position, span }) =>
        position >= first &&
        position <= last &&
        (span === undefined ? first === last : overlapsPrefix(span, prefix)),
    );
    return {
      steps: {
        first:
          oldFrom === undefined
            ? this.#pass.stepAfter(first - 1) + 1
            : this.#seedUpTo(oldFrom - 1) + 1,
        last: oldTo === undefined ? this.#pass.stepAfter(last) : this.#seedUpTo(oldTo),
        ...(coversGap ? {} : { except: this.#seeds.deletions }),
      },
      from: oldFrom === undefined ? this.#placeAt(first) : { index: undefined, revision: oldFrom },
      to: oldTo === undefined ? this.#placeAt(last) : { index: undefined, revision: oldTo },
      refusal: undefined,
      isIncomplete:
        isCut ||
        isBlind ||
        (oldFrom !== undefined &&
          oldFrom <= this.#compactRevision &&
          !(coversGap && this.backup !== undefined)),
    };
  }

  #placeAt(position: number): HistoryPosition {
    const hasChanged = position > 0 && this.#bounds.hasChanged(position) === true;
    return {
      index: this.stretch.first + position - 1,
      revision: hasChanged ? this.#bounds.exact(position) : undefined,
    };
  }

  #seedUpTo(revision: number): number {
    return this.firstStep + this.#seeds.revisions.findLastIndex((each) => each <= revision);
  }

  /** 0 for a revision from before the log, and for the entry before its first. */
  #positionOf(point: Points["from"]): number {
    const { first: firstIndex, last: lastIndex } = this.stretch;
    if ("index" in point) {
      if (point.index >= firstIndex - 1 && point.index <= lastIndex) {
        return point.index - firstIndex + 1;
      }
      throw this.#notReached(`entry ${point.index}`, this.#describeStretch());
    }
    const name = `revision ${point.revision}`;
    const { first, last } = this.#bounds.makersOf(point.revision);
    if (first < 0 || first > this.#pass.position) {
      throw this.#notReached(name, `the last one is ${this.#bounds.high(this.#pass.position)}`);
    }
    if (first === last) return first;
    const [low, high] = [
      firstIndex + Math.max(1, first) - 1,
      last < 0 ? lastIndex : firstIndex + last - 1,
    ];
    const makers = `${low === high ? `entry ${low}` : `one of the entries ${low} to ${high}`}${first === 0 ? ", or one before the log," : ""}`;
    throw this.#notReached(
      name,
      `${makers} made it, which is all that is certain: \`walnut log DIR --from ${low} --to ${high}\` shows them; give the index of one instead`,
    );
  }

  #describeStretch(): string {
    const { first, last } = this.stretch;
    if (first > last) {
      return "a database has no log entries: give a revision, or the data directory of a member";
    }
    const older = first > 1 ? "; for an older request, give its revision" : "";
    return `the log has the entries ${first} to ${last} as committed${older}`;
  }

  #notReached(name: string, why: string): ReplayError {
    return new ReplayError("REPLAY_NOT_REACHED", `${name} cannot be reached: ${why}`);
  }
}
