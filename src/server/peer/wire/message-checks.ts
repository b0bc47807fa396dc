/**
 * Checks the raft messages that arrive from peers.
 *
 * etcd trusts its peer port, and raft trusts its input: it would take an impossible message for a
 * bug of its own. So the transport rejects such a message before raft sees it.
 */
import { WireReader } from "../../../base/binary/wire.ts";
import { kibibytes } from "../../../base/units.ts";
import { PEER_MESSAGE_ENTRIES_MAX } from "../../../base/limits.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import { isLocalMessage, type Message, MessageType } from "../../../base/proto/raft.ts";
import { PeerError } from "../errors.ts";

/**
 * No cluster reaches this term, so a message with a higher term is an attack. The limit is half of
 * 2^53, so that elections cannot raise an accepted term beyond the safe integers.
 */
const RAFT_TERM_MAX = 2 ** 52;

/** A message of up to this size cannot exceed the limit on entries, so they are not counted. */
const UNCOUNTED_BYTES_MAX = kibibytes(256);
/** The protobuf tag of `Message.entries`: field 7, with a length. */
const ENTRIES_FIELD_TAG = 7 * 8 + 2;

/**
 * Rejects a decoded message that no correct member would send.
 *
 * @throws PeerError PEER_MALFORMED
 */
export function assertValidMessage(message: Message): void {
  const reason = invalidMessageReason(message);
  if (reason !== undefined) {
    throw new PeerError(
      "PEER_MALFORMED",
      `a message of type ${message.type} from ${memberIdText(message.from)}: ${reason}`,
    );
  }
}

function invalidMessageReason(message: Message): string | undefined {
  const { type, entries } = message;
  if (isLocalMessage(type)) return "it is only valid inside a member";
  if (message.from === 0n) return "it has no sender";
  if (message.term > RAFT_TERM_MAX) {
    return `its term ${message.term} is above the limit ${RAFT_TERM_MAX}`;
  }
  if (type === MessageType.snapshot && message.snapshot === undefined) return "it has no snapshot";
  if (type === MessageType.propose && entries.length === 0) return "it has no entries";
  if (type === MessageType.readIndex && entries.length !== 1) {
    return `it has ${entries.length} entries, not 1`;
  }
  return type === MessageType.append ? invalidAppendReason(message) : undefined;
}

/**
 * Returns why an append is invalid, if it is. The indexes of its entries must be consecutive. Their
 * terms must neither decrease nor exceed the sender's term.
 */
function invalidAppendReason({ entries, index, logTerm, term }: Message): string | undefined {
  let previousTerm = logTerm;
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i]!;
    if (entry.index !== index + i + 1) return `entry ${entry.index}, expected ${index + i + 1}`;
    if (entry.term < previousTerm || entry.term > term) {
      return `entry ${entry.index} of term ${entry.term} after term ${previousTerm}`;
    }
    previousTerm = entry.term;
  }
  return undefined;
}

/**
 * Rejects an encoded message that has too many entries. Call it before decoding, because an empty
 * entry takes 2 bytes on the wire, but about 50 in memory.
 *
 * @throws PeerError PEER_TOO_LARGE, WireError
 */
export function assertEntryCount(bytes: Uint8Array): void {
  if (bytes.length <= UNCOUNTED_BYTES_MAX) return;

  const reader = new WireReader(bytes);
  let count = 0;
  while (!reader.done) {
    const tag = reader.tag();
    reader.skip(tag);
    if (tag === ENTRIES_FIELD_TAG) count++;
  }

  if (count > PEER_MESSAGE_ENTRIES_MAX) {
    throw new PeerError(
      "PEER_TOO_LARGE",
      `a message of ${count} entries, the limit is ${PEER_MESSAGE_ENTRIES_MAX}`,
    );
  }
}

/**
 * Rejects a message that may not arrive on a stream or through the pipeline. That is a message for
 * another member, or a snapshot, which must come in a request together with its database.
 *
 * @throws PeerError PEER_MALFORMED
 */
export function assertAllowedOnStream(message: Message, localId: bigint): void {
  if (message.to !== localId) {
    throw new PeerError(
      "PEER_MALFORMED",
      `a message for member ${memberIdText(message.to)} at member ${memberIdText(localId)}`,
    );
  }
  if (message.type === MessageType.snapshot) {
    throw new PeerError(
      "PEER_MALFORMED",
      `a snapshot without its database from ${memberIdText(message.from)}`,
    );
  }
}
