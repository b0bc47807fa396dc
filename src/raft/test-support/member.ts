/** A single member; the test sends the messages of the other members. */
import { utf8FromText } from "../../base/binary/text.ts";
import { makeMessage, MessageType, type Entry, type Message } from "../../base/proto/raft.ts";
import type { RaftConfig } from "../config.ts";
import { confChangeOf, isConfChange } from "../membership/configuration.ts";
import { RawNode, type BootstrapPeer } from "../raw-node.ts";
import type { MemoryStorage } from "../storage.ts";
import { configWith, storageWith } from "./messages.ts";

export class LoneMember {
  readonly node: RawNode;
  readonly storage: MemoryStorage;
  readonly applied: Entry[] = [];

  constructor(storage: MemoryStorage, more: Partial<RaftConfig> = {}) {
    this.storage = storage;
    this.node = new RawNode(configWith(1n, storage, more));
  }

  /** Completes all work and returns the messages to send. */
  work(): Message[] {
    const sent: Message[] = [];
    while (this.node.hasReady()) {
      const ready = this.node.ready();
      if (ready.snapshot !== undefined) this.storage.applySnapshot(ready.snapshot);
      this.storage.append(ready.entries);
      if (ready.hardState !== undefined) this.storage.setHardState(ready.hardState);
      sent.push(...ready.messages);
      for (const entry of ready.committedEntries) {
        if (isConfChange(entry)) this.node.applyConfChange(confChangeOf(entry));
        this.applied.push(entry);
      }
      this.node.advance();
    }
    return sent;
  }

  /**
   * Handles a message from another member, completes the resulting work, and returns the messages
   * to send.
   */
  receive(fields: Partial<Message> & Pick<Message, "type" | "from" | "term">): Message[] {
    this.node.step(makeMessage({ to: 1n, ...fields }));
    return this.work();
  }

  propose(text: string): Message[] {
    this.node.propose(utf8FromText(text));
    return this.work();
  }

  tick(count: number): Message[] {
    const sent: Message[] = [];
    for (let at = 0; at < count; at++) {
      this.node.tick();
      sent.push(...this.work());
    }
    return sent;
  }

  /** Campaigns with the votes of all members; returns the messages of the new leader. */
  lead(): Message[] {
    this.node.campaign();
    const sent: Message[] = [];
    for (const { to, term } of this.work()) {
      if (this.node.basicStatus().role === "leader") break;
      sent.push(...this.receive({ type: MessageType.voteResponse, from: to, term }));
    }
    return sent;
  }
}

/**
 * A member with ID 1 in a cluster of `count`. Its log has a snapshot at index 1, followed by
 * entries with these terms.
 */
export function memberOf(
  count: number,
  terms: readonly number[] = [],
  more: Partial<RaftConfig> = {},
): LoneMember {
  const voters = Array.from({ length: count }, (_, at) => BigInt(at + 1));
  return new LoneMember(storageWith(voters, terms), { applied: 1, ...more });
}

export function peers(count: number): BootstrapPeer[] {
  return Array.from({ length: count }, (_, at) => ({
    id: BigInt(at + 1),
    context: utf8FromText(`peer ${at + 1}`),
  }));
}
