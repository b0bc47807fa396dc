/**
 * The account of a call links that call to its client. It has three roles:
 *
 * - For the transport, it is a `CallMeter`. It adds the call's bytes, time and load to the rows of
 *   its connection and its key prefix in `RecentUsage`, and writes its line in the request log.
 * - For the member, it is a `ClientShare`, which passes the call's long work to the `FairQueue`.
 * - For that queue, it is a `ScheduledCall`, which names the client and learns what the work cost.
 *
 * A unary call is counted once, when it ends. Only its long work is counted while it runs. A stream
 * is counted message by message. On a busy member, small messages are sampled, and so are small
 * calls (see `connection-accounts.ts`).
 */
import type { Clock } from "../../../base/platform/clock.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import type { Call, CallMeter, HandlerKind } from "../../../net/grpc/handler.ts";
import { GRPC_STATUS_NAMES, GrpcStatus } from "../../../net/grpc/status.ts";
import { textFromUtf8 } from "../../../base/binary/text.ts";
import type { ClientShare } from "../../member/contract.ts";
import { RequestError } from "../../member/errors.ts";
import type { FairQueue, ScheduledCall } from "../../usage/fair-queue.ts";
import { keyText } from "../../usage/key-prefix.ts";
import {
  hostOf,
  methodOf,
  type RecentUsage,
  type WatchingStream,
} from "../../usage/recent-usage.ts";
import {
  FieldCursor,
  findFirstKey,
  firstFieldIn,
  keyLocationOf,
} from "../../usage/request-keys.ts";
import {
  type CallMeasurements,
  keysOfRequest,
  type LoggedKeys,
  requestLine,
} from "../../usage/request-line.ts";
import type { Sampler } from "../../usage/sampler.ts";
import type { Usage } from "../../usage/usage-table.ts";

/** The destination of the request log. It never makes a call wait, and drops lines instead. */
export interface RequestLog {
  /** @param line builds the line. It is not called if the line would be dropped. */
  add(line: () => string): void;
  /** The number of lines that were lost since the start. */
  readonly droppedLines: number;
}

/** What the accounts of all calls of a member share. `ClientUsage` implements it. */
export interface SharedUsage {
  readonly clock: Pick<Clock, "wallNow">;
  /** The request log, if it is enabled. */
  readonly log: RequestLog | undefined;
  readonly recent: RecentUsage;
  readonly queue: FairQueue;
  /** The open watch streams. Their watchers are counted only when a report is made. */
  readonly watchStreams: Set<WatchingStream>;
  /** Returns the user under whom a call is counted, or the empty string if none is known. */
  userOf(call: Call): string;
}

// Most work is too short to be measured. These are the estimates for handling a request, for
// sending a message on a stream, and for each byte of either.
const REQUEST_LOAD_MS = 0.02;
const MESSAGE_LOAD_MS = 0.003;
const BYTE_LOAD_MS = 1e-6;

/** A longer key is cut in the list of the slowest requests. */
const SLOW_KEY_BYTES_MAX = 200;
/** A longer user name is cut, so that the memory of a row is bounded. */
const USER_LENGTH_MAX = 128;

const AUTHENTICATE_PATH = "/etcdserverpb.Auth/Authenticate";
const RANGE_STREAM_PATH = "/etcdserverpb.KV/RangeStream";
const LOCK_PATH = "/v3lockpb.Lock/Lock";
const CAMPAIGN_PATH = "/v3electionpb.Election/Campaign";

const NO_BYTES = new Uint8Array(0);
const ABANDONED_ERROR = new RequestError("SERVER_CANCELED", "the call has ended before its read");

/** All accounts share this cursor, so that finding a key allocates nothing. */
const keyCursor = new FieldCursor();

export class CallAccount implements CallMeter, ClientShare, ScheduledCall {
  /** The number of calls that this unary call stands for. It is above 1 if the call is a sample. */
  weight = 1;

  readonly #usage: SharedUsage;
  readonly #call: Call;
  readonly #kind: HandlerKind;
  readonly #sampler: Sampler | undefined;

  /** The encoded request, once it has arrived. It stays undefined on a bidirectional stream. */
  #request: Uint8Array | undefined = undefined;
  /** On a watch stream, the key that the next messages are about, as a Latin-1 string. */
  #streamKey = "";
  /** The cached values of `user` and `client`. */
  #user = "";
  #client: string | undefined = undefined;

  #receivedBytes = 0;
  #sentBytes = 0;
  /** Whether the fair queue has reported long work for this call (see `ScheduledCall.onWork`). */
  #hasLongWork = false;
  #hasEnded = false;

  /** The cached rows to which the call is added. They are valid in this epoch of `RecentUsage`. */
  #rowsEpoch = -1;
  #connectionRow: Usage | undefined = undefined;
  #prefixRow: Usage | undefined = undefined;

