/**
 * Sends the same random writes and watch requests to two servers and compares what their watchers
 * receive.
 *
 *     npm run campaign -- watch-differential [--seed S] [--requests N] [--left SERVER]
 *         [--right SERVER]
 *
 * Each server has two open streams: one whose watchers start at the current or a past revision, and
 * one whose watchers start at a future revision. Every watcher must receive the same responses for
 * its creation and end, and the same events in the same order, with the same previous values. The
 * grouping of past events into responses, and the revision in their headers, may differ.
 *
 * Before a compaction, and regularly, the run waits until the watchers on both servers are synced:
 * otherwise it would depend on timing which part of the history a watcher still finds.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { ServerBinary } from "../../support/binaries.ts";
import { METHODS, revisionOf, type EtcdClient } from "../../support/client.ts";
import { DifferenceError, runComparison } from "../../support/comparison-command.ts";
import { decode, describeMessage, encode, type Message } from "../../support/messages.ts";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { TestServers } from "../../support/servers.ts";
import { countEvents, eventsOf, type WatchStream } from "../../support/watch-stream.ts";
import { key, nextRequest, rangeEnd, type StoreView } from "../../server/api/requests.ts";

export interface WatchComparison {
  readonly seed: number;
  readonly requests: number;
  /** Watchers that were created, rejected, and canceled because of a compaction. */
  readonly created: number;
  readonly rejected: number;
  readonly compacted: number;
  readonly events: number;
  readonly revision: number;
}

/** Watchers of a stream; when there are more, one is canceled. */
const WATCHERS_MAX = 40;
const SYNC_EVERY = 100;
const AGREE_WITHIN_MS = 20_000;
const POLL_INTERVAL_MS = 30;
/** The watch ID in responses for the whole stream. */
const NO_WATCHER = -1;
/** A key that no other request uses, and the ID of its watcher on every stream. */
const SYNC_KEY = Buffer.from("zz sync");
const SYNC_WATCHER = 1_000_000;

/** The same watch stream on both servers. */
export class WatchPair {
  readonly left: WatchStream;
  readonly right: WatchStream;
  /** IDs of the watchers that can be canceled. */
  readonly live: number[] = [];

  /** @param tokens of the left and the right server */
  constructor(left: EtcdClient, right: EtcdClient, tokens?: readonly [string, string]) {
    this.left = left.watch(tokens && { token: tokens[0] });
    this.right = right.watch(tokens && { token: tokens[1] });
  }

  get both(): readonly [WatchStream, WatchStream] {
    return [this.left, this.right];
  }

  /** Sends a request to both servers and waits for the response that confirms it. */
  async call(request: Message, confirms: (answer: Message) => boolean): Promise<Message> {
    const confirmations = await Promise.all(
      this.both.map(async (stream) => {
        const before = stream.answers.filter(confirms).length;
        stream.send(request);
        await stream.until(
          (answers) => answers.filter(confirms).length > before,
          "the request was confirmed",
        );
        return stream.answers.filter(confirms)[before]!;
      }),
    );
    return confirmations[0]!;
  }

  /** Creates the watcher of `SYNC_KEY`, which only `seen` uses. */
  async begin(): Promise<void> {
    await this.call({ create_request: { key: SYNC_KEY, watch_id: SYNC_WATCHER } }, isCreated);
  }

  /**
   * Waits until both servers have sent a put of `SYNC_KEY`. Synced watchers have then received all
   * earlier events.
   */
  async seen(revision: number): Promise<void> {
    const isReceived = (answers: readonly Message[]): boolean =>
      answers.some(
        (answer) =>
          idOf(answer) === SYNC_WATCHER &&
          eventsOf(answer).some(({ kv }) => Number((kv as Message)["mod_revision"]) >= revision),
      );
    for (const stream of this.both) {
      await stream.until(isReceived, `revision ${revision} was received`);
    }
  }

  /**
   * Waits until all watchers are synced. @param revision a new one, which no earlier response can
   * have
   */
  async sync(revision: number): Promise<void> {
    for (const stream of this.both) {
      const isSynced = (): boolean =>
        stream.answers.some((answer) => isProgress(answer) && revisionOf(answer) >= revision);
      const deadline = Date.now() + AGREE_WITHIN_MS;
      while (!isSynced()) {
        if (Date.now() > deadline) {
          throw new Error(`watchers are not synced after ${AGREE_WITHIN_MS} ms`);
        }
        stream.requestProgress();
        await pause(POLL_INTERVAL_MS);
        this.#cancelCompacted();
      }
    }
  }

