/**
 * Keeps a cluster that `snapshot restore --copy` has made from writing to the backup of any other
 * cluster, whatever URL leads there. Such a copy is meant for drills beside production, and is
 * known by its cluster ID. It may write only if the bucket is empty, or if the backup is its own.
 *
 * All writes of a `Backup` must pass through this guard, also the test for conditional writes
 * (`checked-store.ts`) and the question whether the backup's owner still runs.
 */
import { isCopyId } from "../../../storage/data-directory/copy-origin.ts";
import { BackupRejection } from "../../service/errors.ts";
import type { BackupDependencies } from "../dependencies.ts";
import type { ObjectStore } from "../object-store.ts";
import { maybeNewestTimeline } from "./attach/newest-timeline.ts";

export class CopyGuard {
  /** The given bucket. Its writes and removals throw if a copy would change a foreign backup. */
  readonly store: ObjectStore;
  readonly #dependencies: BackupDependencies;

  /** The cluster for which the backup works. Undefined until the first call of `onCluster`. */
  #clusterId: string | undefined;
  /** The cluster's ID if it is a copy, until the bucket is found to be empty or to be that copy's. */
  #uncheckedCopyId: string | undefined;

  constructor(dependencies: BackupDependencies) {
    const { store } = dependencies;
    this.#dependencies = dependencies;
    this.store = {
      url: store.url,
      list: (...args) => store.list(...args),
      read: (key) => store.read(key),
      close: () => store.close(),
      create: (...args) => this.#guard(() => store.create(...args)),
      write: (...args) => this.#guard(() => store.write(...args)),
      remove: (keys) => this.#guard(() => store.remove(keys)),
      removeUnfinished: (before) => this.#guard(() => store.removeUnfinished(before)),
    };
  }

  /** Sets the cluster for which the backup works. The ID is hexadecimal. */
  onCluster(clusterId: string): void {
    if (clusterId === this.#clusterId) return;
    this.#clusterId = clusterId;
    this.#uncheckedCopyId = isCopyId(clusterId) ? clusterId : undefined;
  }

  async #guard<Result>(write: () => Promise<Result>): Promise<Result> {
    // A `Backup` begins its probe in its constructor, and learns its cluster only from the call
    // that follows. Waiting for one microtask lets that call come first.
    if (this.#clusterId === undefined) await Promise.resolve();
    if (this.#uncheckedCopyId !== undefined) await this.#checkOwner(this.#uncheckedCopyId);
    return write();
  }

  /** Throws if the backup belongs to, or was handed over to, another cluster than the copy. */
  async #checkOwner(copyId: string): Promise<void> {
    const newest = await maybeNewestTimeline(this.#dependencies);
    const ownerId = newest?.head?.successor ?? newest?.timeline.record.clusterId;
    if (ownerId !== undefined && ownerId !== copyId) {
      throw copyRejection(this.store.url, ownerId, copyId);
    }
    this.#uncheckedCopyId = undefined;
  }
}

function copyRejection(url: string, ownerId: string, copyId: string): BackupRejection {
  const finding = `the backup at ${url} belongs to cluster ${ownerId}, and this cluster (${copyId}) is a copy, so it is not backed up`;
  return new BackupRejection(
    { cause: "copy", finding },
    "Give it a --backup-url of its own, or none",
  );
}
