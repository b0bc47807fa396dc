/**
 * Scripts parse what etcdctl and etcdutl print, so Walnut's versions of their commands print the
 * same bytes. A command hands its response to a `Printer`, which formats it.
 *
 * `--write-out` selects one of five printers: `simple`, `fields`, `json`, `protobuf` or `table`
 * (`create-printer.ts`). Where the output differs between etcd's versions, a printer follows the
 * `CommandBehaviour` of the emulated version.
 *
 * Walnut's own commands do not use a printer. They print through `../print.ts`.
 */
import type { HistoryHash } from "../../../storage/mvcc/hashes/closed-store.ts";
import type {
  MemberAddResponse,
  MemberListResponse,
  MemberPromoteResponse,
  MemberRemoveResponse,
  MemberUpdateResponse,
} from "../../../base/proto/generated/etcdserverpb/cluster.ts";
import type { ResponseHeader } from "../../../base/proto/generated/etcdserverpb/header.ts";
import type {
  DeleteRangeResponse,
  PutResponse,
  RangeResponse,
  TxnResponse,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type {
  AlarmResponse,
  HashKVResponse,
  MoveLeaderResponse,
  StatusResponse,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { WatchResponse } from "../../../base/proto/generated/etcdserverpb/watch.ts";
import type { SnapshotStatus } from "../../../recovery/restore/status.ts";
import type { CommandBehaviour } from "../../../base/versions/commands.ts";
import type { Chunks } from "../../../client/calls/chunks.ts";
import type { GoJson } from "./go-json.ts";
import type { AtEndpoint } from "./rows.ts";

/** The global flags that change the output. */
export interface PrinterOptions {
  /** The name of the format. */
  readonly writeOut: string;
  /** Whether keys, values or IDs are printed in hexadecimal. Which of them depends on the format. */
  readonly hex: boolean;
  readonly behaviour: CommandBehaviour;
}

/**
 * Prints responses in one format. Most methods are named after the command whose response they
 * print. Each method fails with a `CommandFailure` if the format cannot show its response.
 */
export interface Printer {
  /** The name of the format, as in `--write-out`. */
  readonly format: string;
  /** Prints a decoded range. With `valueOnly`, the format `simple` leaves the keys out. */
  get(response: RangeResponse, valueOnly: boolean): void;
  /**
   * Like `get`, for an encoded `RangeResponse`, which may contain millions of key-values. They are
   * decoded only as fast as the reader of the output takes them.
   */
  getEncoded(response: Chunks, valueOnly: boolean): Promise<void>;
  put(response: PutResponse): void;
  del(response: DeleteRangeResponse): void;
  txn(response: TxnResponse): void;
  memberList(response: MemberListResponse): void;
  memberAdd(response: MemberAddResponse): void;
  memberRemove(id: bigint, response: MemberRemoveResponse): void;
  memberUpdate(id: bigint, response: MemberUpdateResponse): void;
  memberPromote(id: bigint, response: MemberPromoteResponse): void;
  moveLeader(leader: bigint, target: bigint, response: MoveLeaderResponse): void;
  alarm(response: AlarmResponse): void;
  endpointHealth(list: readonly EndpointHealth[]): void;
  endpointStatus(list: readonly AtEndpoint<StatusResponse>[]): void;
  endpointHashKv(list: readonly AtEndpoint<HashKVResponse>[]): void;
  snapshotStatus(status: SnapshotStatus): void;
  /** Prints the result of `hashkv`, which reads a file instead of asking an endpoint. */
  fileHash(hash: HistoryHash): void;
  watch(response: WatchResponse): void;
  /** Prints a response that has no method of its own. */
  show(message: FormattedResponse): void;
}

/** The result of `endpoint health` for one endpoint. */
export interface EndpointHealth {
  readonly endpoint: string;
  readonly health: boolean;
  /** How long the test read took, formatted as a duration of Go. */
  readonly took: string;
  /** Why the endpoint is unhealthy. It is empty for a healthy endpoint. */
  readonly error: string;
}

/**
 * A response that its command has formatted for each printer. The commands `lease`, `auth`, `user`,
 * `role` and `downgrade` use it, so that the printers need no method for each of their responses.
 */
export interface FormattedResponse {
  readonly header: ResponseHeader | undefined;
  /** The output for `simple`, with its line ends. */
  readonly simple: string | Uint8Array;
  /**
   * The lines for `fields`, which follow those of the header. Undefined if etcdctl does not support
   * that format for this response.
   */
  readonly fields: readonly string[] | undefined;
  readonly json: GoJson;
  readonly protobuf: Uint8Array;
}
