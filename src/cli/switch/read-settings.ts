/**
 * Reads the flags, variables and configuration file of a running etcd as a start of Walnut would,
 * and makes the start's checks.
 */
import { statSync } from "node:fs";
import { totalmem } from "node:os";
import { silentLog } from "../../base/platform/log.ts";
import type { Platform } from "../../base/platform/platform.ts";
import { kibibytes } from "../../base/units.ts";
import { checkClientPorts } from "../../host/ports/client-port-checks.ts";
import { checkPeerPort } from "../../host/ports/peer-port.ts";
import { tlsSettings } from "../../host/ports/tls-settings.ts";
import { loadTls } from "../../net/tls/load-tls.ts";
import { type CredentialsOptions, openCredentials } from "../../server/credentials/credentials.ts";
import { checkOptions } from "../../server/member/options.ts";
import { type Layout, layoutOf } from "../../storage/data-directory/layout.ts";
import { cleanEnvironment } from "../environment.ts";
import {
  ArgumentError,
  type GivenFlags,
  parseArguments,
  type Warning,
} from "../server/arguments.ts";
import { flagDescription, type FlagName, variableOf } from "../server/flags.ts";
import { gatherFlags } from "../server/gather-flags.ts";
import { maybeRead, type MemoryLimit, memoryLimitOf } from "../server/memory/limit.ts";
import { rejectMisnamedDirectories } from "../server/misnamed-directories.ts";
import { type ServerSettings, settingsOf } from "../server/settings.ts";
import {
  type EtcdProcess,
  maybeFileId,
  openFiles,
  pathOutside,
  procNumber,
} from "./etcd-process.ts";

/** Settings that Walnut accepts. Their paths are valid in this process. */
export interface AcceptedSettings {
  readonly server: ServerSettings;
  readonly layout: Layout;
  readonly warnings: readonly Warning[];
  /** Whether the configuration file is newer than the process. */
  readonly isFileChanged: boolean;
  /** The limit of etcd, or else what the machine has left without etcd. */
  readonly memory: MemoryLimit;
}

/** @throws the CodedError with which a start would end */
export async function readSettings(
  platform: Platform,
  etcd: EtcdProcess,
): Promise<AcceptedSettings> {
  const flags = new Map(parseArguments(etcd.args).given);
  const file =
    flags.get("config-file") ?? cleanEnvironment(etcd.environment)[variableOf("config-file")] ?? "";
  if (file !== "") flags.set("config-file", pathOutside(etcd, file));
  const { given, warnings } = await gatherFlags(flags, etcd.environment);
  const server = settingsOf(withPathsOutside(etcd, given));
  await checkAsStart({ ...platform, log: silentLog }, server);
  rejectMisnamedDirectories(server.member);
  const layout = layoutOf(server.member.dataDir, server.member.walDir);
  if (maybeFileId(layout.dbPath) !== maybeFileId(openFiles(etcd.pid).get("db") ?? "")) {
    const detail = `--data-dir is now ${layout.dataDir}, but etcd runs on another directory, so a restart would not find its data`;
    throw new ArgumentError("FLAG_INVALID", detail);
  }
  const segments = [...openFiles(etcd.pid)].filter(([name]) => name.endsWith(".wal"));
  if (
    segments.length > 0 &&
    !segments.some(([name, path]) => maybeFileId(`${layout.walDir}/${name}`) === maybeFileId(path))
  ) {
    const detail = `the log would now be in ${layout.walDir}, but etcd writes it elsewhere, so a restart would not find it: check --wal-dir`;
    throw new ArgumentError("FLAG_INVALID", detail);
  }
  const isFileChanged = file !== "" && statSync(pathOutside(etcd, file)).mtimeMs > etcd.startedAt;
  return { server, layout, isFileChanged, warnings, memory: memoryOf(etcd, given) };
}

function withPathsOutside(etcd: EtcdProcess, given: GivenFlags): GivenFlags {
  const outside = (path: string): string => path && pathOutside(etcd, path);
  const dataDir =
    given.get("data-dir") || `${given.get("name") || flagDescription("name").default}.etcd`;
  const flags = new Map<FlagName, string>([...given, ["data-dir", dataDir]]);
  for (const [name, value] of flags) {
    if (/-(dir|file)$/.test(name)) flags.set(name, outside(value));
    if (name === "auth-token") {
      flags.set(name, value.replaceAll(/(?<=,(?:pub|priv)-key=)[^,]*/g, outside));
    }
  }
  return flags;
}

/** The checks of a start that bind no port and write no file. */
async function checkAsStart(platform: Platform, server: ServerSettings): Promise<void> {
  const { member, listenClientUrls, listenClientHttpUrls, listenMetricsUrls } = server;
  checkOptions(member);
  checkClientPorts({
    ...server,
    advertiseClientUrls: member.advertiseClientUrls,
    servesPeers: true,
  });
  checkPeerPort(server);
  // Each of them has a flag with a default.
  await openCredentials(platform, server.auth as CredentialsOptions);
  const servesTls = [...listenClientUrls, ...listenClientHttpUrls, ...listenMetricsUrls].some(
    (url) => /^\w+s:/.test(url),
  );
  for (const [port, tls] of [
    ["client", servesTls ? server.clientTls : undefined],
    ["peer", server.peerTls],
  ] as const) {
    if (tls?.certFile === undefined) continue;
    const own = { dataDir: member.dataDir, port, hosts: [], advertiseUrls: undefined };
    loadTls(await tlsSettings(tls, own, platform), platform.log);
  }
}

function memoryOf({ pid }: EtcdProcess, given: GivenFlags): MemoryLimit {
  const limit = memoryLimitOf(given, (path) =>
    maybeRead(path.replace("/self/cgroup", `/${pid}/cgroup`)),
  );
  const bytes =
    kibibytes(procNumber("meminfo", "MemAvailable") + procNumber(`${pid}/status`, "RssAnon")) ||
    totalmem();
  return limit !== undefined && limit.bytes < bytes
    ? limit
    : { bytes, source: "the free memory of this machine" };
}
