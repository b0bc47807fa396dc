/**
 * Sends snapshots to other members, and receives theirs.
 *
 * Raft asks for a snapshot when a follower needs entries that the leader has dropped. As in etcd,
 * the leader then sends its current state, and not its last `.snap` file: a raft message with the
 * v2 store, followed by a copy of `db`. The receiver saves and checks that copy before raft sees
 * the message. The Ready loop then records the snapshot, and `SnapshotInstaller` switches to it.
 *
 * Invariant: the database has the effects of all entries up to the message's index, because both
 * are determined in the same event loop iteration. The database is then streamed from a pinned read
 * transaction, while writes continue.
 *
 * Just after a restart, the sender's database may be ahead of the message. The receiver then skips
 * the entries that the database already contains, as the sender does.
 */
import { describeError, invariant } from "../../../base/errors.ts";
import type { Platform } from "../../../base/platform/platform.ts";
import type { Message, Snapshot } from "../../../base/proto/raft.ts";
import { readDatabaseFacts } from "../../../storage/data-directory/database-facts.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import type { Membership } from "../../../storage/membership/membership.ts";
import type { SnapshotStore } from "../../../storage/snap/snapshot-store.ts";
import type { Steering } from "../cluster/steering.ts";
import type { PeerLinks } from "../peers/peer-links.ts";
import type { CurrentTables } from "../tables/current-tables.ts";
import { CatchingUp } from "./catching-up.ts";
import { OwnDatabaseCheck } from "./own-database-check.ts";
import { checkReceivedDatabase } from "./received-database.ts";
import type { SnapshotData } from "./snapshot-data.ts";
import { pagesUntilEnd } from "./snapshot-pages.ts";
import { withV2Store } from "./with-v2-store.ts";

export interface SnapshotExchangeDependencies {
  readonly platform: Platform;
  readonly snapshots: SnapshotStore;
  readonly snapshotData: SnapshotData;
  readonly membership: Membership;
  readonly currentTables: CurrentTables;
  readonly peerLinks: PeerLinks;
  readonly steering: Pick<Steering, "followers">;
}

export class SnapshotExchange {
  /** Checks this member's `db` after a receiver has rejected a snapshot as damaged. */
  readonly ownDatabase: OwnDatabaseCheck;
  readonly #dependencies: SnapshotExchangeDependencies;
  readonly #catchingUp = new CatchingUp();

  constructor(dependencies: SnapshotExchangeDependencies) {
    this.#dependencies = dependencies;
    this.ownDatabase = new OwnDatabaseCheck(dependencies.platform, dependencies.currentTables);
  }

  /** Returns the index after which the receivers of snapshots need the entries, or `Infinity`. */
  neededAfterIndex(): number {
    const { steering, platform } = this.#dependencies;
    return this.#catchingUp.neededAfterIndex(steering.followers(), platform.clock.now());
  }

  /**
   * Starts to send the current state in place of the snapshot in raft's message, like etcd's
   * `createMergedSnapshotMessage` and `sendMergedSnap`. It does not wait for the transfer, whose
   * result the transport reports. A failure is logged, and does not reject the promise.
   */
  async send(message: Message): Promise<void> {
    const { currentTables, membership, snapshotData, peerLinks, platform } = this.#dependencies;
    const receiverId = memberIdText(message.to);

    // Keep the entries after raft's own snapshot. Raft knows only that index, and continues from
    // there if the receiver's response is late.
    this.#catchingUp.onSending(message.to, message.snapshot!.metadata.index, platform.clock.now());

    try {
      // The backend calls this function at the moment whose state it pins.
      let snapshot: Snapshot | undefined;
      const database = await currentTables.tables.backend.snapshot(() => {
        const { appliedIndex: index, appliedTerm: term, confState } = currentTables;
        currentTables.saveProgress();
        snapshot = {
          data: snapshotData.encode(membership.state()),
          metadata: { index, term, confState },
        };
      });
      invariant(snapshot !== undefined, "a snapshot of db is prepared before it is created");

      platform.log.info("sending database snapshot", {
        "snapshot-index": snapshot.metadata.index,
        "remote-peer-id": receiverId,
        bytes: database.sizeBytes,
      });
      const stream = { totalBytes: database.sizeBytes, chunks: pagesUntilEnd(database) };
      peerLinks.peers.sendSnapshot({ ...message, snapshot }, stream);
    } catch (error) {
      platform.log.warn("failed to send a database snapshot", {
        "remote-peer-id": receiverId,
        error: describeError(error),
      });
      this.onSent(message.to);
    }
  }

  /** Called when the transfer to a member has ended, whether it has succeeded or failed. */
  onSent(to: bigint): void {
    this.#catchingUp.onSent(to, this.#dependencies.platform.clock.now());
  }

  /**
   * Saves the database of a received snapshot in a `.snap.db` file beside `db`, and checks it. Raft
   * may get the message only after that. A file that fails the check is removed.
   *
   * @returns the message for raft, whose snapshot always has a v2 store
   * @throws MemberError `SNAPSHOT_DAMAGED`, and errors of the stream or the disk
   */
  async receive(message: Message, database: AsyncIterable<Uint8Array>): Promise<Message> {
    const { platform, snapshots } = this.#dependencies;
    const { snapshot, from } = message;
    invariant(snapshot !== undefined, "a snapshot message carries a snapshot");
    const { index } = snapshot.metadata;

    platform.log.info("receiving database snapshot", {
      "remote-peer-id": memberIdText(from),
      "incoming-leader-snapshot-index": index,
    });
    await snapshots.saveDatabase(index, database);

    try {
      const path = snapshots.databasePath(index);
      await checkReceivedDatabase(platform, path, index);

      const hasV2Store = snapshot.data.length > 0;
      if (hasV2Store) return message;
      const facts = await readDatabaseFacts(platform, path);
      return { ...message, snapshot: withV2Store(snapshot, facts) };
    } catch (error) {
      await snapshots.removeDatabase(index);
      throw error;
    }
  }
}
