/**
 * One random schedule of a session with up to three `Mutex`es of one name, and a rival. It checks
 * two laws:
 *
 * 1. Two sessions never both hold the lock. A session holds it from the return of `lock` until
 *    `unlock`, or until an operator deletes that key.
 * 2. Once nobody wants the key and the network is back, the key is gone, and the lock can be used
 *    again. `#excuseVeryLateKey` has the one exception.
 */
import assert from "node:assert/strict";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { Mutex } from "../../../src/client/sessions/mutex.ts";
import { type Message, ModelLink } from "./model-link.ts";
import { createdIn, ModelServer } from "./model-server.ts";
import { advance, resetTime, untilIdle } from "./virtual-time.ts";

const MOVES_MAX = 60;
/** Longer than every timeout and pause of the client. */
const CALM_MS = 20_000;

type Move = () => void | Promise<void>;

/** @throws the broken law, with the moves that led there */
export async function playSchedule(seed: number): Promise<void> {
  resetTime();
  const schedule = new Schedule(new SeededRandom(seed));
  try {
    await schedule.play();
  } catch (error) {
    throw new Error(
      `WALNUT_SEED=${seed}: ${(error as Error).message}\n${schedule.log.join("\n")}`,
      { cause: error },
    );
  }
}

class Schedule {
  readonly log: string[] = [];
  readonly #random: SeededRandom;
  readonly #server = new ModelServer();
  readonly #link = new ModelLink(this.#server, 1n);
  readonly #rival = new Mutex(new ModelLink(this.#server, 2n).session, "lock");
  #rivalState: "outside" | "waiting" | "holding" = "outside";
  readonly #mutexes: Mutex[];
  /** The calls of `lock` and `tryLock` that are under way. */
  readonly #calls = new Map<AbortController, Mutex>();
  #unlocksUnderWay = 0;
  /** For each `Mutex` that has got the lock and not unlocked it, the create revision of its key. */
  readonly #grants = new Map<Mutex, number>();
  /** The create revisions of the keys that the session was granted, and has not unlocked. */
  readonly #held = new Set<number>();
  readonly #everGranted = new Set<number>();
  readonly #deletedByOperator = new Set<number>();
  /** How many requests were sent before the newest call that was granted the lock. */
  #requestsBeforeGrantedCall = 0;

  constructor(random: SeededRandom) {
    this.#random = random;
    this.#mutexes = Array.from(
      { length: 1 + random.below(3) },
      () => new Mutex(this.#link.session, "lock"),
    );
  }

  async play(): Promise<void> {
    const moves = this.#chooseMoves();
    this.#link.isStalled = true;
    for (let left = 1 + this.#random.below(MOVES_MAX); left > 0; left--) {
      await this.#random.pick(moves)();
      await untilIdle();
      this.#checkOneHolder();
    }
    await this.#finish();
  }

