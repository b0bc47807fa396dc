/**
 * The types and codecs of raft's messages, which are etcd's `raftpb`.
 *
 * The encoders write the same bytes as etcd. So a number is written even if it is zero, and a byte
 * string is written unless it is empty. As protobuf requires, the decoders accept fields in any
 * order, keep the last value of a scalar that occurs twice, and skip unknown fields. A decoded
 * `Uint8Array` is a view of the input.
 *
 * The encoders name a field by its number, and the decoders by its tag, which is `number * 8 +
 * wireType`. For example, 0x08 is field 1 as a varint, and 0x22 is field 4 as bytes.
 *
 * Terms and indexes are integers in `[0, 2^53-1]`. A larger value is rejected with
 * `WIRE_OUT_OF_RANGE`.
 */
import { EMPTY_BYTES, equalBytes } from "../binary/bytes.ts";
import { WireError, WireReader, WireType, WireWriter } from "../binary/wire.ts";
import { varintSize } from "./fast/varint.ts";

/** The kinds of log entries: data of the application, or a change of the configuration. */
export const EntryType = { normal: 0, confChange: 1, confChangeV2: 2 } as const;
export type EntryType = (typeof EntryType)[keyof typeof EntryType];

/** An entry of the log. `data` is empty in the first entry of a term. */
export interface Entry {
  readonly type: EntryType;
  readonly term: number;
  readonly index: number;
  readonly data: Uint8Array;
}

/** An entry that knows the length of its data, for entries whose `data` is costly to read. */
export interface SizedEntry extends Entry {
  readonly dataBytes: number;
}

/** The state that a member must store durably before it sends messages that depend on it. */
export interface HardState {
  readonly term: number;
  /** The member that got this member's vote in `term`, or 0n if it has not voted. */
  readonly vote: bigint;
  readonly commit: number;
}

/**
 * The members of a configuration, by ID. `votersOutgoing` is empty unless two configurations are
 * joint.
 */
export interface ConfState {
  readonly voters: readonly bigint[];
  readonly learners: readonly bigint[];
  readonly votersOutgoing: readonly bigint[];
  readonly learnersNext: readonly bigint[];
  readonly autoLeave: boolean;
}

/** The last entry that a snapshot contains, and the configuration at that entry. */
export interface SnapshotMetadata {
  readonly confState: ConfState;
  readonly index: number;
  readonly term: number;
}

/** The application's state after an entry, which replaces the log up to it. */
export interface Snapshot {
  readonly data: Uint8Array;
  readonly metadata: SnapshotMetadata;
}

/** The types of messages, numbered as in etcd's protocol. */
export const MessageType = {
  hup: 0,
  beat: 1,
  propose: 2,
  append: 3,
  appendResponse: 4,
  vote: 5,
  voteResponse: 6,
  snapshot: 7,
  heartbeat: 8,
  heartbeatResponse: 9,
  unreachable: 10,
  snapshotStatus: 11,
  checkQuorum: 12,
  transferLeader: 13,
  timeoutNow: 14,
  readIndex: 15,
  readIndexResponse: 16,
  preVote: 17,
  preVoteResponse: 18,
  storageAppend: 19,
  storageAppendResponse: 20,
  storageApply: 21,
  storageApplyResponse: 22,
  forgetLeader: 23,
} as const;
export type MessageType = (typeof MessageType)[keyof typeof MessageType];

const LOCAL_MESSAGES: ReadonlySet<MessageType> = new Set([
  MessageType.hup,
  MessageType.beat,
  MessageType.unreachable,
  MessageType.snapshotStatus,
  MessageType.checkQuorum,
  MessageType.storageAppend,
  MessageType.storageAppendResponse,
  MessageType.storageApply,
  MessageType.storageApplyResponse,
]);

/**
 * Whether only the member itself may create a message of this type. If a peer sends such a message,
 * that is an attack or a bug, and raft would act on it.
 */
export function isLocalMessage(type: MessageType): boolean {
  return LOCAL_MESSAGES.has(type);
}

/**
 * A message between members, or between a member and its own storage. Which fields are used depends
 * on `type`.
 */
