/**
 * The public interface of raft, which corresponds to etcd's `RawNode`. Raft does no I/O. The
 * application passes in ticks, proposals and messages. It then asks what to do, does it, and
 * reports that it is done:
 *
 * ```text
 * while (node.hasReady()) {
 *   const ready = node.ready();     raft has decided, but nothing has happened yet
 *   write and sync ready.snapshot
 *   write ready.entries and ready.hardState, and sync if ready.mustSync
 *   send ready.messages             the first `earlyMessages` may be sent before the write
 *   apply ready.committedEntries    after the write, because it may include them
 *   node.advance();                 raft may now count on all of this
 * }
 * ```
 *
 * Between `ready()` and `advance()`, the application may pass in more input, but must not ask for
 * the next `Ready`. All of that input then shares the next write, which is a group commit.
 *
 * With `asyncStorageWrites`, which Walnut's members use, there is no `advance()`, and several
 * `Ready`s may be in progress. Raft requests each write and apply with a message to
 * `LOCAL_APPEND_THREAD` or `LOCAL_APPLY_THREAD`. See `storage-messages.ts`.
 */
import { EMPTY_BYTES } from "../base/binary/bytes.ts";
import { invariant } from "../base/errors.ts";
import { requireFields } from "../base/input/required-fields.ts";
import { bootstrapEntries } from "../base/proto/bootstrap-entries.ts";
import {
  ConfChangeType,
  EMPTY_HARD_STATE,
  EntryType,
  equalHardStates,
  makeMessage,
  MessageType,
  type ConfChange,
  type ConfChangeV2,
  type ConfState,
  type Entry,
  type HardState,
  type Message,
  type Snapshot,
} from "../base/proto/raft.ts";
import type { RaftConfig } from "./config.ts";
import { asConfChangeV2, confChangeEntry } from "./membership/configuration.ts";
import { RaftCore } from "./core.ts";
import { encodedBytes } from "./log/entry-window.ts";
import { RaftError } from "./errors.ts";
import { exactId, idText, isLocalTarget, NONE } from "./ids.ts";
import { checkPeerMessage } from "./message-checks.ts";
import type { Ready } from "./ready.ts";
import { applyConfChange } from "./roles/reconfiguration.ts";
import type { SoftState } from "./state.ts";
import { basicStatusOf, statusOf, type BasicStatus, type Status } from "./status.ts";
import {
  storageAppendRequest,
  storageAppendResponse,
  storageApplyRequest,
  storageApplyResponse,
} from "./storage-messages.ts";

/** An initial member of a new cluster. */
export interface BootstrapPeer {
  readonly id: bigint;
  /** The application's data for the configuration change that adds the member. Default: empty. */
  readonly context?: Uint8Array | undefined;
}

/**
 * After `stepDown`, a member's election timeout is longer by this multiple of `electionTicks`. That
 * is time for two elections, because a random timeout is below twice `electionTicks`.
 */
const STEP_DOWN_EXTRA_TIMEOUTS = 4;

/** The raft state machine of one member, as an application drives it. */
export class RawNode {
  readonly #core: RaftCore;
  /** The option `asyncStorageWrites`. */
  readonly #isAsync: boolean;

  /** The soft state that the application knows. A `Ready` has a soft state only if it differs. */
  #reportedSoftState: SoftState;
  /** The hard state that the application knows. A `Ready` has a hard state only if it differs. */
  #reportedHardState: HardState;
  /** This member's messages to itself, which wait until `advance` reports the last `Ready` done. */
  #messagesOnAdvance: Message[] = [];

  /**
   * Creates a follower from the contents of `config.storage`. For a member of a new cluster, call
   * `bootstrap` next.
   *
   * @throws RaftError `RAFT_CONFIG`, `RAFT_LOG_LOST`, or `RAFT_CONF_CHANGE_REFUSED` for a stored
   *   configuration that has members but no voter
   */
  constructor(config: RaftConfig) {
    this.#core = new RaftCore(config);
    this.#isAsync = this.#core.config.asyncStorageWrites;
    this.#reportedSoftState = this.#core.softState();
    this.#reportedHardState = this.#core.hardState();
  }

