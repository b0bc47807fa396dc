/**
 * Reads the flags, variables and configuration file of a running etcd as a start of Walnut would,
 * and makes the start's checks.
 */
import { statSync } from "node:fs";
import { totalmem } from "node:os";
import { silentLog } from "../../../base/platform/log.ts";
import type { Platform } from "../../../base/platform/platform.ts";
import { kibibytes } from "../../../base/units.ts";
import { checkClientPorts } from "../../../host/ports/client-port-checks.ts";
import { checkPeerPort } from "../../../host/ports/peer-port.ts";
import { tlsSettings } from "../../../host/ports/tls-settings.ts";
import { loadTls } from "../../../net/tls/load-tls.ts";
import {
  type CredentialsOptions,
  openCredentials,
} from "../../../server/credentials/credentials.ts";
import { checkOptions } from "../../../server/member/options.ts";
import { type Layout, layoutOf } from "../../../storage/data-directory/layout.ts";
import { cleanEnvironment } from "../../../config/environment/environment.ts";
import { ArgumentError } from "../../../config/environment/argument-error.ts";
import { parseArguments } from "../../../config/server/arguments.ts";
import type { GivenFlags, Warning } from "../../../config/server/given-flags.ts";
import { flagDescription, type FlagName, variableOf } from "../../../config/server/flags.ts";
import { gatherFlags } from "../../../config/gather-flags.ts";
import { maybeRead } from "../../../base/platform/node/maybe-read.ts";
import type { MemoryLimit } from "../../../host/memory/guard.ts";
import { memoryLimitOf } from "../../../config/server/settings/memory-limit.ts";
import { rejectMisnamedDirectories } from "../../../config/server/mistakes/misnamed-directories.ts";
import { type ServerSettings, settingsOf } from "../../../config/server/settings/settings.ts";
import {
  type EtcdProcess,
  maybeFileId,
  openFiles,
  pathOutside,
  procNumber,
} from "./etcd-process.ts";

/** The settings of etcd, which Walnut accepts. Their paths are valid in this process. */
export interface AcceptedSettings {
  readonly server: ServerSettings;
  readonly layout: Layout;
  /** The warnings that Walnut would log about the settings. */
  readonly warnings: readonly Warning[];
  /** Whether the configuration file was modified after etcd started. */
  readonly isFileChanged: boolean;
  /** The lower of etcd's memory limit and the memory that the machine would have without etcd. */
  readonly memory: MemoryLimit;
}

/**
 * Reads and checks the settings of a running etcd.
 *
 * @throws the CodedError with which a start of Walnut would end, or an ArgumentError if the
 *   settings do not lead to the files that etcd has open
 */
export async function readSettings(
  platform: Platform,
  etcd: EtcdProcess,
): Promise<AcceptedSettings> {
  const flags = new Map(parseArguments(etcd.args).given);
  const configFile =
    flags.get("config-file") ?? cleanEnvironment(etcd.environment)[variableOf("config-file")] ?? "";
  const configPath = configFile === "" ? undefined : pathOutside(etcd, configFile);
  if (configPath !== undefined) flags.set("config-file", configPath);

  const { given, warnings } = await gatherFlags(flags, etcd.environment);
  const server = settingsOf(withPathsOutside(etcd, given));
  await checkAsStart({ ...platform, log: silentLog }, server);
  rejectMisnamedDirectories(server.member);

  const layout = layoutOf(server.member.dataDir, server.member.walDir);
  checkOpenFiles(etcd, layout);

  const isFileChanged = configPath !== undefined && statSync(configPath).mtimeMs > etcd.startedAt;
  return { server, layout, isFileChanged, warnings, memory: availableMemory(etcd, given) };
}

/**
 * Checks that the settings lead to the `db` and the log that etcd has open. They may have been
 * edited since etcd started, and Walnut would then start without the member's data.
 */
function checkOpenFiles({ pid }: EtcdProcess, layout: Layout): void {
  const files = openFiles(pid);
  if (maybeFileId(layout.dbPath) !== maybeFileId(files.get("db") ?? "")) {
    const detail = `--data-dir is now ${layout.dataDir}, but etcd runs on another directory, so a restart would not find its data`;
    throw new ArgumentError("FLAG_INVALID", detail);
  }

  const segments = [...files].filter(([name]) => name.endsWith(".wal"));
  const isAnyInWalDir = segments.some(
    ([name, path]) => maybeFileId(`${layout.walDir}/${name}`) === maybeFileId(path),
  );
  if (segments.length > 0 && !isAnyInWalDir) {
    const detail = `the log would now be in ${layout.walDir}, but etcd writes it elsewhere, so a restart would not find it: check --wal-dir`;
    throw new ArgumentError("FLAG_INVALID", detail);
  }
}

/**
 * Converts all paths in the flags to paths of this process. The default data directory is made
 * explicit first, because it is relative to etcd's working directory.
 */
function withPathsOutside(etcd: EtcdProcess, given: GivenFlags): GivenFlags {
  const convert = (path: string): string => (path === "" ? "" : pathOutside(etcd, path));
  const memberName = given.get("name") || flagDescription("name").default;
  const dataDir = given.get("data-dir") || `${memberName}.etcd`;

  const flags = new Map<FlagName, string>([...given, ["data-dir", dataDir]]);
  for (const [name, value] of flags) {
    if (/-(dir|file)$/.test(name)) flags.set(name, convert(value));
    if (name === "auth-token") {
      flags.set(name, value.replaceAll(/(?<=,(?:pub|priv)-key=)[^,]*/g, convert));
    }
  }
  return flags;
}

/** Makes those checks of a start that bind no port and write no file. */
async function checkAsStart(platform: Platform, server: ServerSettings): Promise<void> {
  const { member, listenClientUrls, listenClientHttpUrls, listenMetricsUrls } = server;
  checkOptions(member);
  checkClientPorts({
    ...server,
    advertiseClientUrls: member.advertiseClientUrls,
    servesPeers: true,
  });
  checkPeerPort(server);
  // The options are complete, because each of them comes from a flag with a default.
  await openCredentials(platform, server.auth as CredentialsOptions);

  const clientUrls = [...listenClientUrls, ...listenClientHttpUrls, ...listenMetricsUrls];
  const servesTls = clientUrls.some((url) => /^\w+s:/.test(url));
  for (const [port, tls] of [
    ["client", servesTls ? server.clientTls : undefined],
    ["peer", server.peerTls],
  ] as const) {
    if (tls?.certFile === undefined) continue;
    const listener = { dataDir: member.dataDir, port, hosts: [], advertiseUrls: undefined };
    loadTls(await tlsSettings(tls, listener, platform), platform.log);
  }
}

/** Returns the memory that Walnut could use in place of etcd. */
function availableMemory({ pid }: EtcdProcess, given: GivenFlags): MemoryLimit {
  // The limit is read from etcd's control group, and not from that of this process.
  const limit = memoryLimitOf(given, (path) =>
    maybeRead(path.replace("/self/cgroup", `/${pid}/cgroup`)),
  );

  // etcd's own memory becomes free. If `/proc` lacks a figure, all of the machine's memory counts.
  const freeKibibytes =
    procNumber("meminfo", "MemAvailable") + procNumber(`${pid}/status`, "RssAnon");
  const freeBytes = kibibytes(freeKibibytes) || totalmem();
  if (limit !== undefined && limit.bytes < freeBytes) return limit;
  return { bytes: freeBytes, source: "the free memory of this machine" };
}
