/**
 * Connects a member's backup: checks its options, and shows its state in the metrics and at `GET /walnut/backup`.
 *
 * Invariant: the URL and the reasons of problems go only to a client that may read the member list.
 */
import { invariant } from "../../base/errors.js";
import type { Clock, Platform } from "../../base/platform/index.js";
import { absolutePath } from "../../base/platform/node/systems.js";
import type { HttpHandler } from "../../net/grpc/index.js";
import { onlyGet, type PrometheusMetrics } from "../api/index.js";
import { backupSamples, lagMsOf, type BackupOptions, type BackupService, type BackupSetup } from "../backup/index.js";
import { defaultOptions, type Member } from "../member/index.js";
import { isUser } from "./journal-page.js";
import type { ServerOptions } from "./options.js";
import { throwInvalidOptions } from "./tls.js";

const BACKUP_PATH = "/walnut/backup";
/** How long the page shows an automatic restore. */
const RESTORE_SHOWN_MS = 24 * 3600 * 1000;

/** Checks the settings; nothing is written before the first call of the service. @throws BackupError */
export type OpenBackup = (setup: BackupSetup, platform: Pick<Platform, "clock" | "log">) => Promise<BackupService>;

/** Undefined without the option. @throws MemberError `OPTIONS_INVALID`; BackupError */
export async function openBackup(
  options: ServerOptions,
  platform: Platform,
  open: OpenBackup | undefined,
): Promise<BackupService | undefined> {
  if (options.backup === undefined) return undefined;
  invariant(open !== undefined, "the option backup is given its service");
  checkOptions(options.backup);
  if (options.platform !== undefined)
    throwInvalidOptions('a backup reads the log from the real disk: leave out the option "backup" or "platform"');
  const { name, dataDir, walDir } = { ...defaultOptions(absolutePath(options.dataDir)), ...options.member };
  return open({ ...options.backup, member: { name, dataDir, walDir } }, platform);
}

function checkOptions({
  url,
  identityFile,
  scratchDir,
  retentionMs = 1,
  rehearsalIntervalMs = 0,
}: BackupOptions): void {
  const check = (isValid: boolean, name: keyof BackupOptions, what: string): void => {
    if (!isValid) throwInvalidOptions(`the option "backup.${name}" must be ${what}`);
  };
  check(typeof url === "string", "url", "s3://bucket/prefix or file:///path");
  check(typeof (identityFile ?? "") === "string", "identityFile", "a path");
  check(typeof (scratchDir ?? "") === "string", "scratchDir", "a path");
  check(typeof retentionMs === "number" && retentionMs > 0, "retentionMs", "milliseconds above 0, or Infinity");
  const isInterval = Number.isFinite(rehearsalIntervalMs) && rehearsalIntervalMs >= 0;
  check(isInterval, "rehearsalIntervalMs", "milliseconds, or 0 for no rehearsals");
}

export function showBackup(backup: BackupService | undefined, metrics: PrometheusMetrics, clock: Clock): void {
  if (backup === undefined) return;
  metrics.beforeScrape(() => {
    for (const sample of backupSamples(backup.state, clock.wallNow())) metrics.set(...sample);
  });
}

/** None without a backup. */
export function backupEndpoints(
  backup: BackupService | undefined,
  member: Member,
  clock: Clock,
): ReadonlyMap<string, HttpHandler> {
  if (backup === undefined) return new Map();
  const page = onlyGet(async (request) => {
    const mayRead = await isUser(member, request);
    const body = JSON.stringify(contentOf(backup, mayRead, clock.wallNow()));
    return { status: 200, headers: { "content-type": "application/json" }, body };
  });
  return new Map([[BACKUP_PATH, page]]);
}

/** It has ages, so that the reader's clock does not matter. What is unknown is left out. */
function contentOf({ url, state }: BackupService, mayRead: boolean, now: number): object {
  const { duty, isConditional, timeline, durableIndex, rehearsal, restore } = state;
  const age = (at: number): number | undefined => (at === 0 ? undefined : Math.max(0, now - at) / 1000);
  return {
    url: mayRead ? url : undefined,
    duty,
    isConditional,
    isEncrypted: state.isEncrypted,
    recipientsId: state.recipientsId,
    timeline,
    lastIndex: durableIndex,
    lagSeconds: lagMsOf(state, now) / 1000,
    uploadAgeSeconds: age(state.uploadedAt),
    snapshotAgeSeconds: age(state.snapshotAt),
    rehearsalAgeSeconds: age(rehearsal?.at ?? 0),
    rehearsalOutcome: rehearsal?.outcome,
    rehearsalOverdueSeconds: age(state.rehearsalDueAt),
    restore: restore && Math.abs(now - restore.at) < RESTORE_SHOWN_MS ? restore : undefined,
    problems: state.problems.map(({ task, code, reason }) => ({ task, code, reason: mayRead ? reason : undefined })),
  };
}
