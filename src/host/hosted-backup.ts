/**
 * Connects the continuous backup to a member: checks the option `backup`, starts the backup's
 * thread, and shows the backup's state in the metrics and on its page.
 */
import { ThreadBackup } from "../backup/continuous/thread/thread-backup.ts";
import type { BackupOptions, BackupService } from "../backup/service/contract.ts";
import {
  checkNoBackup,
  type BootstrapCheckDependencies,
} from "../backup/service/bootstrap-check.ts";
import { sourceOfMember } from "../backup/service/member-source.ts";
import { backupSamples } from "../backup/service/metrics.ts";
import { withoutUndefined } from "../base/input/optional.ts";
import { absolutePath } from "../base/platform/node/systems.ts";
import type { Platform } from "../base/platform/platform.ts";
import type { PrometheusMetrics } from "../server/api/metrics.ts";
import type { PageHandler } from "../server/api/strangers.ts";
import type { Member } from "../server/member/member.ts";
import { defaultOptions, type MemberOptions } from "../server/member/options.ts";
import { backupEndpoint } from "./monitoring/backup-page.ts";
import { throwInvalidOptions } from "./invalid-options.ts";
import type { ServerOptions } from "./options.ts";

/** The backup of this process's member. It lasts across autopilot's restarts of the member. */
export class HostedBackup {
  readonly service: BackupService;
  readonly #platform: Platform;

  private constructor(service: BackupService, platform: Platform) {
    this.service = service;
    this.#platform = platform;
  }

  /**
   * Checks the options and opens the service. Nothing is written before the service is first
   * called.
   *
   * @throws MemberError `OPTIONS_INVALID`, BackupError
   */
  static async open(
    backup: BackupOptions,
    options: ServerOptions,
    platform: Platform,
  ): Promise<HostedBackup> {
    checkBackupOptions(backup);
    if (options.platform !== undefined) {
      throwInvalidOptions(
        'a backup reads the log from the real disk: leave out the option "backup" or "platform"',
      );
    }

    const { name, dataDir, walDir } = {
      ...defaultOptions(absolutePath(options.dataDir)),
      ...withoutUndefined(options.member),
    };
    const peerUrls = options.member?.initialAdvertisePeerUrls ?? options.listenPeerUrls ?? [];
    const hasRandomPort = peerUrls.some((url) => /:0\/?$/.test(url));
    const service = await ThreadBackup.open(
      { ...backup, member: { name, dataDir, walDir }, hasRandomPort },
      platform,
    );
    return new HostedBackup(service, platform);
  }

  /** Makes each scrape of `metrics` show the backup's current state. */
  addMetricsTo(metrics: PrometheusMetrics): void {
    metrics.beforeScrape(() => {
      const samples = backupSamples(this.service.state, this.#platform.clock.wallNow());
      for (const sample of samples) metrics.set(...sample);
    });
  }

  /** Returns the page `/walnut/backup` by its path. `member` checks the clients' permissions. */
  endpoints(member: Member): ReadonlyMap<string, PageHandler> {
    return new Map([backupEndpoint(this.service, member, this.#platform.clock)]);
  }

  /**
   * Resolves when a member without data may bootstrap its cluster, because there is no backup or
   * another initial member runs. Only a member without autopilot calls it.
   *
   * @throws MemberError `DATA_DIR_EMPTY`, or the reason of `signal`
   */
  checkNoBackup(
    othersRun: () => Promise<boolean>,
    signal: BootstrapCheckDependencies["signal"],
  ): Promise<void> {
    return checkNoBackup({ ...this.#platform, backup: this.service, othersRun, signal });
  }

  /** Begins to back up a member that has no autopilot. Autopilot calls the service itself. */
  follow(member: Member, options: MemberOptions): void {
    this.service.follow(sourceOfMember(member, options));
  }
}

/** Checks the types and ranges of the options. The defaults here only let an unset option pass. */
function checkBackupOptions(backup: BackupOptions): void {
  const { url, identityFile, scratchDir, retentionMs = 1, rehearsalIntervalMs = 0 } = backup;
  const check = (name: keyof BackupOptions, isValid: boolean, expected: string): void => {
    if (!isValid) throwInvalidOptions(`the option "backup.${name}" must be ${expected}`);
  };
  const isRetentionValid = typeof retentionMs === "number" && retentionMs > 0;
  const isIntervalValid = Number.isFinite(rehearsalIntervalMs) && rehearsalIntervalMs >= 0;

  check("url", typeof url === "string", "s3://bucket/prefix or file:///path");
  check("identityFile", typeof (identityFile ?? "") === "string", "a path");
  check("scratchDir", typeof (scratchDir ?? "") === "string", "a path");
  check("retentionMs", isRetentionValid, "milliseconds above 0, or Infinity");
  check("rehearsalIntervalMs", isIntervalValid, "milliseconds, or 0 for no rehearsals");
}