  /**
   * Waits until all watchers have received everything up to a revision. Returns the first
   * difference.
   */
  async agree(revision: number): Promise<Difference | undefined> {
    await this.sync(revision);
    return this.compareReceived();
  }

  /**
   * Waits until the watchers have received the same responses. Returns the first difference after a
   * timeout.
   */
  async compareReceived(): Promise<Difference | undefined> {
    const deadline = Date.now() + AGREE_WITHIN_MS;
    for (;;) {
      const found = difference(this);
      if (found === undefined || Date.now() > deadline) return found;
      await pause(POLL_INTERVAL_MS);
    }
  }

  /**
   * Cancels watchers whose history is compacted on both servers: until then their stream reports no
   * progress.
   */
  #cancelCompacted(): void {
    // An earlier watcher may have had the same ID.
    const hasEnded = (id: number): boolean =>
      this.both.every(({ answers }) => {
        const last = answers.findLast(
          (answer) => idOf(answer) === id && (isCreated(answer) || isCompacted(answer)),
        );
        return last !== undefined && isCompacted(last);
      });
    for (const id of this.live.filter(hasEnded)) {
      this.live.splice(this.live.indexOf(id), 1);
      for (const stream of this.both) stream.cancel(id);
    }
  }

  /** Creates a watcher of all keys, with previous values. */
  async watchAll(): Promise<void> {
    await this.call(
      { create_request: { key: Uint8Array.of(0), range_end: Uint8Array.of(0), prev_kv: true } },
      isCreated,
    );
  }

  /** The number of events that the watchers on the reference server have received. */
  get events(): number {
    return countEvents(this.left.answers);
  }

  close(): void {
    for (const stream of this.both) stream.close();
  }
}

const idOf = (answer: Message): number => Number(answer["watch_id"] ?? 0);
const isCompacted = (answer: Message): boolean => answer["compact_revision"] !== undefined;
const isCreated = (answer: Message): boolean => answer["created"] === true;
const isProgress = (answer: Message): boolean => idOf(answer) === NO_WATCHER && !isCreated(answer);

/**
 * What each watcher has received, a line for each event or other response, without progress
 * notifications.
 */
function received(stream: WatchStream): Map<number, string[]> {
  const lines = new Map<number, string[]>();
  for (const answer of stream.answers) {
    if (isProgress(answer)) continue;
    const id = idOf(answer);
    lines.getOrInsert(id, []).push(...linesOf(answer));
  }
  return lines;
}

/**
 * Caches the lines of responses, because each comparison covers all responses since the start of
 * the stream.
 */
const knownLines = new WeakMap<Message, readonly string[]>();

function linesOf(answer: Message): readonly string[] {
  let lines = knownLines.get(answer);
  if (lines === undefined) {
    const { header, events: _events, fragment: _fragment, ...rest } = answer;
    const events = eventsOf(answer);
    // Without events, the revision is that of the store, which is the same on both servers because
    // requests are sent one by one.
    const text = (): string =>
      `@${describeMessage((header as Message)["revision"] ?? 0)} ${describeMessage(rest)}`;
    lines = events.length > 0 ? events.map(describeMessage) : [text()];
    knownLines.set(answer, lines);
  }
  return lines;
}

export interface Difference {
  readonly what: string;
  readonly left: string;
  readonly right: string;
}

/** The first watcher that has received other responses on one server than on the other. */
function difference(pair: WatchPair): Difference | undefined {
  const [left, right] = [received(pair.left), received(pair.right)];
  for (const id of new Set([...left.keys(), ...right.keys()])) {
    const [first, second] = [left.get(id) ?? [], right.get(id) ?? []];
    const at = first.findIndex((line, i) => line !== second[i]);
    if (at < 0 && first.length === second.length) continue;
    const place = at < 0 ? first.length : at;
    const what = `watcher ${id}, line ${place + 1} of ${first.length} and ${second.length},`;
    return { what, left: first[place] ?? "nothing", right: second[place] ?? "nothing" };
  }
  return undefined;
}

