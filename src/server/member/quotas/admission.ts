/**
 * Decides by the quotas of its prefixes whether a write is proposed, waits or fails
 * (docs/decisions/storage.md#prefix-quotas).
 *
 * The size of a prefix changes only when a write is applied. A flood of concurrent writes could
 * therefore all pass the same check. So the bytes of admitted writes count as in flight until they
 * are applied, and a write waits if it fits only without them.
 *
 * Invariant: only applied data makes a write fail. Writes in flight make it wait, because they may
 * yet fail or add nothing.
 */
import type { Clock } from "../../../base/platform/clock.ts";
import { RequestChecks } from "../../auth/request-checks.ts";
import type { Access } from "../access/access.ts";
import type { CallContext, Receiver } from "../contract.ts";
import { RequestError } from "../errors.ts";
import type { KeyReads } from "../keys/key-reads.ts";
import type { RequestTimeouts } from "../log/request-timeouts.ts";
import type { CurrentTables } from "../tables/current-tables.ts";
import type { KeyWrite, LimitedPrefix, PrefixUse, PutBytes } from "./prefix-use.ts";
import { WritesInFlight, type Waiter } from "./writes-in-flight.ts";

/**
 * A write waits if it would bring this member's bytes in flight above this share of a quota, or
 * above `spareBytes` if that is more. A write with nothing in flight before it is exempt. Other
 * members cannot see these writes, so this bounds how far the members together exceed a quota.
 */
const IN_FLIGHT_SHARE = 1 / 16;

export interface AdmissionDependencies {
  readonly platform: { readonly clock: Clock };
  readonly currentTables: CurrentTables;
  readonly access: Access;
  readonly keyReads: KeyReads;
  readonly requestTimeouts: RequestTimeouts;
}

/** The methods of `PrefixQuotas` that the admission calls. */
export interface QuotaState {
  /** Returns the sizes of the prefixes, or undefined while there are no quotas. */
  maybeUse(): PrefixUse | undefined;
  /** Records a rejection, and returns its error. */
  onExceeded(exceeded: LimitedPrefix, user: string): RequestError;
}

/** Proposes a write to raft, and reports its outcome to `receiver`. */
type Propose<Response> = (receiver: Receiver<Response>) => void;

export class Admission {
  readonly #dependencies: AdmissionDependencies;
  readonly #quotas: QuotaState;
  readonly #inFlight = new WritesInFlight();
  /**
   * The bytes that were applied while the keys are being counted, by prefix. They stay in flight
   * until the count ends, because only then is it known whether their prefix has free space.
   */
  readonly #appliedDuringCount = new Map<string, number>();

  constructor(dependencies: AdmissionDependencies, quotas: QuotaState) {
    this.#dependencies = dependencies;
    this.#quotas = quotas;
  }