  /**
   * Starts a new cluster, like etcd's `Bootstrap`. The log begins with one committed configuration
   * change for each peer, in term 1. No leader sends these entries, so all initial members must
   * call this method with the same peers.
   *
   * The field `id` of each change is 0. With `omitsId`, that field is not encoded, so that the
   * entries have the same bytes as those of etcd 3.7.
   *
   * @throws RaftError `RAFT_BOOTSTRAP` if there are no peers, or if the storage has entries
   */
  bootstrap(
    initialPeers: readonly BootstrapPeer[],
    { omitsId = false }: { readonly omitsId?: boolean | undefined } = {},
  ): void {
    if (!Array.isArray(initialPeers)) {
      throw new RaftError(
        "RAFT_BOOTSTRAP",
        "bootstrap needs a list of members, such as [{ id: 1n }]",
      );
    }
    const core = this.#core;
    const peers = initialPeers.map(({ id, context = EMPTY_BYTES }: BootstrapPeer) => ({
      id: exactId(id),
      context,
    }));
    const lastIndex = core.log.storage.lastIndex();
    if (peers.length === 0) {
      throw new RaftError("RAFT_BOOTSTRAP", "a cluster needs at least one member");
    }
    if (lastIndex !== 0) {
      throw new RaftError(
        "RAFT_BOOTSTRAP",
        `the storage has entries, up to ${lastIndex}: this is a restart`,
      );
    }

    // The next `Ready` must have the new hard state, whatever the storage has reported.
    this.#reportedHardState = EMPTY_HARD_STATE;
    core.becomeFollower(1, NONE);
    core.log.append(bootstrapEntries(peers, omitsId));
    core.log.commitTo(peers.length);

    // The changes take effect at once, so that the member is a voter. The application still gets
    // their entries to apply, and adding the same members again changes nothing.
    for (const { id, context } of peers) {
      const change: ConfChange = { id: 0n, type: ConfChangeType.addNode, nodeId: id, context };
      applyConfChange(core, asConfChangeV2(change));
    }
  }

  // ---- input ----

  /** Advances raft's clock by one tick, the unit of `electionTicks` and `heartbeatTicks`. */
  tick(): void {
    this.#core.tick();
  }

  /** Starts a campaign without waiting for the election timeout, if this member may campaign. */
  campaign(): void {
    this.#core.step(makeMessage({ type: MessageType.hup }));
  }

  /**
   * Proposes an entry for the log. A follower forwards it to the leader. Even a proposal that is
   * accepted here may be lost later, without notice.
   *
   * @throws RaftError `RAFT_PROPOSAL_DROPPED`
   */
  propose(data: Uint8Array): void {
    this.#proposeEntries([{ type: EntryType.normal, term: 0, index: 0, data }]);
  }