  /** Each schedule has its own mix, so that some are full of a move that others lack. */
  #chooseMoves(): Move[] {
    const some = (least: number, most: number, move: Move): Move[] =>
      Array.from({ length: least + this.#random.below(most - least + 1) }, () => move);
    return [
      ...some(2, 4, () => this.#lock(this.#random.pick(this.#mutexes), !this.#random.oneIn(5))),
      ...some(1, 3, () => this.#abort(this.#any([...this.#calls.keys()]))),
      ...some(0, 2, () => this.#unlock(this.#random.pick(this.#mutexes))),
      ...some(0, 2, () => this.#deleteKey()),
      ...some(0, 2, () => this.#moveRival()),
      ...some(0, 2, () => this.#wait(this.#random.pick([200, 1_000, 5_000]))),
      ...some(3, 10, () => this.#withMessage("arrives", (message) => this.#link.deliver(message))),
      ...some(0, 1, () =>
        this.#withMessage("is late, and its call fails", (message) => message.failCall()),
      ),
      ...some(0, 1, () => this.#withMessage("is lost", (message) => this.#lose(message))),
    ];
  }

  async #finish(): Promise<void> {
    for (const call of this.#calls.keys()) this.#abort(call);
    if (this.#random.oneIn(2)) await this.#wait(CALM_MS);
    this.log.push("the network is back");
    this.#link.heal();
    await this.#wait(CALM_MS);
    assert.equal(this.#calls.size + this.#unlocksUnderWay, 0, "a call has not returned");
    if (this.#rivalState === "outside") this.#moveRival();
    await untilIdle();
    this.#checkOneHolder();
    await this.#excuseVeryLateKey();
    this.#checkNoUnwantedKey();

    for (const mutex of this.#grants.keys()) this.#unlock(mutex);
    await this.#wait(CALM_MS);
    await this.#excuseVeryLateKey();
    this.#checkNoUnwantedKey();
    assert.equal(this.#rivalState, "holding", "the rival does not get the lock");
    this.#moveRival();
    this.#lock(this.#mutexes[0]!, true);
    await this.#wait(CALM_MS);
    assert.ok(this.#held.has(this.#keyCreated), "the session does not get the lock again");
  }

  /**
   * Once a later call was granted the lock, the client no longer watches for the key of an earlier
   * join. It cannot tell that key from one of another `Session` with the same lease, and a wait is
   * better than a second holder.
   */
  async #excuseVeryLateKey(): Promise<void> {
    const created = this.#keyCreated;
    const isVeryLate =
      (this.#link.requestsBeforeKey.get(created) ?? Infinity) < this.#requestsBeforeGrantedCall;
    if (!isVeryLate || this.#everGranted.has(created)) return;
    this.#deleteKey();
    await untilIdle();
  }

  #checkOneHolder(): void {
    const isHolding = [...this.#held].some((created) => !this.#deletedByOperator.has(created));
    assert.ok(!(isHolding && this.#rivalState === "holding"), "two sessions hold the lock");
  }

  #checkNoUnwantedKey(): void {
    assert.ok(
      this.#keyCreated === 0 || this.#held.has(this.#keyCreated),
      "a key is left that nobody wants",
    );
  }

  get #keyCreated(): number {
    return this.#server.createdOf(this.#mutexes[0]!.key);
  }

  #lock(mutex: Mutex, waits: boolean): void {
    const stop = new AbortController();
    const options = { signal: stop.signal };
    this.#note(mutex, waits ? "calls lock" : "calls tryLock");
    this.#calls.set(stop, mutex);
    const requestsBefore = this.#link.sent.length;
    void (waits ? mutex.lock(options).then(() => true) : mutex.tryLock(options))
      .then(
        (isHeld) =>
          isHeld ? this.#grant(mutex, requestsBefore) : this.#note(mutex, "finds a holder"),
        (error: Error) => this.#note(mutex, `fails: ${error.message}`),
      )
      .finally(() => this.#calls.delete(stop));
  }

  #grant(mutex: Mutex, requestsBefore: number): void {
    this.#requestsBeforeGrantedCall = Math.max(this.#requestsBeforeGrantedCall, requestsBefore);
    const created = createdIn(mutex.isHeld);
    this.#note(mutex, `holds key ${created}`);
    this.#grants.set(mutex, created);
    this.#held.add(created);
    this.#everGranted.add(created);
  }

  #abort(call: AbortController | undefined): void {
    if (call === undefined || call.signal.aborted) return;
    this.#note(this.#calls.get(call)!, "is aborted");
    call.abort(new Error("aborted"));
  }

  /**
   * The lock belongs to the session, so any `Mutex` releases it, except one that holds an earlier
   * key.
   */
  #unlock(mutex: Mutex): void {
    this.#note(mutex, "calls unlock");
    const created = this.#grants.get(mutex);
    if (created === undefined) this.#held.clear();
    else this.#held.delete(created);
    this.#grants.delete(mutex);
    this.#unlocksUnderWay++;
    void mutex
      .unlock()
      .catch((error: Error) => this.#note(mutex, `fails to unlock: ${error.message}`))
      .finally(() => this.#unlocksUnderWay--);
  }

  #deleteKey(): void {
    if (this.#keyCreated === 0) return;
    this.log.push(`an operator deletes key ${this.#keyCreated}`);
    this.#deletedByOperator.add(this.#keyCreated);
    this.#server.delete(this.#mutexes[0]!.key);
  }

  #moveRival(): void {
    if (this.#rivalState === "outside") {
      this.log.push("the rival calls lock");
      this.#rivalState = "waiting";
      void this.#rival.lock().then(() => {
        this.#rivalState = "holding";
      });
    } else if (this.#rivalState === "holding") {
      this.log.push("the rival calls unlock");
      this.#rivalState = "outside";
      void this.#rival.unlock();
    }
  }

  #wait(ms: number): Promise<void> {
    this.log.push(`${ms} ms pass`);
    return advance(ms);
  }

  #withMessage(what: string, act: (message: Message) => void): void {
    const message = this.#any(
      [...this.#link.underWay].filter((each) => what === "arrives" || each.canBeLost),
    );
    if (message === undefined) return;
    this.log.push(`${message.name} ${what}`);
    act(message);
  }

  /** Half of the callers are told. The others wait until their timeout, or for ever. */
  #lose(message: Message): void {
    this.#link.underWay.delete(message);
    if (this.#random.oneIn(2)) message.failCall();
  }

  #note(mutex: Mutex, what: string): void {
    this.log.push(`mutex ${this.#mutexes.indexOf(mutex) + 1} ${what}`);
  }

  #any<Item>(items: readonly Item[]): Item | undefined {
    return items.length === 0 ? undefined : this.#random.pick(items);
  }
}
