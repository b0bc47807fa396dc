/**
 * Collects facts for the salvage of a damaged `db`, in one pass over the log. It does not rebuild
 * lost rows, which is the job of `rebuild.ts`. (A row is one put or deletion in the bucket `key`.)
 *
 * - The applied entries show whether authentication was on, and the TTLs of leases.
 * - The pending entries, which the damaged state had not applied yet, show which rows in the file
 *   may be from a transaction that was never committed.
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { decodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import type { Revision } from "../../../storage/mvcc/revisions/revision.ts";
import type { KnownRows } from "../file/known-rows.ts";
import { isHole } from "../file/substitutes.ts";
import { OPEN_END, type Row } from "../row.ts";
import { mayWrite, type RequestEntry, type RequestReader } from "./requests.ts";

export class LogFacts {
  /**
   * Whether the applied entries suggest that authentication is on: since the last request to
   * disable it, a request has enabled it, or has named a user.
   */
  showsAuthEnabled = false;
  /** Whether any applied entry switches authentication or an alarm on or off. */
  hasSwitchedAuthOrAlarm = false;
  /** The TTL in seconds of each lease that an applied entry grants. Empty unless it was requested. */
  readonly leaseTtls = new Map<bigint, number>();

  /** The number of pending entries that may write. */
  #pendingWriteCount = 0;
  /** The keys that pending entries may put, as latin1 text. */
  readonly #pendingPutKeys = new Set<string>();
  /** Whether a pending entry may delete keys. */
  #isDeletionPending = false;

  /**
   * Reads the whole log. Without a log, the result shows nothing.
   *
   * @param appliedIndex the last entry that the damaged state has applied
   */
  static async read(
    log: RequestReader | undefined,
    appliedIndex: number,
    needsLeaseTtls: boolean,
  ): Promise<LogFacts> {
    const facts = new LogFacts();
    await log?.visit(0, (entry) => {
      if (entry.index > appliedIndex) facts.#addPendingEntry(entry);
      else facts.#addAppliedEntry(entry, needsLeaseTtls);
    });
    return facts;
  }

  #addAppliedEntry({ request }: RequestEntry, needsLeaseTtls: boolean): void {
    const { header, authEnable, authDisable, alarm, leaseGrant } = request;

    // A client certificate names a user even while authentication is off. So a name counts only if
    // users may exist: the auth revision is 1 until the first user or role is added.
    const namesUser = header !== undefined && header.username !== "" && header.authRevision > 1;
    if (authEnable !== undefined || namesUser) this.showsAuthEnabled = true;
    if (authDisable !== undefined) this.showsAuthEnabled = false;

    // The action 0 only lists the alarms.
    const switchesAlarm = alarm !== undefined && alarm.action > 0;
    const switchesAuth = authEnable !== undefined || authDisable !== undefined;
    if (switchesAuth || switchesAlarm) this.hasSwitchedAuthOrAlarm = true;

    if (needsLeaseTtls && leaseGrant !== undefined) {
      this.leaseTtls.set(leaseGrant.ID, leaseGrant.TTL);
    }
  }

  #addPendingEntry(entry: RequestEntry): void {
    if (!mayWrite(entry)) return;
    this.#pendingWriteCount++;
    for (const { key } of entry.puts) this.#pendingPutKeys.add(latin1FromBytes(key));
    const mayDelete = entry.request.leaseRevoke !== undefined || entry.deletions.length > 0;
    if (mayDelete) this.#isDeletionPending = true;
  }

  /**
   * Returns the first revision whose rows may be from a bbolt transaction that was never committed,
   * or `OPEN_END` if there is none.
   *
   * A crash leaves the pages of such a transaction in the file, where a scan finds them. Their rows
   * must not be kept, because a start applies their entries again.
   *
   * @param lostEndFrom the revision from which on the file's tree has lost all its rows
   */
  firstUncommittedRevision(rows: KnownRows, lostEndFrom: Revision): Revision {
    if (this.#pendingWriteCount === 0) return OPEN_END;

    const suspectRevisions: number[] = [];
    let lastRevision = 0;
    for (const row of rows.read(lostEndFrom)) {
      if (isHole(row)) continue;
      lastRevision = row.main;
      // A `stored` row is in the tree, so its transaction was committed.
      if (row.trust === "stored" || suspectRevisions.at(-1) === row.main) continue;
      if (this.#mayBeFromPendingEntry(row)) suspectRevisions.push(row.main);
    }

    // The pending entries can have made only the last revisions, at most one each.
    const main = suspectRevisions.find(
      (suspect) => suspect > lastRevision - this.#pendingWriteCount,
    );
    return main === undefined ? OPEN_END : { main, sub: 0 };
  }

  #mayBeFromPendingEntry({ isDeletion, stored }: Row): boolean {
    if (isDeletion) return this.#isDeletionPending;
    return this.#pendingPutKeys.has(latin1FromBytes(decodeKeyValue(stored).key));
  }
}
