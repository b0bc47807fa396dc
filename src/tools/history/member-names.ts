/**
 * The members of a cluster, by the 16 bits of their ID that a request ID has: from the newest
 * `.snap` file, and from the log while it is read.
 */
import { CodedError } from "../../base/errors.ts";
import { publishedAttributes } from "../../storage/membership/logged-members.ts";
import { decodeChangeContext, memberIdText } from "../../storage/membership/member.ts";
import { readMembership } from "../../storage/membership/stored-members.ts";
import { tableOf, withDatabaseFile } from "../../storage/data-directory/database-file.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk } from "../../base/platform/disk.ts";
import type { Log } from "../../base/platform/log.ts";
import type { EntryParts } from "../../base/proto/entry-parts.ts";
import { ConfChangeType, decodeConfChange } from "../../base/proto/raft.ts";
import { SnapshotStore } from "../../storage/snap/snapshot-store.ts";
import { decodeV2Store } from "../../storage/snap/v2-store.ts";
import type { LogSource } from "./log-source.ts";

interface Named {
  readonly id: bigint;
  readonly name: string;
}

export class MemberNames {
  /** Grows with each change. */
  version = 0;
  readonly #members = new Map<number, Named>();

  /** Reads the newest `.snap` file in the folder, if there is one that can be read. */
  static async read(
    d: { readonly disk: Disk; readonly clock: Clock; readonly log: Log },
    {
      snapDir: folder,
      membersDb,
      knownMembers = [],
    }: Pick<LogSource, "snapDir" | "membersDb" | "knownMembers">,
  ): Promise<MemberNames> {
    const names = new MemberNames();
    for (const { id, name } of knownMembers) names.add(id, name);
    if (membersDb !== undefined) {
      const { members } = await withDatabaseFile(d, membersDb, (read) =>
        readMembership(tableOf(read)),
      );
      for (const { id, name } of members) names.add(id, name);
    }
    if ((await d.disk.stat(folder))?.kind !== "folder") return names;
    try {
      const snapshot = await new SnapshotStore(d, folder, { readOnly: true }).loadNewestAny();
      const members = snapshot === undefined ? [] : decodeV2Store(snapshot.data).members;
      for (const { id, name } of members) names.add(id, name);
    } catch (error) {
      // Without it, members are shown by their IDs until the log names them.
      if (!(error instanceof CodedError)) throw error;
    }
    return names;
  }

  /** Whether there is only one member: what is durable in its log is committed. */
  get isSingle(): boolean {
    return this.#members.size === 1;
  }

  /** The 16 bits of the members that are known now. */
  keys(): Iterable<number> {
    return this.#members.keys();
  }

  add(id: bigint, name: string): void {
    const key = keyOf(id);
    this.version++;
    this.#members.set(key, { id, name: name === "" ? (this.#members.get(key)?.name ?? "") : name });
  }

  /**
   * The name, or the ID if it has none; the known end of the ID for an unknown member. @param key
   * 16 bits, or -1 for no member
   */
  textOf(key: number): string {
    if (key < 0) return "-";
    const member = this.#members.get(key);
    if (member === undefined) return `…${key.toString(16).padStart(4, "0")}`;
    return member.name === "" ? memberIdText(member.id) : member.name;
  }

  /** The ID in hexadecimal, if it is known. */
  idOf(key: number): string | undefined {
    const member = this.#members.get(key);
    return member === undefined ? undefined : memberIdText(member.id);
  }

  /** Whether the member has this name or hexadecimal ID. */
  isMember(key: number, nameOrId: string): boolean {
    if (key < 0) return false;
    const member = this.#members.get(key);
    if (member?.name === nameOrId) return true;
    if (!/^[0-9a-f]{4,16}$/i.test(nameOrId)) return false;
    const id = BigInt(`0x${nameOrId}`);
    return member === undefined ? keyOf(id) === key : member.id === id;
  }

  /** Follows a configuration change. */
  onConfChange(data: Uint8Array): void {
    try {
      const { type, nodeId, context } = decodeConfChange(data);
      this.version++;
      if (type === ConfChangeType.removeNode) this.#members.delete(keyOf(nodeId));
      else if (type === ConfChangeType.updateNode) return;
      else this.add(nodeId, context.length === 0 ? "" : decodeChangeContext(context).member.name);
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
    }
  }

  /**
   * Follows a request, if it is of a kind that publishes a member's attributes. @param parts its
   * parts, which are in `bytes`
   */
  onRequest(parts: EntryParts, bytes: Uint8Array, from: number, to: number): void {
    const published = publishedAttributes(parts, bytes, from, to);
    if (published !== undefined) this.add(published.id, published.name);
  }
}

function keyOf(id: bigint): number {
  return Number(BigInt.asUintN(16, id));
}