export interface Message {
  readonly type: MessageType;
  readonly to: bigint;
  readonly from: bigint;
  readonly term: number;
  readonly logTerm: number;
  readonly index: number;
  readonly entries: readonly Entry[];
  readonly commit: number;
  /** Only local storage messages use this field. */
  readonly vote: bigint;
  readonly snapshot: Snapshot | undefined;
  readonly reject: boolean;
  readonly rejectHint: number;
  readonly context: Uint8Array;
  /**
   * The messages to deliver when a local storage message has been carried out. Other messages have
   * no responses.
   */
  readonly responses: readonly Message[];
}

/** What a configuration change does with one member. */
export const ConfChangeType = {
  addNode: 0,
  removeNode: 1,
  updateNode: 2,
  addLearnerNode: 3,
} as const;
export type ConfChangeType = (typeof ConfChangeType)[keyof typeof ConfChangeType];

/** How a configuration change proceeds: through a joint configuration or not, and who ends it. */
export const ConfChangeTransition = { auto: 0, jointImplicit: 1, jointExplicit: 2 } as const;
export type ConfChangeTransition = (typeof ConfChangeTransition)[keyof typeof ConfChangeTransition];

/** A change of one member (version 1). */
export interface ConfChange {
  readonly id: bigint;
  readonly type: ConfChangeType;
  readonly nodeId: bigint;
  readonly context: Uint8Array;
}

/** One step of a `ConfChangeV2`. */
export interface ConfChangeSingle {
  readonly type: ConfChangeType;
  readonly nodeId: bigint;
}

/** A change of any number of members. Without changes, it leaves a joint configuration. */
export interface ConfChangeV2 {
  readonly transition: ConfChangeTransition;
  readonly changes: readonly ConfChangeSingle[];
  readonly context: Uint8Array;
}

export const EMPTY_CONF_STATE: ConfState = {
  voters: [],
  learners: [],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
};

export const EMPTY_SNAPSHOT: Snapshot = {
  data: EMPTY_BYTES,
  metadata: { confState: EMPTY_CONF_STATE, index: 0, term: 0 },
};

export const EMPTY_HARD_STATE: HardState = { term: 0, vote: 0n, commit: 0 };

const NO_ENTRIES: readonly Entry[] = [];
const NO_MESSAGES: readonly Message[] = [];

/**
 * Creates a message in which the omitted fields are zero. Each field is listed, because a spread
 * costs several times as much.
 */
export function makeMessage(fields: Partial<Message> & Pick<Message, "type">): Message {
  return {
    type: fields.type,
    to: fields.to ?? 0n,
    from: fields.from ?? 0n,
    term: fields.term ?? 0,
    logTerm: fields.logTerm ?? 0,
    index: fields.index ?? 0,
    entries: fields.entries ?? NO_ENTRIES,
    commit: fields.commit ?? 0,
    vote: fields.vote ?? 0n,
    snapshot: fields.snapshot,
    reject: fields.reject ?? false,
    rejectHint: fields.rejectHint ?? 0,
    context: fields.context ?? EMPTY_BYTES,
    responses: fields.responses ?? NO_MESSAGES,
  };
}

export function equalHardStates(a: HardState, b: HardState): boolean {
  return a.term === b.term && a.vote === b.vote && a.commit === b.commit;
}

// ---- entries ------------------------------------------------------------------------------------------------------

/** Returns the length of an entry's data. The data of a `SizedEntry` is not read. */
export function dataBytesOf(entry: Entry & Partial<SizedEntry>): number {
  return entry.dataBytes ?? entry.data.length;
}

/** Returns the number of bytes that `writeEntry` writes. */
export function entrySize(entry: Entry): number {
  const dataBytes = dataBytesOf(entry);
  // Each field has a tag of one byte, and the type's value has one byte.
  const numberFieldsBytes = 2 + (1 + varintSize(entry.term)) + (1 + varintSize(entry.index));
  return dataBytes > 0
    ? numberFieldsBytes + 1 + varintSize(dataBytes) + dataBytes
    : numberFieldsBytes;
}

