/**
 * Tells the operator about denied calls. A client learns only "permission denied", so this file
 * logs each denial with the commands that would allow the call (`describe-denial.ts`), and
 * remembers the recent denials for `walnut doctor`.
 *
 * Any user can cause any number of denials. So both the memory and the log lines are bounded, and
 * one user cannot use up the share of the other users.
 */
import { bytesFromLatin1, latin1FromBytes } from "../../base/binary/text.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Log } from "../../base/platform/log.ts";
import { type DeniedCall, grantCommands } from "../reports/denied-call.ts";
import type { AuthTables } from "./auth-tables.ts";
import { describeDenial, KEY_BYTES_MAX, type Denial } from "./describe-denial.ts";
import { DeniedError, type RequiredPermission } from "./errors.ts";

/** The most users whose denials are remembered. */
const USERS_MAX = 20;
/** For each user, the most ranges that are remembered, and the most log lines in an interval. */
const RANGES_PER_USER_MAX = 10;
/** The most log lines in an interval, for all users together. */
const LINES_MAX = USERS_MAX * RANGES_PER_USER_MAX;
const LOG_INTERVAL_MS = 60_000;
/** The age up to which `recent` returns a denial. */
const RECENT_MS = 3_600_000;

/** Calls that need the role `root` have no range of keys. They use this ID instead of `rangeIdOf`. */
const ADMIN_CALLS_ID = "";

export interface DeniedCallsDependencies {
  readonly currentTables: { readonly tables: { readonly auth: AuthTables } };
  readonly clock: Pick<Clock, "now" | "wallNow">;
  readonly log: Pick<Log, "warn">;
}

export class DeniedCalls {
  readonly #dependencies: DeniedCallsDependencies;
  /** The denials by user, and then by `rangeIdOf`. Both levels are ordered from oldest to newest. */
  readonly #denials = new Map<string, Map<string, Denial>>();
  /** The errors that have been counted. The gateway reports each twice: for gRPC, and for HTTP. */
  readonly #countedErrors = new WeakSet<DeniedError>();
  readonly #lineLimiter = new LineLimiter();
  /** The number of denials that were not logged since the last line. The next line reports it. */
  #omittedCount = 0;

