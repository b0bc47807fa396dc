/**
 * Makes a running etcd or Walnut the source of a backup, for `walnut archive run`. The backup reads
 * the member's log from its files. It gets everything else, such as the applied index and
 * snapshots, through the client API.
 *
 * The files and the responses must be of the same member, or the backup would mix two histories. So
 * each status is compared with the member ID and the cluster ID in the log. The member with these
 * IDs is called the owner of the log.
 */
import { describeError } from "../../base/errors.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath } from "../../base/platform/paths.ts";
import { decodeWalMetadata } from "../../base/proto/wal.ts";
import { hexText } from "../../base/binary/text.ts";
import type { StatusResponse } from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { Client } from "../../client/client.ts";
import type { BackupSource, KeysHash, SourceStatus } from "../../backup/service/contract.ts";
import { BackupError } from "../../backup/service/errors.ts";
import { SegmentFollower } from "../../storage/wal/follow/segment-follower.ts";
import { listSegments } from "../../storage/wal/segment-files.ts";
import { ArchiveError } from "../../backup/archive/errors.ts";

/** For how long the list of voters is cached. */
const VOTERS_CACHE_MS = 5000;

/** An endpoint, with a client that talks only to it. */
export interface SourceServer {
  readonly endpoint: string;
  readonly client: Pick<Client, "status" | "memberList" | "hashKv" | "snapshot">;
}

export interface ServerSourceOptions extends Pick<BackupSource, "walDir" | "memberDir"> {
  /** The member and the cluster to which the log belongs, as `ownerOfLog` returns them. */
  readonly owner: string;
  /** The servers to ask. One of them must be the owner of the log. */
  readonly servers: readonly SourceServer[];
  readonly clock: Clock;
}

export class ServerSource implements BackupSource {
  readonly walDir: string;
  readonly memberDir: string;
  /** Set once all servers have responded, and none is the owner of the log. The command then ends. */
  mismatch: ArchiveError | undefined;

  readonly #options: ServerSourceOptions;
  /** The server that has last responded as the owner of the log. It is asked first. */
  #ownerServer: SourceServer | undefined;
  /** The last applied index that was seen, with a term that was read after it. */
  #applied: Pick<SourceStatus, "appliedIndex" | "term"> | undefined;
  #cachedVoters: { readonly readAt: number; readonly peerUrls: SourceStatus["voters"] } | undefined;

  constructor(options: ServerSourceOptions) {
    this.walDir = options.walDir;
    this.memberDir = options.memberDir;
    this.#options = options;
  }

  async status(): Promise<SourceStatus> {
    const { header, raftAppliedIndex: appliedIndex, dbSize } = await this.#readOwnerStatus();

    // etcd updates its applied index before its term, so the term in a status may be older than
    // the applied entry. The term for a new index therefore comes from a second status.
    if (this.#applied?.appliedIndex !== appliedIndex) {
      const { raftTerm } = await this.#readOwnerStatus();
      this.#applied = { appliedIndex, term: raftTerm };
    }
    const applied = this.#applied;

    const voters = await this.#readVoters();
    return {
      clusterId: hexText(header?.clusterId ?? 0n),
      // This process does all the work of the backup, whatever the member's role in raft is.
      role: "leader",
      ...applied,
      voters,
      databaseBytes: dbSize,
    };
  }

  async *snapshot(): AsyncGenerator<Uint8Array> {
    const { endpoint, client } = await this.#findOwnerServer();
    try {
      for await (const { blob } of client.snapshot(endpoint)) yield blob;
    } catch (error) {
      throw sourceFailure("the snapshot", endpoint, error);
    }
  }

  async hash(): Promise<KeysHash> {
    const { endpoint, client } = await this.#findOwnerServer();
    try {
      const { hash, hashRevision, compactRevision, header } = await client.hashKv(endpoint, 0);
      // Before etcd 3.6, only the header has the revision.
      return { hash, revision: hashRevision || (header?.revision ?? 0), compactRevision };
    } catch (error) {
      throw sourceFailure("the hash", endpoint, error);
    }
  }

