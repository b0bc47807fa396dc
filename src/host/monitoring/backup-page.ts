/**
 * `GET /walnut/backup` shows the state of the member's backup as JSON. Any client may read the
 * page, but only root sees the backup's URL and the detailed reasons of its problems.
 */
import type { BackupService } from "../../backup/service/contract.ts";
import { lagMsOf } from "../../backup/service/metrics.ts";
import type { Clock } from "../../base/platform/clock.ts";
import { DAY_MS } from "../../base/units.ts";
import { onlyGet } from "../../server/api/http.ts";
import { isUser, rejectionUnlessRoot } from "../../server/api/root-only.ts";
import type { PageHandler } from "../../server/api/strangers.ts";
import type { Member } from "../../server/member/member.ts";
import { BackupStorageCheck } from "./backup-storage-check.ts";

const BACKUP_PATH = "/walnut/backup";
/** How long the page shows an automatic restore. */
const RESTORE_SHOWN_MS = DAY_MS;

export function backupEndpoint(
  backup: BackupService,
  member: Member,
  clock: Clock,
): [path: string, PageHandler] {
  const storageCheck = new BackupStorageCheck(backup, clock);
  const handler = onlyGet(async (request, isStranger: boolean) => {
    const isRoot = (await rejectionUnlessRoot(member.access, request, isStranger)) === undefined;

    // Known problems are reported at once, without a wait for the backup storage. Requests to the
    // storage cost money, so only a user may cause them.
    const { role, problems } = backup.state;
    const isHealthyLeader = role === "leader" && problems.length === 0;
    const checksStorage = isHealthyLeader && (await isUser(member.access, request, isStranger));
    const stored = checksStorage ? await storageCheck.result() : "unknown";

    const body = JSON.stringify({ ...pageContent(backup, isRoot, clock.wallNow()), stored });
    return { status: 200, headers: { "content-type": "application/json" }, body };
  });
  return [BACKUP_PATH, handler];
}

/**
 * Returns the fields of the page. They have ages instead of times, so that the reader's clock does
 * not matter. An unknown or hidden field is undefined, and is therefore left out of the JSON.
 */
function pageContent({ url, state }: BackupService, isRoot: boolean, now: number): object {
  const { role, isConditional, timeline, durableIndex, rehearsal, restore, seen } = state;
  // In the backup's state, the time 0 means "never".
  const secondsSince = (time: number): number | undefined =>
    time === 0 ? undefined : Math.max(0, now - time) / 1000;
  const isRestoreRecent = restore !== undefined && Math.abs(now - restore.at) < RESTORE_SHOWN_MS;

  return {
    url: isRoot ? url : undefined,
    duty: role,
    isConditional,
    isEncrypted: state.isEncrypted,
    recipientsId: state.recipientsId,
    timeline,
    lastIndex: durableIndex,
    lagSeconds: lagMsOf(state, now) / 1000,
    uploadAgeSeconds: secondsSince(state.uploadedAt),
    snapshotAgeSeconds: secondsSince(state.snapshotAt),
    rehearsalAgeSeconds: secondsSince(rehearsal?.at ?? 0),
    rehearsalOutcome: rehearsal?.outcome,
    rehearsalOverdueSeconds: secondsSince(state.rehearsalDueAt),
    gapAgeSeconds: secondsSince(state.gapAt ?? 0),
    seen: seen && { ...seen, at: undefined, ageSeconds: secondsSince(seen.at) },
    restore: isRestoreRecent ? restore : undefined,
    problems: state.problems.map(({ task, code, reason, rejection }) => {
      if (isRoot) return { task, code, reason, rejection };
      return { task, code, rejection: rejection && { cause: rejection.cause } };
    }),
  };
}
