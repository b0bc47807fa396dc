/**
 * Decides what a member does about the backup once all listed members have answered that they are empty. A restore takes the backup away from
 * the cluster that wrote it, so that cluster must be known to be gone.
 */
import { restoreCommand, type BackupFinding } from "../../backup/index.js";
import { askFor, waitFor, type Wait } from "../journal.js";
import type { Place } from "../survey.js";

/** What the last look at the backup has shown. */
export type BackupView =
  | { readonly kind: "failed"; readonly code: string; readonly detail: string }
  | Extract<BackupFinding, { kind: "empty" }>
  | (Extract<BackupFinding, { kind: "backup" }> & {
      /** For how long its end has stood still, and how often this member has seen it move. */
      readonly stillMs: number;
      readonly moves: number;
    });

export interface RestoreFacts {
  readonly url: string;
  readonly name: string;
  /** The wanted list, in the order that all members have. */
  readonly places: readonly Place[];
  readonly view: BackupView;
  readonly electionMs: number;
}

/** In election timeouts, by the moves seen. One late upload can come from a member that was killed; more come from one that runs. */
const STILL_MIN = [5, 30, 600];

export type RestoreDecision = { readonly kind: "no-backup" } | { readonly kind: "restore" } | Wait;

export function decideRestore(facts: RestoreFacts): RestoreDecision {
  const { url, name, places, view, electionMs } = facts;
  if (view.kind === "failed")
    return failureWait("the backup cannot be read, and a backup that cannot be reached is not empty", view);
  if (view.kind === "empty") return { kind: "no-backup" };
  const listed = new Set(places.flatMap(({ peerUrls }) => peerUrls));
  const gone = view.voters.filter((urls) => urls.some((each) => listed.has(each)));
  if (2 * gone.length <= view.voters.length) {
    return askFor(
      "other-cluster",
      `the backup at ${url} is that of a cluster with other members (${view.voters.map((urls) => urls.join(",")).join(" ")}), which may still ` +
        `run. Give this cluster a URL of its own. If that one is gone, stop one member, and run ` +
        `${restoreCommand(url, "", "alone")}. Start it as before, and the others join it`,
    );
  }
  const [first] = places;
  if (first!.name !== name)
    return waitFor(
      "restore",
      `all listed members are empty, and ${first!.name} restores the backup. It needs the same --backup-url`,
    );
  if (view.stillMs >= STILL_MIN[Math.min(view.moves, STILL_MIN.length - 1)]! * electionMs) return { kind: "restore" };
  if (view.moves < STILL_MIN.length - 1)
    return waitFor("restore", "all listed members are empty; the backup is restored if nothing writes to it");
  return askFor(
    "other-cluster",
    `another cluster is writing to the backup at ${url}. Give this cluster a URL of its own, or stop that one`,
  );
}

/** For a look or a restore that has failed. */
export function failureWait(what: string, { code, detail }: { readonly code: string; readonly detail: string }): Wait {
  const reason = `${what}: ${detail}`;
  return code === "BACKUP_UNREACHABLE" ? waitFor("backup-unreachable", reason) : askFor("backup-unusable", reason);
}