  async #findOwnerServer(): Promise<SourceServer> {
    await this.#readOwnerStatus();
    return this.#ownerServer!;
  }

  /** Asks one server after the other until the owner of the log responds, and returns its status. */
  async #readOwnerStatus(): Promise<StatusResponse> {
    const { servers, owner } = this.#options;
    const otherMembers: string[] = [];
    let firstFailure: BackupError | undefined;
    for (const server of new Set([this.#ownerServer ?? servers[0]!, ...servers])) {
      try {
        const status = await server.client.status(server.endpoint);
        const responder = ownerText(status.header?.memberId ?? 0n, status.header?.clusterId ?? 0n);
        if (responder === owner) {
          this.#ownerServer = server;
          return status;
        }
        otherMembers.push(`${server.endpoint} is ${responder}`);
      } catch (error) {
        firstFailure ??= sourceFailure("the status", server.endpoint, error);
      }
    }

    // A server that has not responded may be the owner, so this is no mismatch yet.
    if (firstFailure !== undefined) throw firstFailure;
    this.mismatch = new ArchiveError(
      "ARCHIVE_OTHER_LOG",
      `the log in ${this.walDir} is that of ${owner}, but ${otherMembers.join(", and ")}: ` +
        "give --endpoints the client URL of that member. If the member was replaced, start this command again",
    );
    throw this.mismatch;
  }

  /** Returns the peer URLs of each voter. */
  async #readVoters(): Promise<SourceStatus["voters"]> {
    const now = this.#options.clock.now();
    const cached = this.#cachedVoters;
    if (cached !== undefined && now - cached.readAt < VOTERS_CACHE_MS) return cached.peerUrls;

    const { endpoint, client } = this.#ownerServer!;
    const { members } = await client.memberList(false).catch((error: unknown) => {
      throw sourceFailure("the member list", endpoint, error);
    });
    const peerUrls = members.filter(({ isLearner }) => !isLearner).map(({ peerURLs }) => peerURLs);
    this.#cachedVoters = { readAt: now, peerUrls };
    return peerUrls;
  }
}

/**
 * Returns the member and the cluster to which a log belongs, as `member ID of cluster ID`.
 *
 * @throws BackupError `BACKUP_SOURCE_FAILED`, or DiskError
 */
export async function ownerOfLog(disk: Disk, walDir: string): Promise<string> {
  // Each segment has the IDs. The newest is read first, because the member does not purge it.
  const segments = await listSegments(disk, walDir);
  for (const segment of segments.toReversed()) {
    const file = await disk.open(joinPath(walDir, segment.name), "read");
    try {
      const metadata = await maybeReadMetadata(new SegmentFollower(file, segment));
      if (metadata === undefined) continue;
      const { nodeId, clusterId } = decodeWalMetadata(metadata);
      return ownerText(nodeId, clusterId);
    } finally {
      await file.close();
    }
  }
  throw new BackupError(
    "BACKUP_SOURCE_FAILED",
    `the log in ${walDir} names no member: run \`walnut doctor\` on it`,
  );
}

/** Reads a segment until its metadata record has appeared, or the segment ends. */
async function maybeReadMetadata(follower: SegmentFollower): Promise<Uint8Array | undefined> {
  while (follower.metadata === undefined) {
    const isAtEnd = (await follower.next()) === undefined;
    if (isAtEnd) break;
  }
  return follower.metadata;
}

function ownerText(memberId: bigint, clusterId: bigint): string {
  return `member ${hexText(memberId)} of cluster ${hexText(clusterId)}`;
}

/** @param subject what was requested, such as `the hash` */
function sourceFailure(subject: string, endpoint: string, cause: unknown): BackupError {
  const detail = `${subject} of ${endpoint} cannot be read: ${describeError(cause)}`;
  return new BackupError("BACKUP_SOURCE_FAILED", detail, { cause });
}
