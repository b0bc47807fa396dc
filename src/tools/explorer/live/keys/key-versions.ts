/**
 * The newest versions of one key of a running server. Each older one is a read at the revision
 * before the next, which ends at the creation of the key: the API cannot find an earlier deletion
 * without reading all history.
 */
import { EMPTY_BYTES } from "../../../../base/binary/bytes.ts";
import { mebibytes } from "../../../../base/units.ts";
import { RangeRequest } from "../../../../base/proto/generated/etcdserverpb/kv.ts";
import {
  type Event,
  Event_EventType,
  type KeyValue,
} from "../../../../base/proto/generated/mvccpb/kv.ts";
import type { Client } from "../../../../client/client.ts";
import { RpcError } from "../../../../client/errors.ts";
import type { KeyVersion } from "../../../history/key-version.ts";
import type { Followed } from "./follower.ts";

/** The oldest is not shown: it tells what the next one has changed. */
const VERSIONS_MAX = 26;
const VALUE_BYTES_MAX = mebibytes(8);

/** Which versions are wanted. */
export interface VersionsStart {
  /** Only those before this revision; they do not change. */
  readonly before: number | undefined;
  /** The revision of a deletion that was watched. */
  readonly deleted: number | undefined;
}

/** Why there are no older versions. `limit`: there are, and the oldest of the list is one of them. */
export type VersionsEnd = "creation" | "compaction" | "limit";

interface Found {
  /** The newest first. */
  readonly versions: KeyVersion[];
  end: VersionsEnd;
}

const CERTAIN = { entry: undefined, isCertain: true } as const;

function versionOf({ modRevision: revision, version, value, lease }: KeyValue): KeyVersion {
  return { ...CERTAIN, revision, version, deleted: false, value: Uint8Array.from(value), lease };
}

function deletionAt(revision: number): KeyVersion {
  return { ...CERTAIN, revision, version: 0, deleted: true, value: undefined, lease: undefined };
}

function isFull(versions: readonly KeyVersion[]): boolean {
  const bytes = versions.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
  return versions.length >= VERSIONS_MAX || (versions.length > 1 && bytes > VALUE_BYTES_MAX);
}

/** The versions of a key, with those that are watched. */
export class KeyVersions implements Followed {
  readonly range: Followed["range"];
  readonly #start: VersionsStart;
  #found: Found | undefined;

  constructor(key: Uint8Array, start: VersionsStart) {
    this.range = { key, rangeEnd: EMPTY_BYTES };
    this.#start = start;
  }

  /** The newest first; undefined before the first read. */
  get found(): { readonly versions: readonly KeyVersion[]; readonly end: VersionsEnd } | undefined {
    return this.#found;
  }

  async read(client: Pick<Client, "range">, signal: AbortSignal): Promise<number> {
    const at = (revision: number): ReturnType<Client["range"]> =>
      client.range(RangeRequest.create({ key: this.range.key, revision, serializable: true }), {
        signal,
      });
    const { header, kvs } = await at(0);
    const now = header?.revision ?? 0;
    const { before } = this.#start;
    const deleted =
      this.#found?.versions.find((version) => version.deleted)?.revision ?? this.#start.deleted;
    const found: Found = { versions: [], end: "creation" };
    const walkBack = async (newest: KeyValue | undefined): Promise<void> => {
      for (let pair = newest; pair !== undefined; pair = (await at(pair.modRevision - 1)).kvs[0]) {
        found.versions.push(versionOf(pair));
        if (isFull(found.versions)) found.end = "limit";
        if (found.end === "limit" || pair.version === 1) return;
      }
    };
    try {
      await walkBack(before === undefined || before > now ? kvs[0] : (await at(before - 1)).kvs[0]);
      const oldest = found.versions.at(-1)?.revision ?? before ?? now + 1;
      if (found.end === "creation" && deleted !== undefined && deleted < oldest && deleted <= now) {
        const [[last], [after]] = [(await at(deleted - 1)).kvs, (await at(deleted)).kvs];
        if (last !== undefined && after === undefined) {
          found.versions.push(deletionAt(deleted));
          await walkBack(last);
        }
      }
    } catch (error) {
      if (!(error instanceof RpcError) || !error.text.endsWith("has been compacted")) throw error;
      found.end = "compaction";
    }
    this.#found = found;
    return now;
  }

  apply(events: readonly Event[]): void {
    const found = this.#found;
    if (found === undefined || this.#start.before !== undefined) return;
    for (const { type, kv } of events) {
      if (kv === undefined) continue;
      found.versions.unshift(
        type === Event_EventType.DELETE ? deletionAt(kv.modRevision) : versionOf(kv),
      );
      while (isFull(found.versions.slice(0, -1))) {
        found.versions.pop();
        found.end = "limit";
      }
    }
  }
}