export function writeEntry(writer: WireWriter, entry: Entry): void {
  writer.uintField(1, entry.type).uintField(2, entry.term).uintField(3, entry.index);
  if (entry.data.length > 0) writer.bytesField(4, entry.data);
}

/** Encodes a log entry in etcd's format. */
export function encodeEntry(entry: Entry): Uint8Array {
  return encodeWith(writeEntry, entry);
}

/** Decodes a log entry. @throws WireError */
export function decodeEntry(bytes: Uint8Array): Entry {
  return readEntry(new WireReader(bytes));
}

function readEntry(reader: WireReader): Entry {
  let type = 0;
  let term = 0;
  let index = 0;
  let data = EMPTY_BYTES;
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 0x08) type = reader.varint();
    else if (tag === 0x10) term = reader.varint();
    else if (tag === 0x18) index = reader.varint();
    else if (tag === 0x22) data = reader.bytes();
    else reader.skip(tag);
  }
  return { type: checkedEnum(type, EntryType.confChangeV2, "entry type"), term, index, data };
}

// ---- hard state ---------------------------------------------------------------------------------------------------

/** Encodes a hard state in etcd's format. */
export function encodeHardState(state: HardState): Uint8Array {
  // Each write to the WAL encodes a hard state. V8 allocates an array of up to 64 bytes in its own
  // heap, which is much cheaper than a separate buffer.
  return new WireWriter(64)
    .uintField(1, state.term)
    .uint64Field(2, state.vote)
    .uintField(3, state.commit)
    .finish();
}

/** Decodes a hard state. @throws WireError */
export function decodeHardState(bytes: Uint8Array): HardState {
  const reader = new WireReader(bytes);
  let term = 0;
  let vote = 0n;
  let commit = 0;
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 0x08) term = reader.varint();
    else if (tag === 0x10) vote = reader.varint64();
    else if (tag === 0x18) commit = reader.varint();
    else reader.skip(tag);
  }
  return { term, vote, commit };
}

// ---- configuration ------------------------------------------------------------------------------------------------

function writeConfState(writer: WireWriter, state: ConfState): void {
  for (const id of state.voters) writer.uint64Field(1, id);
  for (const id of state.learners) writer.uint64Field(2, id);
  for (const id of state.votersOutgoing) writer.uint64Field(3, id);
  for (const id of state.learnersNext) writer.uint64Field(4, id);
  writer.boolField(5, state.autoLeave);
}

/** Encodes a configuration in etcd's format. */
export function encodeConfState(state: ConfState): Uint8Array {
  return encodeWith(writeConfState, state);
}

/** Decodes a configuration. @throws WireError */
export function decodeConfState(bytes: Uint8Array): ConfState {
  return readConfState(new WireReader(bytes));
}

function readConfState(reader: WireReader): ConfState {
  // These are the fields 1 to 4.
  const idLists: [bigint[], bigint[], bigint[], bigint[]] = [[], [], [], []];
  let autoLeave = false;
  while (!reader.done) {
    const tag = reader.tag();
    const ids = idLists[Math.floor(tag / 8) - 1];
    const wireType = tag % 8;
    if (ids !== undefined && wireType === WireType.varint) {
      ids.push(reader.varint64());
    } else if (ids !== undefined && wireType === WireType.bytes) {
      // Protobuf also allows a repeated number to be packed into one field.
      const packed = reader.message();
      while (!packed.done) ids.push(packed.varint64());
    } else if (tag === 0x28) {
      autoLeave = reader.bool();
    } else {
      reader.skip(tag);
    }
  }
  const [voters, learners, votersOutgoing, learnersNext] = idLists;
  return { voters, learners, votersOutgoing, learnersNext, autoLeave };
}

/** Encodes a configuration change of version 1 in etcd's format. */
export function encodeConfChange(change: ConfChange): Uint8Array {
  const writer = new WireWriter();
  writer.uint64Field(1, change.id).uintField(2, change.type).uint64Field(3, change.nodeId);
  if (change.context.length > 0) writer.bytesField(4, change.context);
  return writer.finish();
}

