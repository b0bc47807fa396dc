/**
 * Both sides of `walnut autopilot restore`, by which a person gives data to a cluster whose members
 * are all empty and may not bootstrap. This is a command and not a setting, because a setting would
 * stay, and would restore the same old data again if all volumes were lost later.
 *
 * The command and the waiting member communicate through files:
 *
 * ```text
 * 1. DIR/member.preparing-RANDOM   The command creates its working directory.
 * 2. DIR/autopilot-vacancy.json    The member sees that directory, and responds with a notice.
 * 3. DIR/member.incoming-ID        The command delivers a data directory for the notice with that ID,
 *    WAL_DIR.incoming-ID           and with --wal-dir its WAL.
 * ```
 *
 * Invariant: the member takes the data directory with one rename, and the command withdraws it with
 * one rename. So exactly one of the two succeeds.
 */
import type { Clock } from "../../base/platform/clock.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath, parentPath } from "../../base/platform/paths.ts";
import type { Platform } from "../../base/platform/platform.ts";
import { writeJson } from "../../base/platform/publish.ts";
import { makeDirectoryWithParents } from "../../server/member/start/steps/directories.ts";
import { layoutOf, PART_NAMES } from "../../storage/data-directory/layout.ts";
import { AutopilotError } from "../errors.ts";
import { list, object, optional, text } from "../../base/input/json.ts";
import type { Run } from "../run.ts";
import { maybeReadJson } from "../setting-files.ts";
import { beginRestored, hasSeparateLog, keepRestored } from "./restored-files.ts";

/**
 * The content of `autopilot-vacancy.json`, with which an empty member says that it is ready for the
 * data. It has the settings that the command needs to build that member's files.
 */
export interface ReceiverNotice {
  /** A random ID, which is new each time that the member writes the notice. */
  readonly id: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly walDir: string | undefined;
  readonly emulate: string | undefined;
}

/** What follows `member` in the name of the command's working directory. */
export const PREPARING = ".preparing-";

const POLL_MS = 200;
/** How long `deliverRestore` waits for the notice, and then for the member to take the files. */
const TAKE_MS_MAX = 60_000;

export function receiverNoticePath(dataDir: string): string {
  return joinPath(dataDir, "autopilot-vacancy.json");
}

function incomingPath(directory: string, noticeId: string): string {
  return `${directory}.incoming-${noticeId}`;
}

/** The member's side of the exchange. `deliverRestore` is the command's side. */
export class RestoreReceiver {
  readonly #run: Run;
  /** The ID in the notice; undefined while this member has written no notice. */
  #noticeId: string | undefined;

  constructor(run: Run) {
    this.#run = run;
  }

