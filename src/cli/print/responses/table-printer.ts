/**
 * The format `table`, which draws the responses that consist of rows. It is the counterpart of
 * etcdctl's `tablePrinter`.
 */
import type { HistoryHash } from "../../../storage/mvcc/hashes/closed-store.ts";
import type { MemberListResponse } from "../../../base/proto/generated/etcdserverpb/cluster.ts";
import type {
  HashKVResponse,
  StatusResponse,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { SnapshotStatus } from "../../../recovery/restore/status.ts";
import {
  type AtEndpoint,
  fileHashRows,
  hashRows,
  memberRows,
  type Rows,
  snapshotRows,
  statusRows,
} from "./rows.ts";
import { drawTable } from "./table.ts";
import { BasePrinter } from "./base-printer.ts";
import type { EndpointHealth } from "./printer.ts";

export class TablePrinter extends BasePrinter {
  override readonly format = "table";

  override memberList(response: MemberListResponse): void {
    this.#draw(memberRows(response));
  }

  override endpointHealth(list: readonly EndpointHealth[]): void {
    const cells = list.map(({ endpoint, health, took, error }) => [
      endpoint,
      String(health),
      took,
      error,
    ]);
    this.#draw({ titles: ["endpoint", "health", "took", "error"], cells });
  }

  override endpointStatus(list: readonly AtEndpoint<StatusResponse>[]): void {
    this.#draw(statusRows(list, this.behaviour));
  }

  override endpointHashKv(list: readonly AtEndpoint<HashKVResponse>[]): void {
    this.#draw(hashRows(list, this.behaviour));
  }

  override snapshotStatus(status: SnapshotStatus): void {
    this.#draw(snapshotRows(status, this.behaviour));
  }

  override fileHash(hash: HistoryHash): void {
    this.#draw(fileHashRows(hash));
  }

  #draw(rows: Rows): void {
    this.io.out(drawTable(rows, this.behaviour.tableStyle));
  }
}