/** Decodes a configuration change of version 1. @throws WireError */
export function decodeConfChange(bytes: Uint8Array): ConfChange {
  const reader = new WireReader(bytes);
  let id = 0n;
  let type = 0;
  let nodeId = 0n;
  let context = EMPTY_BYTES;
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 0x08) id = reader.varint64();
    else if (tag === 0x10) type = reader.varint();
    else if (tag === 0x18) nodeId = reader.varint64();
    else if (tag === 0x22) context = reader.bytes();
    else reader.skip(tag);
  }
  return {
    id,
    type: checkedEnum(type, ConfChangeType.addLearnerNode, "configuration change type"),
    nodeId,
    context,
  };
}

/** Encodes a configuration change of version 2 in etcd's format. */
export function encodeConfChangeV2(change: ConfChangeV2): Uint8Array {
  const writer = new WireWriter();
  writer.uintField(1, change.transition);
  for (const { type, nodeId } of change.changes) {
    const single = new WireWriter(32).uintField(1, type).uint64Field(2, nodeId);
    writer.bytesField(2, single.view());
  }
  if (change.context.length > 0) writer.bytesField(3, change.context);
  return writer.finish();
}

/** Decodes a configuration change of version 2. @throws WireError */
export function decodeConfChangeV2(bytes: Uint8Array): ConfChangeV2 {
  const reader = new WireReader(bytes);
  let transition = 0;
  let context = EMPTY_BYTES;
  const changes: ConfChangeSingle[] = [];
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 0x08) transition = reader.varint();
    else if (tag === 0x12) changes.push(readConfChangeSingle(reader.message()));
    else if (tag === 0x1a) context = reader.bytes();
    else reader.skip(tag);
  }
  return {
    transition: checkedEnum(
      transition,
      ConfChangeTransition.jointExplicit,
      "configuration change transition",
    ),
    changes,
    context,
  };
}

function readConfChangeSingle(reader: WireReader): ConfChangeSingle {
  let type = 0;
  let nodeId = 0n;
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 0x08) type = reader.varint();
    else if (tag === 0x10) nodeId = reader.varint64();
    else reader.skip(tag);
  }
  return {
    type: checkedEnum(type, ConfChangeType.addLearnerNode, "configuration change type"),
    nodeId,
  };
}

// ---- snapshots ----------------------------------------------------------------------------------------------------

function writeSnapshot(writer: WireWriter, snapshot: Snapshot): void {
  if (snapshot.data.length > 0) writer.bytesField(1, snapshot.data);
  const metadata = new WireWriter(64);
  metadata.bytesField(1, encodeConfState(snapshot.metadata.confState));
  metadata.uintField(2, snapshot.metadata.index).uintField(3, snapshot.metadata.term);
  writer.bytesField(2, metadata.view());
}

/** Encodes a snapshot with its metadata in etcd's format. */
export function encodeSnapshot(snapshot: Snapshot): Uint8Array {
  return encodeWith(writeSnapshot, snapshot);
}

/** Decodes a snapshot with its metadata. @throws WireError */
export function decodeSnapshot(bytes: Uint8Array): Snapshot {
  return readSnapshot(new WireReader(bytes));
}

function readSnapshot(reader: WireReader): Snapshot {
  let data = EMPTY_BYTES;
  let metadata = EMPTY_SNAPSHOT.metadata;
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 0x0a) data = reader.bytes();
    else if (tag === 0x12) metadata = readSnapshotMetadata(reader.message());
    else reader.skip(tag);
  }
  return { data, metadata };
}

function readSnapshotMetadata(reader: WireReader): SnapshotMetadata {
  let confState = EMPTY_CONF_STATE;
  let index = 0;
  let term = 0;
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 0x0a) confState = readConfState(reader.message());
    else if (tag === 0x10) index = reader.varint();
    else if (tag === 0x18) term = reader.varint();
    else reader.skip(tag);
  }
  return { confState, index, term };
}

// ---- messages between members -------------------------------------------------------------------------------------

const NO_SNAPSHOT_BYTES = encodeSnapshot(EMPTY_SNAPSHOT);

/**
 * Encodes a message as etcd 3.5 does, which writes an empty snapshot if the message has no
 * snapshot.
 */
