/**
 * Reads the newest versions of one key from a running server, for the web page of `walnut open`.
 *
 * etcd's API has no call for the history of a key. But reading the key at the revision before one
 * version returns the previous version. This walk ends at the version that created the key. Whether
 * the key existed and was deleted before that, the API cannot tell without reading all history. So
 * the walk crosses a deletion only if a watch has seen it.
 */
import { EMPTY_BYTES } from "../../../../base/binary/bytes.ts";
import { RangeRequest } from "../../../../base/proto/generated/etcdserverpb/kv.ts";
import {
  type Event,
  Event_EventType,
  type KeyValue,
} from "../../../../base/proto/generated/mvccpb/kv.ts";
import { mebibytes } from "../../../../base/units.ts";
import type { Client } from "../../../../client/client.ts";
import { type KeyVersion, storedDeletion, storedPut } from "../../../history/key-version.ts";
import { isCompacted } from "../call-errors.ts";
import type { FollowedKeys } from "./key-follower.ts";

/** A list is full at either of these limits. The page shows all but the oldest of its versions. */
const VERSIONS_MAX = 26;
const VALUE_BYTES_MAX = mebibytes(8);

/** A read at this revision returns the current state. */
const CURRENT_REVISION = 0;

/** Says which versions to read. */
export interface VersionsStart {
  /** If it is given, only the versions before this revision are read. These never change. */
  readonly before: number | undefined;
  /** The revision at which the page has seen the key being deleted; undefined if it has not. */
  readonly deleted: number | undefined;
}

/**
 * Why a list has no older versions:
 *
 * - `creation`: its oldest version created the key, or the key does not exist.
 * - `compaction`: the older versions were compacted.
 * - `limit`: the list is full. Its oldest version belongs to the next page.
 */
type VersionsEnd = "creation" | "compaction" | "limit";

interface VersionList {
  /** The newest version is first. */
  readonly versions: KeyVersion[];
  end: VersionsEnd;
}

/** Returns the key as it was at a revision, or undefined if it did not exist then. */
type ReadKeyAt = (revision: number) => Promise<KeyValue | undefined>;

/** The newest versions of a key. Watch events add further versions. */
export class KeyVersions implements FollowedKeys {
  readonly range: FollowedKeys["range"];
  readonly #start: VersionsStart;
  #list: VersionList | undefined;

  constructor(key: Uint8Array, start: VersionsStart) {
    this.range = { key, rangeEnd: EMPTY_BYTES };
    this.#start = start;
  }

  /** Undefined before the first read. */
  get list(): Readonly<VersionList> | undefined {
    return this.#list;
  }

  /** Whether the list begins with the key's current state, and not at an older revision. */
  get includesCurrentVersion(): boolean {
    return this.#start.before === undefined;
  }

  /** The oldest version is there for as long as the revision before the next one can be read. */
  get oldestRevision(): number | undefined {
    const nextRevision = this.#list?.versions.at(-2)?.revision;
    return nextRevision === undefined ? undefined : nextRevision - 1;
  }

  async read(client: Pick<Client, "range">, signal: AbortSignal): Promise<number> {
    const rangeAt = (revision: number): ReturnType<Client["range"]> => {
      const request = RangeRequest.create({ key: this.range.key, revision, serializable: true });
      return client.range(request, { signal });
    };
    const readKeyAt: ReadKeyAt = async (revision) => (await rangeAt(revision)).kvs[0];

    const { header, kvs } = await rangeAt(CURRENT_REVISION);
    const currentRevision = header?.revision ?? 0;
    const { before } = this.#start;
    const watchedDeletion = this.#list?.versions.find(({ deleted }) => deleted);
    const deletionRevision = watchedDeletion?.revision ?? this.#start.deleted;

    const list: VersionList = { versions: [], end: "creation" };
    try {
      // 1. Walk back from the newest wanted version to the creation of the key.
      const beginsAtCurrent = before === undefined || before > currentRevision;
      await appendVersions(list, beginsAtCurrent ? kvs[0] : await readKeyAt(before - 1), readKeyAt);

      // 2. If a deletion before that is known, continue with the versions that preceded it.
      const oldestRevision = list.versions.at(-1)?.revision ?? before ?? currentRevision + 1;
      const hasOlderDeletion =
        deletionRevision !== undefined &&
        deletionRevision < oldestRevision &&
        deletionRevision <= currentRevision;
      if (list.end === "creation" && hasOlderDeletion) {
        await appendDeletedVersions(list, deletionRevision, readKeyAt);
      }
    } catch (error) {
      if (!isCompacted(error)) throw error;
      list.end = "compaction";
    }

    this.#list = list;
    return currentRevision;
  }

  apply(events: readonly Event[]): void {
    const list = this.#list;
    if (list === undefined || !this.includesCurrentVersion) return;

    for (const { type, kv } of events) {
      if (kv === undefined) continue;
      const isDeletion = type === Event_EventType.DELETE;
      list.versions.unshift(isDeletion ? storedDeletion(kv.modRevision) : storedPut(kv));

      // Drop the oldest versions as long as the list is full without them.
      while (isFull(list.versions.slice(0, -1))) {
        list.versions.pop();
        list.end = "limit";
      }
    }
  }
}

/** Appends `newest` and the versions before it, until the key's creation or until the list is full. */
async function appendVersions(
  list: VersionList,
  newest: KeyValue | undefined,
  readKeyAt: ReadKeyAt,
): Promise<void> {
  let keyValue = newest;
  while (keyValue !== undefined) {
    list.versions.push(storedPut(keyValue));
    if (isFull(list.versions)) {
      list.end = "limit";
      return;
    }
    if (keyValue.version === 1) return;
    keyValue = await readKeyAt(keyValue.modRevision - 1);
  }
}

/** Appends a deletion and the versions before it, if the key was really deleted at that revision. */
async function appendDeletedVersions(
  list: VersionList,
  deletionRevision: number,
  readKeyAt: ReadKeyAt,
): Promise<void> {
  const keyBefore = await readKeyAt(deletionRevision - 1);
  const keyAfter = await readKeyAt(deletionRevision);
  if (keyBefore === undefined || keyAfter !== undefined) return;

  list.versions.push(storedDeletion(deletionRevision));
  await appendVersions(list, keyBefore, readKeyAt);
}

/** A single version never fills a list, however large it is. */
function isFull(versions: readonly KeyVersion[]): boolean {
  if (versions.length >= VERSIONS_MAX) return true;
  const valueBytes = versions.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
  return versions.length > 1 && valueBytes > VALUE_BYTES_MAX;
}