  /** @param sampler chooses the messages of a stream that are counted. Without it, all are. */
  constructor(usage: SharedUsage, call: Call, kind: HandlerKind, sampler?: Sampler) {
    this.#usage = usage;
    this.#call = call;
    this.#kind = kind;
    this.#sampler = sampler;
  }

  /**
   * Returns the account of a call, or undefined if its port keeps no accounts. Asking for the
   * account of a unary call creates it.
   */
  static of({ meter }: Call): CallAccount | undefined {
    return meter instanceof CallAccount ? meter : undefined;
  }

  get usage(): SharedUsage {
    return this.#usage;
  }

  /** The client's host and port. */
  get peer(): string {
    return this.#call.peer;
  }

  /**
   * The caller's user name, or the empty string while it is unknown. It can become known during the
   * call, because the user of a signed token is known only after a handler has verified the token.
   */
  get user(): string {
    if (this.#user === "") this.#user = shortenUser(this.#usage.userOf(this.#call));
    return this.#user;
  }

  // ---- Counting the call.

  onReceived(message: Uint8Array): void {
    this.#receivedBytes += message.length;
    if (this.#kind === "bidirectional") {
      // Each request on such a stream counts as a small call.
      this.#usage.queue.onSmallCall();
      this.#countMessage(1, message.length, 0, REQUEST_LOAD_MS);
    } else {
      this.#request ??= message;
    }
  }

  onSent(bytes: number): void {
    this.#sentBytes += bytes;
    if (this.#kind !== "unary") this.#countMessage(0, 0, bytes, MESSAGE_LOAD_MS);
  }

  /** Counts the following messages of a stream under the prefix of this key, a Latin-1 string. */
  setStreamKey(key: string): void {
    if (key === this.#streamKey) return;
    this.#streamKey = key;
    this.#prefixRow = undefined;
  }

  onEnded(status: number, tookMs: number): void {
    this.#hasEnded = true;
    const { path } = this.#call;
    const isUnary = this.#kind === "unary";
    const isBidirectional = this.#kind === "bidirectional";
    if (!this.#hasLongWork && !isBidirectional) this.#usage.queue.onSmallCall();

    // A failed login is not counted under its name, which may be a password in the wrong field.
    if (path === AUTHENTICATE_PATH && status === GrpcStatus.ok) this.#takeUserFromLogin();

    if (isBidirectional) {
      // The messages have been counted. This only looks up the rows, in case there is an error.
      this.#addToRows(0, 0, 0, 0);
    } else {
      this.#countRequest();
    }

    // Canceling is the normal way to end a stream.
    const hasFailed = status !== GrpcStatus.ok && (isUnary || status !== GrpcStatus.cancelled);
    if (hasFailed) {
      this.#connectionRow!.errors++;
      this.#prefixRow!.errors++;
    }

    if (isUnary || path === RANGE_STREAM_PATH) this.#countTime(status, tookMs);
    if (this.#usage.log !== undefined) this.#logEnd(status, tookMs);
  }

  /** Takes the user from field 1 of an Authenticate request, which is the name that has logged in. */
  #takeUserFromLogin(): void {
    const name = firstFieldIn(this.#request!) ?? NO_BYTES;
    this.#user = shortenUser(textFromUtf8(name));
  }

  /**
   * Counts a message of a stream, unless the sampler skips it.
   *
   * @param loadMs the estimated load without the message's bytes, whose load is added here
   */
  #countMessage(calls: number, receivedBytes: number, sentBytes: number, loadMs: number): void {
    const bytes = receivedBytes + sentBytes;
    const weight = this.#sampler?.nextWeight(this.#usage.recent, bytes) ?? 1;
    if (weight === 0) return;
    this.#addToRows(calls, receivedBytes, sentBytes, loadMs + bytes * BYTE_LOAD_MS, weight);
  }

  /** Counts a call with a single request, at its end. */
  #countRequest(): void {
    // The responses of a stream were counted when they were sent.
    const sentBytes = this.#kind === "unary" ? this.#sentBytes : 0;
    // The load of a long read's response has been measured, and needs no estimate.
    const estimatedBytes = this.#receivedBytes + (this.#hasLongWork ? 0 : sentBytes);
    const loadMs = REQUEST_LOAD_MS + estimatedBytes * BYTE_LOAD_MS;
    this.#addToRows(1, this.#receivedBytes, sentBytes, loadMs, this.weight);
  }

  /** Counts the time that the client has waited, and records the call if it is among the slowest. */
  #countTime(status: number, tookMs: number): void {
    const { path } = this.#call;
    // These calls wait for other clients, so their duration says nothing about the member.
    if (path === LOCK_PATH || path === CAMPAIGN_PATH) return;

    this.#connectionRow!.timeMs += tookMs * this.weight;
    this.#prefixRow!.timeMs += tookMs * this.weight;
    if (tookMs > this.#usage.recent.slowThresholdMs) this.#recordSlowRequest(status, tookMs);
  }

  #recordSlowRequest(status: number, tookMs: number): void {
    const { recent, clock } = this.#usage;
    const { path, peer } = this.#call;
    const hasKey = this.#moveCursorToKey();
    const key = hasKey ? this.#request!.subarray(keyCursor.start, keyCursor.end) : NO_BYTES;
    recent.addSlowRequest({
      time: new Date(clock.wallNow()).toISOString(),
      tookMs: Math.round(tookMs * 1000) / 1000,
      user: this.user,
      address: peer,
      method: methodOf(path),
      key: keyText(key, SLOW_KEY_BYTES_MAX),
      outcome: statusName(status),
      sentBytes: this.#sentBytes,
    });
  }

  /**
   * Adds figures, multiplied by `weight`, to the rows of the call's connection and prefix.
   * Afterwards `#connectionRow` and `#prefixRow` are set and valid.
   */
  #addToRows(
    calls: number,
    receivedBytes: number,
    sentBytes: number,
    loadMs: number,
    weight = 1,
  ): void {
    const { recent } = this.#usage;
    const { path, peer } = this.#call;

    // Look the rows up only if they are not cached. A look-up can itself begin a new epoch.
    if (this.#rowsEpoch !== recent.epoch) {
      this.#connectionRow = recent.connectionOf(peer, this.user);
      this.#prefixRow = undefined;
    }
    this.#prefixRow ??= this.#findPrefixRow();
    this.#rowsEpoch = recent.epoch;
    const connection = this.#connectionRow!;
    const prefix = this.#prefixRow;

    connection.calls += calls * weight;
    connection.receivedBytes += receivedBytes * weight;
    connection.sentBytes += sentBytes * weight;
    connection.addLoad(loadMs * weight, path, prefix.name);

    prefix.calls += calls * weight;
    prefix.receivedBytes += receivedBytes * weight;
    prefix.sentBytes += sentBytes * weight;
    prefix.addLoad(loadMs * weight, path, prefix.name);
  }

  /** Returns the row for the request's first key, or else for the stream's key, which may be empty. */
  #findPrefixRow(): Usage {
    const { recent } = this.#usage;
    if (!this.#moveCursorToKey()) return recent.prefixOfText(this.#streamKey);
    return recent.prefixOf(this.#request!, keyCursor.start, keyCursor.end);
  }

  /** Moves `keyCursor` to the first key of the request. Returns false if there is no such key. */
  #moveCursorToKey(): boolean {
    if (this.#request === undefined) return false;
    return findFirstKey(keyCursor, keyLocationOf(this.#call.path), this.#request);
  }

  // ---- The request log.

  /**
   * Adds a line about this call to the request log, if the log is enabled and not full.
   *
   * @param keys is called only if the line is written
   */
  log(keys: () => LoggedKeys, status: number, measurements: CallMeasurements = {}): void {
    const { log, clock } = this.#usage;
    const { path, peer: address } = this.#call;
    const outcome = statusName(status);
    log?.add(() => {
      const time = new Date(clock.wallNow()).toISOString();
      return requestLine(
        { time, user: this.user, address, path, outcome, ...measurements },
        keys(),
      );
    });
  }

  #logEnd(status: number, tookMs: number): void {
    const measurements = { tookMs, receivedBytes: this.#receivedBytes, sentBytes: this.#sentBytes };
    this.log(() => keysOfRequest(this.#call.path, this.#request), status, measurements);
  }

  // ---- Long work, which goes through the fair queue.

  /**
   * Identifies the client as one user on one host. The port is left out, so that a client cannot
   * get a larger share by opening more connections.
   */
  get client(): string {
    this.#client ??= `${hostOf(this.#call.peer)} ${this.user}`;
    return this.#client;
  }

  get abandonedError(): Error | undefined {
    return this.#hasEnded ? ABANDONED_ERROR : undefined;
  }

  onWork(ms: number, isLong: boolean): void {
    if (isLong) this.#hasLongWork = true;
    this.#addToRows(0, 0, 0, ms);
  }

  /** Runs a read of the member in the client's slices. */
  runSteps<Result>(task: CooperativeTask<Result>): Promise<Result> {
    return this.#usage.queue.read(this, task);
  }

  /** Charges the client for work that the member has done for its watcher on this key. */
  charge(ms: number, key: string): void {
    this.setStreamKey(key);
    this.#usage.queue.charge(this, ms);
  }

  /** Sends the next piece of a large response, now or in the client's next slice. */
  sendInTurn(sendPiece: () => void): void {
    this.#usage.queue.send(this, sendPiece);
  }
}

function statusName(status: number): string {
  return GRPC_STATUS_NAMES[status] ?? "Unknown";
}

/** Cuts a user name to `USER_LENGTH_MAX` characters, and marks the cut with `…`. */
function shortenUser(user: string): string {
  if (user.length <= USER_LENGTH_MAX) return user;
  // In V8, a slice of a string keeps the whole string alive. Joining the characters makes a copy.
  const characters = user.slice(0, USER_LENGTH_MAX).split("");
  return [...characters, "…"].join("");
}