  /**
   * Calls `propose` as soon as the write may pass, which is usually at once.
   *
   * Otherwise `receiver` is rejected: with the RequestError `SERVER_PREFIX_FULL`, with a timeout,
   * or with an AuthError for a caller without permission, who must not learn what is full.
   */
  admit<Response>(
    request: KeyWrite,
    context: CallContext | undefined,
    receiver: Receiver<Response>,
    propose: Propose<Response>,
  ): void {
    const use = this.#quotas.maybeUse();
    const puts = use?.putBytesOf(request) ?? [];
    if (use === undefined || puts.length === 0) {
      propose(receiver);
      return;
    }

    // A write must not overtake the writes that already wait for one of its prefixes.
    const blockingPrefix =
      this.#inFlight.maybeAwaitedPrefix(puts) ?? this.#maybeBlockingPrefix(use, request, puts);
    if (blockingPrefix === undefined) {
      this.#proposeInFlight(puts, receiver, propose);
    } else {
      this.#admitLater(request, context, receiver, propose).catch((error: unknown) =>
        receiver.reject(error),
      );
    }
  }

  /** Call it when the count of the keys has ended. It releases the bytes applied meanwhile. */
  onCountEnded(): void {
    for (const [prefix, bytes] of this.#appliedDuringCount) this.#inFlight.remove(prefix, bytes);
    this.#appliedDuringCount.clear();
  }

  /**
   * Returns a prefix that keeps the write from passing now, if there is one. Such a prefix has too
   * many bytes in flight, or would lack the space if all of them were applied.
   */
  #maybeBlockingPrefix(
    use: PrefixUse,
    request: KeyWrite,
    puts: readonly PutBytes[],
  ): string | undefined {
    // Most writes fit even if they overwrite and delete nothing, which saves the exact check.
    let surelyFits = true;
    for (const { prefix, rule, usedBytes, bytes } of puts) {
      const inFlightBytes = this.#inFlight.bytesOf(prefix);
      const inFlightBytesMax = Math.max(IN_FLIGHT_SHARE * rule.limitBytes, use.spareBytes);
      if (inFlightBytes > 0 && inFlightBytes + bytes > inFlightBytesMax) return prefix;
      if (usedBytes + inFlightBytes + bytes > rule.limitBytes) surelyFits = false;
    }
    if (surelyFits) return undefined;

    const exceeded = use.exceededBy(request, this.#inFlight.bytesOf);
    if (exceeded === undefined) return undefined;

    // Prefer a prefix with bytes in flight: only the end of a write in flight wakes the waiting
    // writes.
    const withBytesInFlight = [exceeded, ...puts].find(
      ({ prefix }) => this.#inFlight.bytesOf(prefix) > 0,
    );
    return (withBytesInFlight ?? exceeded).prefix;
  }

  /**
   * Decides on a write that could not pass at once. The write waits for at most the request
   * timeout.
   */
  async #admitLater<Response>(
    request: KeyWrite,
    context: CallContext | undefined,
    receiver: Receiver<Response>,
    propose: Propose<Response>,
  ): Promise<void> {
    const { access, keyReads, currentTables, platform, requestTimeouts } = this.#dependencies;
    const startedAt = platform.clock.now();
    const caller = await access.callerOf(context);

    // 1. Catch up, because the client may have deleted keys through another member.
    await keyReads.linearizable();

    // 2. Check the permissions, before the caller can learn anything about the quota.
    const checks = new RequestChecks(currentTables.tables.auth, currentTables.tables.leases);
    if ("key" in request) {
      checks.put(caller, request);
    } else {
      checks.txn(caller, request);
    }

    // 3. Try the write, now or behind earlier writes, and again whenever the bytes in flight fall.
    const tryWrite: Waiter = () => {
      const use = this.#quotas.maybeUse();
      const puts = use?.putBytesOf(request) ?? [];
      const exceeded = use?.exceededBy(request);
      if (exceeded !== undefined) {
        timer.cancel();
        receiver.reject(this.#quotas.onExceeded(exceeded, caller.username));
        return undefined;
      }

      const blockingPrefix =
        use === undefined ? undefined : this.#maybeBlockingPrefix(use, request, puts);
      if (blockingPrefix !== undefined) return blockingPrefix;
      timer.cancel();
      this.#proposeInFlight(puts, receiver, propose);
      return undefined;
    };
    const timer = platform.clock.after(requestTimeouts.ms, () => {
      this.#inFlight.cancel(tryWrite);
      receiver.reject(requestTimeouts.error(startedAt));
    });

    const puts = this.#quotas.maybeUse()?.putBytesOf(request) ?? [];
    let awaitedPrefix = this.#inFlight.maybeAwaitedPrefix(puts);
    if (awaitedPrefix === undefined) awaitedPrefix = tryWrite();
    if (awaitedPrefix !== undefined) this.#inFlight.wait(awaitedPrefix, tryWrite);
  }

  /** Proposes a write, and counts its bytes as in flight until its outcome is known. */
  #proposeInFlight<Response>(
    puts: readonly PutBytes[],
    receiver: Receiver<Response>,
    propose: Propose<Response>,
  ): void {
    for (const { prefix, bytes } of puts) this.#inFlight.add(prefix, bytes);
    const resolve = (response: Response): void => {
      this.#onApplied(puts);
      receiver.resolve(response);
    };
    const reject = (error: unknown): void => {
      void this.#onFailed(puts, error);
      receiver.reject(error);
    };
    try {
      propose({ resolve, reject });
    } catch (error) {
      reject(error);
    }
  }

  #onApplied(puts: readonly PutBytes[]): void {
    const isCounting = this.#quotas.maybeUse()?.isCounting === true;
    for (const { prefix, bytes } of puts) {
      if (isCounting) {
        this.#appliedDuringCount.set(prefix, (this.#appliedDuringCount.get(prefix) ?? 0) + bytes);
      } else {
        this.#inFlight.remove(prefix, bytes);
      }
    }
  }

  /**
   * Releases the bytes of a failed write. A write that has timed out may still be applied, so it
   * stays in flight until a linearizable read ends without a timeout.
   */
  async #onFailed(puts: readonly PutBytes[], error: unknown): Promise<void> {
    let lastOutcome = error;
    while (isTimeout(lastOutcome)) {
      lastOutcome = await this.#dependencies.keyReads
        .linearizable()
        .catch((readError: unknown) => readError);
    }
    for (const { prefix, bytes } of puts) this.#inFlight.remove(prefix, bytes);
  }
}

function isTimeout(error: unknown): boolean {
  return error instanceof RequestError && error.code.startsWith("SERVER_TIMEOUT");
}
