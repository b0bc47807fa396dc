/**
 * Defines the columns of the responses that are printed as rows. The formats `table` and `simple`
 * have the same columns, but only `table` prints their titles.
 */
import type { HistoryHash } from "../../../storage/mvcc/hashes/closed-store.ts";
import type { MemberListResponse } from "../../../base/proto/generated/etcdserverpb/cluster.ts";
import type {
  HashKVResponse,
  StatusResponse,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { SnapshotStatus } from "../../../recovery/restore/status.ts";
import type { CommandBehaviour } from "../../../base/versions/commands.ts";
import { humanBytes } from "../../../base/display/human-bytes.ts";

/** A response, with the endpoint that has sent it. */
export interface AtEndpoint<Response> {
  readonly endpoint: string;
  readonly response: Response;
}

/** The content of a table. */
export interface Rows {
  readonly titles: readonly string[];
  /** For each row, one text for each title. */
  readonly cells: readonly (readonly string[])[];
}

/**
 * A column's title, and the function that computes its cell in an item's row. The column is omitted
 * if `isShown` is false, because the emulated version does not have it.
 */
type Column<Item> = readonly [
  title: string,
  cell: (item: Item) => string | number | boolean,
  isShown?: boolean,
];

function rowsOf<Item>(items: readonly Item[], allColumns: readonly Column<Item>[]): Rows {
  const columns = allColumns.filter(([, , isShown = true]) => isShown);
  return {
    titles: columns.map(([title]) => title),
    cells: items.map((item) => columns.map(([, cell]) => String(cell(item)))),
  };
}

/** Returns the rows of `member list`. */
export function memberRows({ members }: MemberListResponse): Rows {
  return rowsOf(members, [
    ["ID", ({ ID }) => ID.toString(16)],
    ["Status", ({ name }) => (name === "" ? "unstarted" : "started")],
    ["Name", ({ name }) => name],
    ["Peer Addrs", ({ peerURLs }) => peerURLs.join(",")],
    ["Client Addrs", ({ clientURLs }) => clientURLs.join(",")],
    ["Is Learner", ({ isLearner }) => isLearner],
  ]);
}

/** Returns the rows of `endpoint status`. */
export function statusRows(
  list: readonly AtEndpoint<StatusResponse>[],
  behaviour: CommandBehaviour,
): Rows {
  const { statusShowsStorage } = behaviour;
  const items = list.map(({ endpoint, response }) => ({
    ...response,
    endpoint,
    id: response.header?.memberId ?? 0n,
  }));
  return rowsOf(items, [
    ["endpoint", ({ endpoint }) => endpoint],
    ["ID", ({ id }) => id.toString(16)],
    ["version", ({ version }) => version],
    ["storage version", ({ storageVersion }) => storageVersion, statusShowsStorage],
    ["db size", ({ dbSize }) => humanBytes(dbSize)],
    ["in use", ({ dbSizeInUse }) => humanBytes(dbSizeInUse), statusShowsStorage],
    ["percentage not in use", (status) => `${percentNotInUse(status)}%`, statusShowsStorage],
    ["quota", ({ dbSizeQuota }) => humanBytes(dbSizeQuota), statusShowsStorage],
    ["is leader", ({ leader, id }) => leader === id],
    ["is learner", ({ isLearner }) => isLearner],
    ["raft term", ({ raftTerm }) => raftTerm],
    ["raft index", ({ raftIndex }) => raftIndex],
    ["raft applied index", ({ raftAppliedIndex }) => raftAppliedIndex],
    ["errors", ({ errors }) => errors.join(", ")],
    [
      "downgrade target version",
      ({ downgradeInfo }) => downgradeInfo?.targetVersion ?? "",
      statusShowsStorage,
    ],
    [
      "downgrade enabled",
      ({ downgradeInfo }) => downgradeInfo?.enabled ?? false,
      statusShowsStorage,
    ],
  ]);
}

function percentNotInUse({ dbSize, dbSizeInUse }: StatusResponse): number {
  return dbSize === 0 ? 0 : 100 - Math.floor((dbSizeInUse * 100) / dbSize);
}

/** Returns the rows of `endpoint hashkv`. */
export function hashRows(
  list: readonly AtEndpoint<HashKVResponse>[],
  behaviour: CommandBehaviour,
): Rows {
  return rowsOf(list, [
    ["endpoint", ({ endpoint }) => endpoint],
    ["hash", ({ response }) => response.hash],
    ["hash revision", ({ response }) => response.hashRevision, behaviour.hashShowsRevision],
  ]);
}

/** Returns the rows of `snapshot status`. */
export function snapshotRows(status: SnapshotStatus, behaviour: CommandBehaviour): Rows {
  return rowsOf(
    [status],
    [
      ["hash", ({ hash }) => hash.toString(16)],
      ["revision", ({ revision }) => revision],
      ["total keys", ({ totalKeys }) => totalKeys],
      ["total size", ({ totalBytes }) => humanBytes(totalBytes)],
      ["version", ({ version }) => version, behaviour.snapshotShowsVersion],
    ],
  );
}

/** Returns the rows of `hashkv`. */
export function fileHashRows({ hash, revision, compactRevision }: HistoryHash): Rows {
  return {
    titles: ["hash", "hash revision", "compact revision"],
    cells: [[hash, revision, compactRevision].map(String)],
  };
}