  constructor(dependencies: DeniedCallsDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Call this with each error that a client gets. It ignores an error unless that is a denial, or
   * was caused by one. It counts each denial once.
   */
  onError(error: unknown): void {
    if (!(error instanceof DeniedError)) {
      if (error instanceof Error) this.onError(error.cause);
      return;
    }
    if (this.#countedErrors.has(error)) return;
    this.#countedErrors.add(error);

    const { user, needs } = error;
    if (needs.length === 0) {
      this.#record(user, ADMIN_CALLS_ID, []);
      return;
    }

    // The error lists all that the request needs, including what the user already has.
    const { auth } = this.#dependencies.currentTables.tables;
    const missing = needs.filter((need) => !auth.permits(user, need)).map(withSingleKeyForm);
    if (missing.length === 1 && isHealthProbe(missing[0]!)) return;

    const missingByRange = Map.groupBy(missing, rangeIdOf);
    for (const [rangeId, rangeNeeds] of missingByRange.entries().take(RANGES_PER_USER_MAX)) {
      this.#record(user, rangeId, rangeNeeds.map(withTruncatedKeys));
    }
  }

  /** Returns the denials of the last hour, except where the user has been given the permission. */
  recent(): DeniedCall[] {
    const { currentTables, clock } = this.#dependencies;
    const { auth } = currentTables.tables;
    return [...this.#denials.values()]
      .flatMap((denialsOfUser) => [...denialsOfUser.values()])
      .filter((denial) => clock.wallNow() - denial.at < RECENT_MS && isStillDenied(denial, auth))
      .map((denial) => describeDenial(denial, auth));
  }

  /** Remembers that a user was denied one range, and logs that if the limits allow it. */
  #record(user: string, rangeId: string, newNeeds: readonly RequiredPermission[]): void {
    const { clock } = this.#dependencies;
    const denialsOfUser = this.#denials.get(user) ?? new Map<string, Denial>();

    // Merge the needs with those of earlier calls. One command must allow both reading and writing,
    // because a second grant for the same range would replace the first.
    const allNeeds = [...(denialsOfUser.get(rangeId)?.needs ?? []), ...newNeeds];
    const needs = ["read", "write"].flatMap(
      (access) => allNeeds.find((need) => need.access === access) ?? [],
    );

    const denial = { user, needs, at: clock.wallNow() };
    setAsNewest(denialsOfUser, rangeId, denial, RANGES_PER_USER_MAX);
    setAsNewest(this.#denials, user, denialsOfUser, USERS_MAX);

    // A range that now needs both kinds of access gets another command, and so another line.
    const lineId = `${needs.length} ${rangeId}`;
    const isAdmitted = this.#lineLimiter.admit(user, lineId, clock.now());
    if (isAdmitted) this.#logDenial(denial);
    else this.#omittedCount++;
  }

  #logDenial(denial: Denial): void {
    const { currentTables, log } = this.#dependencies;
    const { user, action, grant, holder } = describeDenial(denial, currentTables.tables.auth);

    const fields: Record<string, string | number> = { "user-name": user, action };
    if (holder !== undefined) fields["other-writer"] = holder;
    if (grant !== undefined) {
      const commands = grantCommands(user, grant, (name) => `walnut ${name.join(" ")}`);
      fields["allow-with"] = commands.join("; ");
    }
    if (this.#omittedCount > 0) fields["omitted-denials"] = this.#omittedCount;

    log.warn("permission denied", fields);
    this.#omittedCount = 0;
  }
}

/** Limits the log lines of each interval: no line twice, and only so many per user and in all. */
class LineLimiter {
  #intervalStart = -Infinity;
  /** The IDs of the lines of the current interval, by user. */
  readonly #linesByUser = new Map<string, Set<string>>();
  #lineCount = 0;

  /** Returns whether a line may be logged, and if so, counts it. */
  admit(user: string, lineId: string, now: number): boolean {
    if (now - this.#intervalStart >= LOG_INTERVAL_MS) {
      this.#intervalStart = now;
      this.#linesByUser.clear();
      this.#lineCount = 0;
    }
    if (this.#lineCount >= LINES_MAX) return false;

    const lines = this.#linesByUser.getOrInsertComputed(user, () => new Set());
    if (lines.has(lineId) || lines.size >= RANGES_PER_USER_MAX) return false;
    lines.add(lineId);
    this.#lineCount++;
    return true;
  }
}

function isStillDenied({ user, needs }: Denial, auth: AuthTables): boolean {
  if (auth.isAdmin({ username: user, revision: 0 })) return false;
  return needs.length === 0 || needs.some((need) => !auth.permits(user, need));
}

/** Sets a key as the last of a map, and evicts the first key if the map would grow beyond `sizeMax`. */
function setAsNewest<Value>(
  map: Map<string, Value>,
  key: string,
  value: Value,
  sizeMax: number,
): void {
  map.delete(key);
  if (map.size >= sizeMax) map.delete(map.keys().next().value!);
  map.set(key, value);
}

/** Turns a range that contains exactly one key into the usual form of a single key. */
function withSingleKeyForm(need: RequiredPermission): RequiredPermission {
  return need.rangeEnd === `${need.key}\0` ? { ...need, rangeEnd: "" } : need;
}

/**
 * Whether a call has read the key `health`. `endpoint health` does that, and so do clients that
 * look for a working member. They take a denial for a success, so nothing needs to be granted.
 */
function isHealthProbe({ access, key, rangeEnd }: RequiredPermission): boolean {
  return access === "read" && key === "health" && rangeEnd === "";
}

function withTruncatedKeys({ access, key, rangeEnd }: RequiredPermission): RequiredPermission {
  return { access, key: truncateKey(key), rangeEnd: truncateKey(rangeEnd) };
}

/**
 * Keeps one byte more than `KEY_BYTES_MAX`, which shows later that the key was too long. The result
 * is a copy, because a slice of a string would keep the whole string in memory.
 */
function truncateKey(key: string): string {
  return latin1FromBytes(bytesFromLatin1(key.slice(0, KEY_BYTES_MAX + 1)));
}

/** Returns a text that identifies a range, as far as its keys are shown. */
function rangeIdOf({ key, rangeEnd }: RequiredPermission): string {
  return JSON.stringify([key.slice(0, KEY_BYTES_MAX), rangeEnd.slice(0, KEY_BYTES_MAX)]);
}
