/** The last resort of a single member whose files cannot be repaired: it keeps them, and restores its backup as if they were gone. */
import { BackupError, relate, type BackupFinding } from "../../backup/service/index.js";
import { doctorCommand } from "../../server/member/start/refusal.js";
import { historyOfFiles, UNKNOWN_ID } from "../history/own-history.js";
import { backupSide, ownSide } from "../history/sides.js";
import type { Wait } from "../journal.js";
import { GIVEN_UP, type Unusable } from "../next-start.js";
import { offer, setAsideEffect, type Offerer } from "../orders/choices.js";
import { failureWait } from "../restore/decide-restore.js";
import type { Run } from "../run.js";

export interface LastResortFacts extends Offerer {
  /** What is wrong with the files, as a clause. */
  readonly finding: string;
  /** The command line of `walnut doctor`. */
  readonly doctor: string;
  readonly url: string;
  readonly found: BackupFinding | BackupError;
  /** Set when files were moved aside too often. */
  readonly repeats: Wait | undefined;
}

/** The backup is restored only if it has each entry that is still found in the files. */
export function decideLastResort(facts: LastResortFacts): { readonly kind: "restore" | "exit" } | Wait {
  const { own, finding, url, found } = facts;
  if (found instanceof BackupError) return failureWait(`${finding}, and the backup at ${url} cannot be read`, found);
  if (found.kind === "empty") return { kind: "exit" };
  const clusterId = own.clusterId === UNKNOWN_ID ? found.clusterId : own.clusterId;
  const relation = relate({ clusterId, index: own.last.index }, found);
  if (relation === "same" || relation === "behind") return facts.repeats ?? { kind: "restore" };
  const situation = [
    `${finding}, and the backup at ${url} ${relation === "ahead" ? "lacks entries of these files" : "is that of another cluster"}`,
    ownSide({ ...own, clusterId }),
    backupSide(found),
    `\`${facts.doctor}\` shows what can be saved from the files; stop the member before a repair`,
  ];
  return offer(facts, "would-lose", situation.join(". "), { "set-aside": setAsideEffect("restores the backup") });
}

/** Undefined if there is no backup. @throws the cause of the run's end */
export async function replaceByBackup(
  run: Run,
  finding: string,
  repeats: () => Promise<Wait | undefined>,
): Promise<Unusable | undefined> {
  const { platform, options, backup, journal } = run.context;
  if (backup === undefined) return undefined;
  const own = await historyOfFiles(platform, options);
  const known = { own, finding, dataDir: options.dataDir, doctor: doctorCommand(options), url: backup.url };
  for (let hasWaited = false; ; hasWaited = true) {
    const found = await run.race(backup.find()).catch((error: unknown) => {
      if (error instanceof BackupError) return error;
      throw error;
    });
    const decision = decideLastResort({ ...known, found, repeats: await repeats() });
    if (decision.kind === "wait") {
      if ((await run.waitOrChoice("repair", decision)) !== undefined) return GIVEN_UP;
      continue;
    }
    journal.onWait("repair", undefined);
    if (hasWaited) return run.startAgain(); // a person may have repaired the files meanwhile
    if (decision.kind === "exit") return undefined;
    return {
      kind: "set-aside",
      cause: "kept",
      finding: `${finding}. This member restores the backup at ${backup.url}`,
    };
  }
}