export function encodeMessage(message: Message): Uint8Array {
  return encodeWith(writeMessage, message);
}

/** Like `encodeMessage`, but it appends to an existing writer, for callers that send many messages. */
export function writeMessage(writer: WireWriter, message: Message): void {
  writer.uintField(1, message.type).uint64Field(2, message.to).uint64Field(3, message.from);
  writer.uintField(4, message.term).uintField(5, message.logTerm).uintField(6, message.index);
  for (const entry of message.entries) {
    writer.tag(7, WireType.bytes).varint(entrySize(entry));
    writeEntry(writer, entry);
  }
  writer.uintField(8, message.commit);
  writer.bytesField(
    9,
    message.snapshot === undefined ? NO_SNAPSHOT_BYTES : encodeSnapshot(message.snapshot),
  );
  writer.boolField(10, message.reject).uintField(11, message.rejectHint);
  if (message.context.length > 0) writer.bytesField(12, message.context);
}

/** Decodes a message. The data of its entries are views of `bytes`. @throws WireError */
export function decodeMessage(bytes: Uint8Array): Message {
  const reader = new WireReader(bytes);
  // The object is created at the end, because adding fields to an object costs more than decoding
  // them.
  let type = 0;
  let to = 0n;
  let from = 0n;
  let term = 0;
  let logTerm = 0;
  let index = 0;
  let entries: Entry[] | undefined;
  let commit = 0;
  let snapshot: Snapshot | undefined;
  let reject = false;
  let rejectHint = 0;
  let context = EMPTY_BYTES;
  let vote = 0n;
  while (!reader.done) {
    const tag = reader.tag();
    switch (tag) {
      case 0x08:
        type = reader.varint();
        break;
      case 0x10:
        to = reader.varint64();
        break;
      case 0x18:
        from = reader.varint64();
        break;
      case 0x20:
        term = reader.varint();
        break;
      case 0x28:
        logTerm = reader.varint();
        break;
      case 0x30:
        index = reader.varint();
        break;
      case 0x3a:
        entries ??= [];
        entries.push(readEntry(reader.message()));
        break;
      case 0x40:
        commit = reader.varint();
        break;
      case 0x4a:
        snapshot = nonEmptySnapshot(reader.bytes());
        break;
      case 0x50:
        reject = reader.bool();
        break;
      case 0x58:
        rejectHint = reader.varint();
        break;
      case 0x62:
        context = reader.bytes();
        break;
      case 0x68:
        vote = reader.varint64();
        break;
      default:
        reader.skip(tag);
    }
  }
  return {
    type: checkedEnum(type, MessageType.forgetLeader, "message type"),
    to,
    from,
    term,
    logTerm,
    index,
    entries: entries ?? NO_ENTRIES,
    commit,
    vote,
    snapshot,
    reject,
    rejectHint,
    context,
    responses: NO_MESSAGES,
  };
}

/**
 * Decodes the snapshot of a message, or returns undefined if it is empty. Nearly every message has
 * the empty snapshot, so those bytes are recognized without decoding them.
 */
function nonEmptySnapshot(bytes: Uint8Array): Snapshot | undefined {
  if (bytes.length === NO_SNAPSHOT_BYTES.length && equalBytes(bytes, NO_SNAPSHOT_BYTES)) {
    return undefined;
  }
  const snapshot = readSnapshot(new WireReader(bytes));
  return snapshot.metadata.index === 0 ? undefined : snapshot;
}

// ---- helpers ------------------------------------------------------------------------------------------------------

function encodeWith<Value>(
  write: (writer: WireWriter, value: Value) => void,
  value: Value,
): Uint8Array {
  const writer = new WireWriter();
  write(writer, value);
  return writer.finish();
}

/** Checks that a decoded number is a value of an enum whose values are 0 to `largest`. */
function checkedEnum<Type extends number>(value: number, largest: number, what: string): Type {
  if (value > largest) {
    throw new WireError("WIRE_OUT_OF_RANGE", `${what} ${value}, expected 0 to ${largest}`);
  }
  return value as Type;
}