export async function compareWatches(
  options: { readonly seed: number; readonly requests: number },
  left: EtcdClient,
  right: EtcdClient,
): Promise<WatchComparison> {
  const { seed, requests } = options;
  const random = new SeededRandom(seed);
  const present = new WatchPair(left, right);
  const future = new WatchPair(left, right);
  let view: StoreView = { revision: 1, compacted: 0 };
  const agree = async (number: number): Promise<void> => {
    const [revision] = await Promise.all([left, right].map((client) => client.put(SYNC_KEY, "")));
    view = { ...view, revision: revision! };
    for (const pair of [present, future]) await pair.seen(view.revision);
    for (const found of [await present.agree(view.revision), await future.compareReceived()]) {
      if (found === undefined) continue;
      throw new DifferenceError(
        { program: "watch-differential", seed, requests: number },
        found.what,
        found.left,
        found.right,
      );
    }
  };
  try {
    for (const pair of [present, future]) await pair.begin();
    for (let number = 1; number <= requests; number++) {
      if (random.oneIn(5)) {
        const pair = random.oneIn(5) ? future : present;
        if (pair.live.length >= WATCHERS_MAX || (pair.live.length > 0 && random.oneIn(4))) {
          await agree(number); // otherwise the last events before the cancellation depend on timing
          if (pair.live.length > 0) await cancel(random, pair);
        } else await create(random, pair, view, pair === future);
        continue;
      }
      const request = nextRequest(random, view);
      if (!["Put", "DeleteRange", "Txn", "Compact"].includes(request.method)) continue;
      if (request.method === "Compact") await agree(number);
      const { path, request: name, response } = METHODS[request.method];
      const bytes = encode(name, request.message);
      const [answer] = await Promise.all([left.send(path, bytes), right.send(path, bytes)]);
      if (answer.kind === "error") continue;
      view = {
        ...view,
        revision: Math.max(view.revision, revisionOf(decode(response, answer.bytes))),
      };
      if (request.method === "Compact") {
        view = { ...view, compacted: Number(request.message["revision"]) };
      }
      if (number % SYNC_EVERY === 0) await agree(number);
    }
    await agree(requests);
    const answers = [...present.left.answers, ...future.left.answers];
    return {
      seed,
      requests,
      created: answers.filter((answer) => isCreated(answer) && answer["canceled"] !== true).length,
      rejected: answers.filter((answer) => isCreated(answer) && answer["canceled"] === true).length,
      compacted: answers.filter(isCompacted).length,
      events: answers.reduce((sum, answer) => sum + eventsOf(answer).length, 0),
      revision: view.revision,
    };
  } finally {
    present.close();
    future.close();
  }
}

async function create(
  random: SeededRandom,
  pair: WatchPair,
  view: StoreView,
  isFuture: boolean,
): Promise<void> {
  const first = key(random);
  const request: Message = {
    key: first,
    range_end: rangeEnd(random, first),
    start_revision: isFuture ? view.revision + random.between(1, 30) : startRevision(random, view),
    prev_kv: random.oneIn(2),
    fragment: random.oneIn(3),
    watch_id: random.oneIn(3) ? random.between(1, 12) : 0,
    ...(random.oneIn(4) ? { filters: random.pick([[0], [1], [0, 1], [5]]) } : {}),
  };
  const created = await pair.call({ create_request: request }, isCreated);
  if (created["canceled"] !== true) pair.live.push(idOf(created));
}

function startRevision(random: SeededRandom, view: StoreView): number {
  return random.weighted<() => number>([
    [40, () => 0],
    [40, () => random.between(Math.max(1, view.compacted), view.revision + 1)],
    [4, () => view.compacted],
    [6, () => view.compacted - 1],
    [4, () => view.compacted + 1],
    [3, () => 1],
    [3, () => -random.between(1, 10)],
  ])();
}

async function cancel(random: SeededRandom, pair: WatchPair): Promise<void> {
  const id = random.pick(pair.live);
  pair.live.splice(pair.live.indexOf(id), 1);
  const confirms = (answer: Message): boolean =>
    idOf(answer) === id &&
    answer["canceled"] === true &&
    !isCreated(answer) &&
    !isCompacted(answer);
  await pair.call({ cancel_request: { watch_id: id } }, confirms);
}

/** Starts both servers on empty folders and compares them. */
export async function compareFreshWatches(
  options: { readonly seed: number; readonly requests: number },
  left: ServerBinary,
  right: ServerBinary,
): Promise<WatchComparison> {
  return TestServers.with(async (testServers) => {
    const [first, second] = await testServers.startPair(left, right);
    return compareWatches(options, first.client, second.client);
  });
}

export function describeComparison(result: WatchComparison): string {
  const { seed, requests, created, rejected, compacted, events, revision } = result;
  return (
    `seed ${seed}: ${requests} requests up to revision ${revision}; ${created} watchers, ${rejected} rejected, ` +
    `${compacted} canceled because of a compaction, ${events} equal events`
  );
}

if (process.argv[1] === import.meta.filename) {
  await runComparison({ requests: 2_000 }, async ({ left, right, ...options }) => [
    describeComparison(await compareFreshWatches(options, left, right)),
  ]);
}