  /**
   * Proposes several entries at once, in this order. Either all are accepted or none.
   *
   * @throws RaftError `RAFT_PROPOSAL_DROPPED`
   */
  proposeBatch(payloads: readonly Uint8Array[]): void {
    if (payloads.length === 0) return;
    this.#proposeEntries(
      payloads.map((data) => ({ type: EntryType.normal, term: 0, index: 0, data })),
    );
  }

  /**
   * Proposes a configuration change. An accepted change may still not happen: if another change is
   * in progress, the leader appends an empty entry in its place.
   *
   * @throws RaftError `RAFT_PROPOSAL_DROPPED`
   */
  proposeConfChange(change: ConfChange | ConfChangeV2): void {
    requireChangeFields(change);
    this.#stepOrThrow(
      makeMessage({ type: MessageType.propose, entries: [confChangeEntry(change)] }),
    );
  }

  /**
   * Puts a committed configuration change into effect. The application must call this method for
   * every change that it applies. To reject a change, it passes the change with the member IDs set
   * to 0n, and raft skips those steps.
   *
   * @returns the new configuration, which must be stored with the applied state
   * @throws RaftError `RAFT_CONF_CHANGE_REFUSED`
   */
  applyConfChange(change: ConfChange | ConfChangeV2): ConfState {
    const changeV2 = asConfChangeV2(change);
    const changes = changeV2.changes.map((step) => ({ ...step, nodeId: exactId(step.nodeId) }));
    return applyConfChange(this.#core, { ...changeV2, changes });
  }

  /**
   * Handles a message from another member, or the response of a storage thread.
   *
   * After `RAFT_LOG_LOST`, the member must stop. After any other `RaftError`, drop the message and
   * go on. The proposer of a dropped proposal is responsible for retrying it.
   *
   * @throws RaftError `RAFT_LOCAL_MESSAGE`, `RAFT_PEER_UNKNOWN`, `RAFT_MESSAGE_MALFORMED`,
   *   `RAFT_PROPOSAL_DROPPED` or `RAFT_LOG_LOST`
   */
  step(received: Message): void {
    const message = withExactIds(received);
    if (!isLocalTarget(message.from)) checkPeerMessage(this.#core, message);
    this.#stepOrThrow(message);
  }

  /**
   * Asks which index must be applied before a linearizable read is served. A later `Ready` has the
   * result, as a `ReadState` with this context. If there is no leader, or if a message is lost, no
   * result arrives. The application must then retry with a new context.
   */
  readIndex(context: Uint8Array): void {
    const entry: Entry = { type: EntryType.normal, term: 0, index: 0, data: context };
    this.#core.step(makeMessage({ type: MessageType.readIndex, entries: [entry] }));
  }

  /** Asks the leader to hand over to the member `to`, which has one election timeout to take over. */
  transferLeader(to: bigint): void {
    this.#core.step(makeMessage({ type: MessageType.transferLeader, from: exactId(to) }));
  }

  /**
   * Makes a follower forget its leader, so that it can vote before the leader's lease expires. Call
   * it when the leader is known to have failed. With `lease-based` reads, the call is ignored.
   */
  forgetLeader(): void {
    this.#core.step(makeMessage({ type: MessageType.forgetLeader }));
  }

  /**
   * Makes a leader a follower. Its longer log would win the next election again, so it does not
   * campaign until the other members have had time for two elections.
   */
  stepDown(): void {
    const core = this.#core;
    if (core.role !== "leader") return;
    core.becomeFollower(core.term, NONE);
    core.electionTimeout += STEP_DOWN_EXTRA_TIMEOUTS * core.config.electionTicks;
  }

  /** Reports that the last message to the member `id` could not be delivered. */
  reportUnreachable(id: bigint): void {
    this.#core.step(makeMessage({ type: MessageType.unreachable, from: exactId(id) }));
  }

  /**
   * Reports whether the snapshot for the member `id` was delivered. The leader sends no entries to
   * that member until it has this report, or the member's acknowledgement of the snapshot.
   */
  reportSnapshot(id: bigint, wasDelivered: boolean): void {
    this.#core.step(
      makeMessage({ type: MessageType.snapshotStatus, from: exactId(id), reject: !wasDelivered }),
    );
  }

  /** Sets the election timeout until raft draws the next random timeout. It is meant for tests. */
  overrideElectionTimeout(ticks: number): void {
    this.#core.electionTimeout = ticks;
  }

  #proposeEntries(entries: readonly Entry[]): void {
    this.#stepOrThrow(makeMessage({ type: MessageType.propose, from: this.#core.id, entries }));
  }

  /** Passes a message to the state machine, and throws if it is a proposal that was dropped. */
  #stepOrThrow(message: Message): void {
    const outcome = this.#core.step(message);
    if (outcome === "handled") return;
    throw new RaftError(
      "RAFT_PROPOSAL_DROPPED",
      `member ${this.#core.name} cannot accept a proposal now: ${dropReason(this.#core)}`,
    );
  }

  // ---- output ----

  /** Whether `ready` would return any work. */
  hasReady(): boolean {
    const core = this.#core;
    const { log } = core;
    return (
      core.messages.length > 0 ||
      core.messagesAfterAppend.length > 0 ||
      log.unstable.hasNextEntries() ||
      log.hasNextCommitted(this.#mayApplyUnstable) ||
      !equalHardStates(core.hardState(), this.#reportedHardState) ||
      this.#hasSoftStateChanged() ||
      log.unstable.nextSnapshot() !== undefined ||
      core.readStates.length > 0
    );
  }

  /** Returns the work to do now. The application must do it, because raft returns it only once. */
  ready(): Ready {
    invariant(
      this.#isAsync || this.#messagesOnAdvance.length === 0,
      "two accepted Ready structs without call to Advance",
    );
    const core = this.#core;
    const entries = core.log.unstable.nextEntries();
    const snapshot = core.log.unstable.nextSnapshot();
    const committedEntries = core.log.nextCommitted(this.#mayApplyUnstable);
    const hardState = this.#changedHardState();
    const softState = this.#hasSoftStateChanged() ? core.softState() : undefined;

    // A new commit index alone needs no sync. If a crash loses it, a quorum commits the entries
    // again.
    const mustSync =
      entries.length > 0 ||
      core.term !== this.#reportedHardState.term ||
      core.vote !== this.#reportedHardState.vote;

    let messages: Message[];
    let earlyMessages: number;
    if (this.#isAsync) {
      messages = this.#messagesWithStorageRequests(hardState, entries, snapshot, committedEntries);
      earlyMessages = messages.length;
    } else {
      messages = this.#messagesForPeers();
      earlyMessages = core.messages.length;
      this.#holdOwnMessagesUntilAdvance(snapshot, committedEntries);
    }

    const ready: Ready = {
      softState,
      hardState,
      readStates: core.readStates,
      entries,
      snapshot,
      committedEntries,
      messages,
      earlyMessages,
      mustSync,
    };
    this.#acceptReady(ready);
    return ready;
  }

  /** Reports that the work of the last `Ready` is done. Do not call it with `asyncStorageWrites`. */
  advance(): void {
    invariant(!this.#isAsync, "Advance must not be called when using AsyncStorageWrites");
    const messages = this.#messagesOnAdvance;
    this.#messagesOnAdvance = [];
    for (const message of messages) this.#core.step(message);
  }

  /**
   * Whether a `Ready` may ask to apply entries that are not durable yet. A synchronous application
   * writes them first. With `asyncStorageWrites`, the apply could overtake the write.
   */
  get #mayApplyUnstable(): boolean {
    return !this.#isAsync;
  }

  #hasSoftStateChanged(): boolean {
    const { leader, role } = this.#core;
    return leader !== this.#reportedSoftState.leader || role !== this.#reportedSoftState.role;
  }

  /** Returns the hard state, or undefined if the application knows it already. */
  #changedHardState(): HardState | undefined {
    const hardState = this.#core.hardState();
    return equalHardStates(hardState, this.#reportedHardState) ? undefined : hardState;
  }

  /**
   * Returns the messages of a `Ready` with `asyncStorageWrites`. All of them may be sent at once,
   * because the messages that must wait for the disk travel inside the request for the write.
   */
  #messagesWithStorageRequests(
    hardState: HardState | undefined,
    entries: readonly Entry[],
    snapshot: Snapshot | undefined,
    committedEntries: readonly Entry[],
  ): Message[] {
    // `#acceptReady` gives the core new arrays, so `messages` can be extended without a copy.
    const { id, messages, messagesAfterAppend } = this.#core;

    // Waiting messages need a request even if there is nothing to write, because the data that they
    // promise may be in an earlier write that has not finished.
    const hasDataToWrite = entries.length > 0 || hardState !== undefined || snapshot !== undefined;
    if (hasDataToWrite || messagesAfterAppend.length > 0) {
      const ownResponse = storageAppendResponse(this.#core, snapshot);
      const responses =
        ownResponse === undefined ? messagesAfterAppend : [...messagesAfterAppend, ownResponse];
      messages.push(
        storageAppendRequest(id, hardState ?? EMPTY_HARD_STATE, entries, snapshot, responses),
      );
    }

    if (committedEntries.length > 0) messages.push(storageApplyRequest(id, committedEntries));
    return messages;
  }

  /**
   * Returns the messages of a `Ready` without `asyncStorageWrites`: first the early messages, then
   * the messages to peers that must wait for the write.
   */
  #messagesForPeers(): Message[] {
    const { id, messages, messagesAfterAppend } = this.#core;
    const lateMessages = messagesAfterAppend.filter((message) => message.to !== id);
    return lateMessages.length === 0 ? messages : [...messages, ...lateMessages];
  }

  /**
   * Prepares the messages that `advance` passes to raft: this member's own votes and
   * acknowledgements, and the responses that the storage threads would send.
   */
  #holdOwnMessagesUntilAdvance(
    snapshot: Snapshot | undefined,
    committedEntries: readonly Entry[],
  ): void {
    const core = this.#core;
    for (const message of core.messagesAfterAppend) {
      if (message.to === core.id) this.#messagesOnAdvance.push(message);
    }

    const appendResponse = storageAppendResponse(core, snapshot);
    if (appendResponse !== undefined) this.#messagesOnAdvance.push(appendResponse);
    if (committedEntries.length > 0) {
      this.#messagesOnAdvance.push(storageApplyResponse(core.id, committedEntries));
    }
  }

  /** Marks the work of a `Ready` as handed out, like etcd's `acceptReady`. */
  #acceptReady({ softState, hardState, committedEntries }: Ready): void {
    const core = this.#core;
    if (softState !== undefined) this.#reportedSoftState = softState;
    if (hardState !== undefined) this.#reportedHardState = hardState;

    // The `Ready` owns the old arrays now, so they are replaced and not emptied.
    core.readStates = [];
    core.messages = [];
    core.messagesAfterAppend = [];

    core.log.unstable.acceptInProgress();
    const lastCommitted = committedEntries.at(-1);
    if (lastCommitted !== undefined) {
      const bytes = encodedBytes(committedEntries);
      core.log.acceptApplying(lastCommitted.index, bytes, this.#mayApplyUnstable);
    }
  }

  // ---- status ----

  /**
   * Whether this member's next election would raise its term by more than 1. That is so if the
   * option `campaignTermMin`, the lowest term in which it may be a candidate, is above the next
   * term.
   */
  get wouldSkipTerms(): boolean {
    return this.#core.term + 1 < this.#core.config.campaignTermMin;
  }

  /**
   * Returns the committed entries after `index`, including entries that are not on this member's
   * disk yet. Returns undefined if the first of them is compacted.
   */
  committedAfter(index: number): Entry[] | undefined {
    const { log } = this.#core;
    if (index >= log.committed) return [];
    return log.slice(index + 1, log.committed + 1, Number.POSITIVE_INFINITY);
  }

  /** Returns this member's state. On a leader, it copies the progress of every member. */
  status(): Status {
    return statusOf(this.#core);
  }

  /** Returns this member's state without the configuration and the progress, which is cheaper. */
  basicStatus(): BasicStatus {
    return basicStatusOf(this.#core);
  }
}

/** Explains, for an error message, why the member has just dropped a proposal. */
function dropReason({ leader, leadTransferee }: RaftCore): string {
  if (leadTransferee !== NONE) {
    return `leadership is being transferred to ${idText(leadTransferee)}`;
  }
  if (leader === NONE) return "there is no leader";
  return `the leader is ${idText(leader)}, but it has too many uncommitted entries, was removed, or forwarding is disabled`;
}

/** Converts `from` and `to` to bigints. A message that was sent as JSON has text or numbers there. */
function withExactIds(message: Message): Message {
  const { from, to } = message;
  if (typeof from === "bigint" && typeof to === "bigint") return message;
  return { ...message, from: exactId(from), to: exactId(to) };
}

/**
 * Checks that a change from an untyped program has all its fields. Such a program may also pass no
 * change at all, which proposes to leave a joint configuration.
 *
 * @throws TypeError
 */
function requireChangeFields(change: ConfChange | ConfChangeV2 | undefined): void {
  if (change === undefined) return;
  const description = "proposeConfChange: the change";
  if ("changes" in change) {
    requireFields(description, change, ["transition", "context"]);
  } else {
    requireFields(description, change, ["id", "type", "nodeId", "context"]);
  }
}
