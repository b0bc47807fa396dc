/**
 * Finds the names of the members that have received the requests of a log, for `walnut log`,
 * `walnut history` and `walnut open`.
 *
 * A request ID has only the lowest 16 bits of the member's ID, which are called its short ID here.
 * The full IDs and the names come from the newest `.snap` file, and from the membership changes in
 * the log while it is read.
 */
import { CodedError } from "../../../base/errors.ts";
import { publishedAttributes } from "../../../storage/membership/logged-members.ts";
import { decodeChangeContext, memberIdText } from "../../../storage/membership/member.ts";
import { readMembership } from "../../../storage/membership/stored-members.ts";
import { tableOf, withDatabaseFile } from "../../../storage/data-directory/database-file.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import type { Log } from "../../../base/platform/log.ts";
import type { EntryParts } from "../../../base/proto/entry-parts.ts";
import { ConfChangeType, decodeConfChange } from "../../../base/proto/raft.ts";
import { SnapshotStore } from "../../../storage/snap/snapshot-store.ts";
import { decodeV2Store } from "../../../storage/snap/v2-store.ts";
import type { LogSource } from "../log-source.ts";
import type { EntryMember } from "./log-entry.ts";

interface NamedMember {
  readonly id: bigint;
  readonly name: string;
}

export class MemberNames {
  readonly #membersByShortId = new Map<number, NamedMember>();
  /** The results of `memberOf` since the last change, so that entries share them. */
  readonly #entryMembers = new Map<number, EntryMember>();

  /** Starts with the members that a source names, and those in its newest readable `.snap` file. */
  static async read(
    dependencies: { readonly disk: Disk; readonly clock: Clock; readonly log: Log },
    source: Pick<LogSource, "snapDir" | "membersDb" | "knownMembers">,
  ): Promise<MemberNames> {
    const { snapDir, membersDb, knownMembers = [] } = source;
    const names = new MemberNames();
    for (const { id, name } of knownMembers) names.add(id, name);
    if (membersDb !== undefined) {
      const { members } = await withDatabaseFile(dependencies, membersDb, (read) =>
        readMembership(tableOf(read)),
      );
      for (const { id, name } of members) names.add(id, name);
    }

    if ((await dependencies.disk.stat(snapDir))?.kind !== "folder") return names;
    try {
      const snapshot = await new SnapshotStore(dependencies, snapDir, {
        readOnly: true,
      }).loadNewestAny();
      const members = snapshot === undefined ? [] : decodeV2Store(snapshot.data).members;
      for (const { id, name } of members) names.add(id, name);
    } catch (error) {
      // Without the snapshot, members are shown by their IDs until the log names them.
      if (!(error instanceof CodedError)) throw error;
    }
    return names;
  }

  /** Whether there is only one member. Each entry in its log is then committed once it is durable. */
  get isSingle(): boolean {
    return this.#membersByShortId.size === 1;
  }

  /** The members that are known now. */
  get members(): EntryMember[] {
    return [...this.#membersByShortId.keys()].map((shortId) => this.memberOf(shortId));
  }

  /** Adds a member. An empty name does not replace a name that is already known. */
  add(id: bigint, name: string): void {
    const shortId = shortIdOf(id);
    const knownName = this.#membersByShortId.get(shortId)?.name ?? "";
    this.#membersByShortId.set(shortId, { id, name: name === "" ? knownName : name });
    this.#entryMembers.clear();
  }

  /** Returns what is known now about the member with a short ID. */
  memberOf(shortId: number): EntryMember {
    let member = this.#entryMembers.get(shortId);
    if (member === undefined) {
      member = { shortId, id: this.idOf(shortId), name: this.textOf(shortId) };
      this.#entryMembers.set(shortId, member);
    }
    return member;
  }

  /**
   * Returns a member's name, or its ID if it has no name. An unknown member is shown by the end of
   * its ID, such as `…694d`. The short ID -1 stands for no member, and gives `-`.
   */
  textOf(shortId: number): string {
    if (shortId < 0) return "-";
    const member = this.#membersByShortId.get(shortId);
    if (member === undefined) return `…${shortId.toString(16).padStart(4, "0")}`;
    return member.name === "" ? memberIdText(member.id) : member.name;
  }

  /** Returns a member's full ID in hexadecimal, if it is known. */
  idOf(shortId: number): string | undefined {
    const member = this.#membersByShortId.get(shortId);
    return member === undefined ? undefined : memberIdText(member.id);
  }

  /** Follows a configuration change. An update changes only peer URLs, so it keeps the name. */
  onConfChange(data: Uint8Array): void {
    try {
      const { type, nodeId, context } = decodeConfChange(data);
      if (type === ConfChangeType.removeNode) {
        this.#membersByShortId.delete(shortIdOf(nodeId));
        this.#entryMembers.clear();
      } else if (type !== ConfChangeType.updateNode) {
        this.add(nodeId, context.length === 0 ? "" : decodeChangeContext(context).member.name);
      }
    } catch (error) {
      // A change that cannot be decoded names no member.
      if (!(error instanceof CodedError)) throw error;
    }
  }

  /**
   * Takes the name from a request that publishes a member's attributes, and ignores other requests.
   *
   * @param parts the fields of the request, which is in `bytes[dataStart, dataEnd)`
   */
  onRequest(parts: EntryParts, bytes: Uint8Array, dataStart: number, dataEnd: number): void {
    const published = publishedAttributes(parts, bytes, dataStart, dataEnd);
    if (published !== undefined) this.add(published.id, published.name);
  }
}

/**
 * Whether a member has this name or hexadecimal ID. For an unknown member, only the short IDs are
 * compared.
 */
export function isMember(member: EntryMember | undefined, nameOrId: string): boolean {
  if (member === undefined) return false;
  if (member.name === nameOrId) return true;
  if (!/^[0-9a-f]{4,16}$/i.test(nameOrId)) return false;
  const id = BigInt(`0x${nameOrId}`);
  return member.id === undefined
    ? shortIdOf(id) === member.shortId
    : member.id === memberIdText(id);
}

function shortIdOf(id: bigint): number {
  return Number(BigInt.asUintN(16, id));
}
