/**
 * A rehearsal is a trial restore, which shows that the backup works before anybody needs it.
 *
 * It takes the hash of the member's keys, as etcd's `HashKV` call returns it. Then it rebuilds the
 * same revision from the backup in a scratch file, and compares the two hashes. A member without
 * the private key (the identity file) cannot decrypt the backup, and only checks the checksums of
 * the objects.
 */
import type { StateMachine } from "../../../../recovery/replay/state-machine.ts";
import type { BackupSource, KeysHash, Rehearsal } from "../../../service/contract.ts";
import { BackupError } from "../../../service/errors.ts";
import type { BackupDependencies } from "../../dependencies.ts";
import { checkSnapshot } from "../../reading/download.ts";
import { rebuildFromTimeline } from "../../reading/rebuild-from-timeline.ts";
import type { Timeline } from "../../reading/timeline.ts";
import type { Pace } from "../pacer.ts";

export interface RehearsalOptions {
  readonly source: BackupSource;
  readonly timeline: Timeline;
  /** The path of the scratch file. The caller removes the file. */
  readonly database: string;
  /** Resolves when the backup has the entry `index`. */
  readonly untilDurable: (index: number) => Promise<void>;
  readonly pace: Pace;
}

/**
 * Rehearses a restore of the member's present state. The caller must not add a snapshot to the
 * backup meanwhile.
 *
 * @throws BackupError. The codes `BACKUP_DAMAGED`, `BACKUP_WRONG_KEY` and `BACKUP_DIFFERS` mean
 *   that the rehearsal has found a fault of the backup.
 */
export async function rehearse(
  dependencies: BackupDependencies,
  options: RehearsalOptions,
): Promise<Omit<Rehearsal, "at">> {
  const { codec, log, store } = dependencies;
  const { source, timeline, database, untilDurable, pace } = options;
  if (codec.encrypts && !codec.canDecrypt) return checkObjects(dependencies, options);

  // 1. Reload the encryption keys, because a real restore would have only the keys in the identity
  //    file.
  await codec.reload?.(true);
  if (codec.keyFault?.kind === "unusable") {
    throw new BackupError("BACKUP_WRONG_KEY", codec.keyFault.error.detail);
  }

  // 2. Hash the member's keys, and wait until the backup has all entries that the hash includes.
  const expected = await source.hash();
  const { appliedIndex } = await source.status();
  await untilDurable(appliedIndex);

  // 3. Rebuild that state from the backup, and hash it.
  let restoredHash: number | undefined;
  const { index, skipped, findings } = await rebuildFromTimeline(dependencies, timeline, {
    database,
    end: await timeline.end(),
    index: appliedIndex,
    onChecksumMismatch: ({ detail }) => {
      throw new BackupError(
        "BACKUP_DIFFERS",
        `${detail}. Stop the member that was the leader then, and run \`walnut doctor\` on its data directory`,
      );
    },
    isDone: (machine) => hasReached(machine, expected),
    onEnd: async (machine) => {
      if (!hasReached(machine, expected)) return;
      // The member has hashed revision 0, which means the newest. Do the same, unless the replay
      // has gone past the expected revision. An explicit revision can give another result: if a
      // compaction was at that revision, `HashKV` returns the hash that the compaction has stored.
      const { store: keyStore } = machine.tables;
      const revision = keyStore.revision > expected.revision ? expected.revision : 0;
      const { hash } = await keyStore.hashKv(revision);
      restoredHash = hash;
    },
    onProgress: ({ bytes }) => pace(bytes),
  });
  for (const finding of findings) {
    log.warn("the snapshot in the backup shows a lost write", { finding });
  }

  // 4. Judge. A snapshot that had to be skipped is a fault, even if an older snapshot has worked.
  if (skipped[0] !== undefined) throw skipped[0];
  if (restoredHash === expected.hash) return { outcome: "restored", index };
  const difference =
    restoredHash === undefined
      ? `does not reach that state by entry ${appliedIndex}`
      : `gives ${restoredHash}`;
  throw new BackupError(
    "BACKUP_DIFFERS",
    `the member has the hash ${expected.hash} at revision ${expected.revision}, but the backup at ${store.url} ` +
      `${difference}. Compare the members with \`walnut doctor --endpoints\``,
  );
}

/**
 * Whether the rebuilt state has reached the state that was hashed. A hash covers the versions
 * between the last compaction and a revision, so both must be reached.
 */
function hasReached({ tables: { store } }: StateMachine, expected: KeysHash): boolean {
  const hasCompaction = Math.max(0, store.compactRevision) >= Math.max(0, expected.compactRevision);
  return store.revision >= expected.revision && hasCompaction;
}

/** Checks the checksums of the newest snapshot and of all frames after it, without decrypting them. */
async function checkObjects(
  dependencies: BackupDependencies,
  { source, timeline, untilDurable, pace }: RehearsalOptions,
): Promise<Omit<Rehearsal, "at">> {
  const { url } = dependencies.store;
  const { appliedIndex } = await source.status();
  await untilDurable(appliedIndex);

  const snapshot = (await timeline.snapshots()).at(-1);
  if (snapshot === undefined) {
    throw new BackupError("BACKUP_DAMAGED", `the backup at ${url} has no snapshot`);
  }
  await checkSnapshot(dependencies, timeline, snapshot, ({ bytes }) => pace(bytes));

  // Reading a frame checks its SHA-256, and that it follows the frame before it.
  let reachedIndex = snapshot.index;
  for await (const { header, bytes } of timeline.frames(snapshot, await timeline.end())) {
    reachedIndex = header.position.index;
    await pace(bytes.length);
  }
  if (reachedIndex >= appliedIndex) return { outcome: "checked", index: reachedIndex };
  throw new BackupError(
    "BACKUP_DAMAGED",
    `the backup at ${url} ends with entry ${reachedIndex}, but ${appliedIndex} was uploaded`,
  );
}