  /**
   * Writes the notice if a command is running, and takes the files if the command has delivered
   * them. It then ends the run, so that the member starts with the files. Call it each time that
   * all members have just responded that they are empty.
   *
   * @throws the cause of the run's end
   */
  async offer(): Promise<void> {
    const { platform, options, journal } = this.#run.context;
    const { disk } = platform;
    const layout = layoutOf(options.dataDir, options.walDir);
    if ((await disk.stat(layout.dataDir)) === undefined) {
      await makeDirectoryWithParents(disk, layout.dataDir);
    }

    // 1. Write the notice, but only while the command runs. At other times the directory stays
    //    empty, as `snapshot restore` requires.
    const isCommandRunning = (await disk.list(layout.dataDir)).some(({ name }) =>
      name.startsWith(PART_NAMES.member + PREPARING),
    );
    if (!isCommandRunning) return this.withdraw();
    if (this.#noticeId === undefined) {
      const { name, initialAdvertisePeerUrls: peerUrls, emulate } = options;
      const id = this.#run.responder.randomId().toString(16);
      const walDir = hasSeparateLog(layout) ? layout.walDir : undefined;
      await writeJson(disk, receiverNoticePath(layout.dataDir), {
        id,
        name,
        peerUrls,
        walDir,
        emulate,
      } satisfies ReceiverNotice);
      this.#noticeId = id;
    }

    // 2. Take the files. The rename fails if the command has just withdrawn them.
    const files = incomingPath(layout.memberDir, this.#noticeId);
    if ((await disk.stat(files)) === undefined) return;
    const target = await beginRestored(disk, layout);
    if (!(await renameIfPresent(disk, files, target.dataDir))) return;
    if (target.walDir !== undefined) {
      await disk.rename(incomingPath(layout.walDir, this.#noticeId), target.walDir);
      await disk.syncFolder(parentPath(target.walDir));
    }

    // 3. Start with the files.
    await keepRestored(disk, layout, platform.clock.wallNow());
    journal.onAction(
      "members",
      "restore",
      "all listed members are empty, and `walnut autopilot restore` has supplied the data for this member",
    );
    this.#run.startAgain();
  }

  /** Removes the notice. The command then takes back any files that this member has not taken. */
  async withdraw(): Promise<void> {
    if (this.#noticeId === undefined) return;
    this.#noticeId = undefined;
    const { platform, options } = this.#run.context;
    const path = receiverNoticePath(options.dataDir);
    if ((await platform.disk.stat(path)) !== undefined) await platform.disk.removeFile(path);
  }
}

/**
 * Waits until the data directory exists. The member must create it, so that the member's user owns
 * it.
 *
 * @throws AutopilotError `AUTOPILOT_NO_CHOICE`
 */
export async function awaitDataDir(
  platform: Platform,
  dataDir: string,
  timeoutMs: number,
): Promise<void> {
  await pollWhileEmpty(platform, dataDir, timeoutMs, () => platform.disk.stat(dataDir));
}

/**
 * Waits for the member's notice, which may take a while if the members are still finding each
 * other.
 *
 * @throws AutopilotError `AUTOPILOT_NO_CHOICE`
 */
export function awaitReceiver(
  platform: Platform,
  dataDir: string,
  timeoutMs: number,
): Promise<ReceiverNotice> {
  const read = object<ReceiverNotice>({
    id: text,
    name: text,
    peerUrls: list(text),
    walDir: optional(text),
    emulate: optional(text),
  });
  return pollWhileEmpty(platform, dataDir, timeoutMs, () =>
    maybeReadJson(platform.disk, receiverNoticePath(dataDir), read),
  );
}

/**
 * Calls `poll` until it returns a value. It fails after `timeoutMs`, or as soon as the member has a
 * `db`.
 */
async function pollWhileEmpty<Value>(
  { disk, clock }: Platform,
  dataDir: string,
  timeoutMs: number,
  poll: () => Promise<Value | undefined>,
): Promise<Value> {
  for (const end = clock.now() + timeoutMs; ; await pause(clock)) {
    if ((await disk.stat(layoutOf(dataDir).dbPath)) !== undefined) {
      throw new AutopilotError(
        "AUTOPILOT_NO_CHOICE",
        `${dataDir} has data, which this command never replaces: restore into a new cluster, with a backup URL that is still empty`,
      );
    }
    const found = await poll();
    if (found !== undefined) return found;
    if (clock.now() >= end) {
      throw new AutopilotError(
        "AUTOPILOT_NO_CHOICE",
        `no member waits for a restore in ${dataDir}. Start all members empty, with --autopilot and --initial-cluster-state existing, ` +
          "and run this command for the first member of the list. The log of that member says what it waits for",
      );
    }
  }
}

/**
 * Gives complete files to the member, and waits until the member has taken them.
 *
 * @throws AutopilotError `AUTOPILOT_NO_CHOICE`; the files are then back at their `prepared` paths
 */
export async function deliverRestore(
  platform: Platform,
  dataDir: string,
  prepared: { readonly dataDir: string; readonly walDir: string | undefined },
): Promise<void> {
  const { disk, clock } = platform;

  // Read the notice again, because it may have changed during a download.
  const { id, walDir } = await awaitReceiver(platform, dataDir, TAKE_MS_MAX);
  const files = incomingPath(layoutOf(dataDir).memberDir, id);

  // The member looks for the data directory, so the WAL must be there first.
  if (walDir !== undefined) await disk.rename(prepared.walDir!, incomingPath(walDir, id));
  await disk.rename(prepared.dataDir, files);

  const end = clock.now() + TAKE_MS_MAX;
  while (clock.now() < end && (await disk.stat(receiverNoticePath(dataDir))) !== undefined) {
    await pause(clock);
  }

  // Try to take the files back. If they are gone, the member has them.
  if (!(await renameIfPresent(disk, files, prepared.dataDir))) return;
  if (walDir !== undefined) await disk.rename(incomingPath(walDir, id), prepared.walDir!);
  throw new AutopilotError(
    "AUTOPILOT_NO_CHOICE",
    `the member in ${dataDir} has not taken the data, and nothing was changed. Check that all members run and are empty, and repeat the command`,
  );
}

function pause(clock: Clock): Promise<void> {
  return new Promise((resolve) => void clock.after(POLL_MS, resolve, "process"));
}

/** Returns false if `from` does not exist. */
async function renameIfPresent(disk: Disk, from: string, to: string): Promise<boolean> {
  try {
    await disk.rename(from, to);
    return true;
  } catch (error) {
    if (error instanceof DiskError && error.code === "DISK_NOT_FOUND") return false;
    throw error;
  }
}
