/**
 * Checks the value of `walnut log --member` while the log is read. Without this check, an empty
 * output could mean either that the member has received no requests, or that no member has this
 * name.
 *
 * Members are identified by their short IDs, which are the lowest 16 bits of their IDs
 * (`member-names.ts`).
 */
import type { MemberNames } from "../../readers/log/entries/member-names.ts";

export class MemberSearch {
  /** Whether some member has had the wanted name or ID. */
  isFound = false;

  readonly #names: MemberNames;
  readonly #nameOrId: string;
  /** The short IDs of all members that were seen, even if the log does not have their names. */
  readonly #seenShortIds = new Set<number>();
  /** The `version` of the names when they were last searched. */
  #searchedVersion = -1;

  constructor(names: MemberNames, nameOrId: string) {
    this.#names = names;
    this.#nameOrId = nameOrId;
    this.#searchNames();
  }

  /**
   * Call it for each entry, after the names have followed that entry.
   *
   * @param shortId the member in the entry's request ID, or -1 if the entry has no request ID
   */
  onEntry(shortId: number): void {
    if (this.isFound) return;
    if (shortId >= 0 && !this.#seenShortIds.has(shortId)) this.#checkMember(shortId);
    if (this.#searchedVersion !== this.#names.version) this.#searchNames();
  }

  /** Returns the message for a member that was not found, which lists the known members. */
  describeFailure(): string {
    // The text of an unknown member begins with an ellipsis, which `--member` would not accept.
    const known = [...this.#seenShortIds].map((id) => this.#names.textOf(id).replace("…", ""));
    const advice =
      known.length === 0
        ? "leave out --member"
        : `give one of these to --member: ${known.join(", ")}`;
    return `no member ${JSON.stringify(this.#nameOrId)} is known in the part of the log that was read; ${advice}`;
  }

  #searchNames(): void {
    this.#searchedVersion = this.#names.version;
    for (const shortId of this.#names.shortIds()) this.#checkMember(shortId);
  }

  #checkMember(shortId: number): void {
    this.#seenShortIds.add(shortId);
    if (this.#names.isMember(shortId, this.#nameOrId)) this.isFound = true;
  }
}
