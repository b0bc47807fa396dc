/**
 * The committed entries of each cluster, from the disks of its members, and the state that they
 * give.
 */
import { decodeRaftRequest } from "../../../src/base/proto/raft-request.ts";
import { EntryType } from "../../../src/base/proto/raft.ts";
import { textFromUtf8 } from "../../../src/base/binary/text.ts";
import type { Member } from "../../../src/server/member/member.ts";
import type { DiskOperation } from "../../disk-state.ts";
import type { Host } from "../autopilot/host.ts";
import { DurableLog, type EntryMark } from "../durable-log.ts";

export interface State {
  revision: number;
  readonly keys: Map<
    string,
    { readonly value: string; readonly modRevision: number; readonly lease: bigint }
  >;
  readonly leases: Set<bigint>;
  readonly users: Set<string>;
}

/** A cluster, and one of its entries. */
export interface Point {
  readonly clusterId: string;
  readonly index: number;
}

export class History {
  /** For each restored cluster, the state that it must begin with. */
  readonly origins = new Map<string, Point>();
  /** The revision with which each cluster has first booted. After a restore it depends on the clock. */
  readonly #firstRevisions = new Map<string, number>();
  readonly #committed = new Map<string, Map<number, EntryMark>>();
  readonly #logs = new Map<Host, { readonly clusterId: string; readonly log: DurableLog }>();

  onBooted(host: Host, member: Member): void {
    const log = new DurableLog(host.options.walDir ?? `${host.machine.dataDir}/member/wal`);
    log.load(host.machine.disk);
    const clusterId = member.clusterId.toString(16);
    this.#logs.set(host, { clusterId, log });
    if (!this.#firstRevisions.has(clusterId)) {
      this.#firstRevisions.set(clusterId, member.observe().revision);
    }
  }

  /** Call it while the host has a member. */
  onDiskOperation(host: Host, operation: DiskOperation): void {
    if (operation.kind === "sync-folder") this.learn(); // before segments are deleted
    this.#logs.get(host)!.log.follow(host.machine.disk, operation);
  }

  /** A log that has the entry which a member has applied last has only committed entries before it. */
  learn(): void {
    for (const [{ member }, { clusterId }] of this.#logs) {
      if (member === undefined) continue;
      const { appliedIndex, appliedTerm } = member.observe();
      const committed = this.#committed.getOrInsertComputed(clusterId, () => new Map());
      for (const other of this.#logs.values()) {
        if (
          other.clusterId !== clusterId ||
          other.log.entryAt(appliedIndex)?.term !== appliedTerm
        ) {
          continue;
        }
        for (
          let index = appliedIndex;
          other.log.entryAt(index) !== undefined && !committed.has(index);
          index--
        ) {
          committed.set(index, other.log.entryAt(index)!);
        }
      }
    }
  }

  /** Undefined unless a member had applied it at the last `learn`. */
  entryAt({ clusterId, index }: Point): EntryMark | undefined {
    return this.#committed.get(clusterId)?.get(index);
  }

  /** Whether the files of a host's log have this committed entry. */
  isInLog(host: Host, point: Point): boolean {
    const folder = `${host.options.walDir ?? `${host.machine.dataDir}/member/wal`}/`;
    const firsts = [...host.machine.disk.sizes().keys()].flatMap((path) =>
      path.startsWith(folder) && path.endsWith(".wal")
        ? [Number.parseInt(path.slice(-20, -4), 16)]
        : [],
    );
    const term = this.#logs.get(host)!.log.entryAt(point.index)?.term;
    return (
      Math.min(...firsts) <= point.index && term !== undefined && term === this.entryAt(point)?.term
    );
  }

  stateAt({ clusterId, index }: Point): State {
    const origin = this.origins.get(clusterId);
    const state: State = origin
      ? this.stateAt(origin)
      : { revision: 1, keys: new Map(), leases: new Set(), users: new Set() };
    // A restore must raise the revision. By how much depends on the clock.
    if (origin) {
      state.revision = Math.max(state.revision + 1, this.#firstRevisions.get(clusterId) ?? 0);
    }
    for (let at = 2; at <= index; at++) {
      const entry = this.entryAt({ clusterId, index: at });
      if (entry === undefined) throw new Error(`entry ${at} of cluster ${clusterId} was not seen`);
      apply(state, entry);
    }
    return state;
  }
}

/** Only what `clients.ts` asks for. */
function apply(state: State, { type, data }: EntryMark): void {
  const decoded =
    type === EntryType.normal && data.length > 0 ? decodeRaftRequest(data) : undefined;
  if (decoded?.kind !== "v3") return;
  const { put, deleteRange, leaseGrant, leaseRevoke, authUserAdd } = decoded.request;
  const { keys, leases } = state;
  if (put !== undefined && (put.lease === 0n || leases.has(put.lease))) {
    keys.set(textFromUtf8(put.key), {
      value: textFromUtf8(put.value),
      modRevision: ++state.revision,
      lease: put.lease,
    });
  }
  if (deleteRange !== undefined && keys.delete(textFromUtf8(deleteRange.key))) state.revision++;
  if (leaseGrant !== undefined) leases.add(leaseGrant.ID);
  if (authUserAdd !== undefined) state.users.add(authUserAdd.name);
  if (leaseRevoke !== undefined && leases.delete(leaseRevoke.ID)) {
    const attached = [...keys].filter(([, { lease }]) => lease === leaseRevoke.ID);
    for (const [key] of attached) keys.delete(key);
    if (attached.length > 0) state.revision++;
  }
}
