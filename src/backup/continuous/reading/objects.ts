/**
 * Helpers to read, write and list single objects of a backup.
 *
 * The decoders do not know the name of the object that they read, so their errors have only a
 * clause, such as "it is truncated". The helpers here add the object's URL.
 */
import { concatBytes } from "../../../base/binary/bytes.ts";
import { BackupError, isUnreadable } from "../../service/errors.ts";
import { damaged } from "../format/frame.ts";
import { encodeRecord, RECORD_BYTES_MAX, type Decoder } from "../format/records.ts";
import type { ObjectStore, StoredObject } from "../object-store.ts";

/** An object from a listing, with the parts of its key in `name`. */
export type NamedObject<Name> = StoredObject & { readonly name: Name };

/**
 * Puts the object's URL before the clause of an error, if the error is for damage or a wrong key.
 * Other errors are returned as they are.
 */
export function withUrl<Thrown>(
  store: ObjectStore,
  key: string,
  error: Thrown,
): Thrown | BackupError {
  if (!isUnreadable(error)) return error;
  return new BackupError(error.code, `${store.url}/${key} cannot be used: ${error.detail}`, {
    cause: error,
  });
}

/** Returns the error for an object that must exist, and does not. */
export function missingObjectError(store: ObjectStore, key: string): BackupError {
  return new BackupError("BACKUP_DAMAGED", `${store.url}/${key} is missing`);
}

/**
 * Joins parts into one array.
 *
 * @throws BackupError `BACKUP_DAMAGED` as soon as the parts have more than `bytesMax` bytes
 */
export async function joinParts(
  parts: AsyncIterable<Uint8Array>,
  bytesMax: number,
): Promise<Uint8Array> {
  const collected: Uint8Array[] = [];
  let bytes = 0;
  for await (const part of parts) {
    bytes += part.length;
    if (bytes > bytesMax) throw damaged(`it is larger than ${bytesMax} bytes`);
    collected.push(part);
  }
  return concatBytes(collected);
}

/**
 * Reads and decodes a JSON record. Returns undefined if the object does not exist.
 *
 * @throws BackupError
 */
export async function maybeRecord<Record>(
  store: ObjectStore,
  key: string,
  decode: Decoder<Record>,
): Promise<Record | undefined> {
  try {
    const parts = await store.read(key);
    if (parts === undefined) return undefined;
    return decode(await joinParts(parts, RECORD_BYTES_MAX));
  } catch (error) {
    throw withUrl(store, key, error);
  }
}

/**
 * Writes or replaces a JSON record.
 *
 * @throws BackupError
 */
export function writeRecord(store: ObjectStore, key: string, record: object): Promise<void> {
  const bytes = encodeRecord(record);
  return store.write(key, [bytes], bytes.length);
}

/** A handler for `catch`, for a caller that treats an unreadable object like a missing object. */
export function undefinedIfUnreadable(error: unknown): undefined {
  if (isUnreadable(error)) return undefined;
  throw error;
}

/**
 * Lists the objects below a prefix whose keys `parse` accepts. They are sorted by key, because not
 * every storage lists in that order.
 *
 * @param after only keys that are greater are listed
 */
export async function listNamed<Name>(
  store: ObjectStore,
  prefix: string,
  parse: (key: string) => Name | undefined,
  after?: string,
): Promise<NamedObject<Name>[]> {
  const objects: NamedObject<Name>[] = [];
  for await (const object of store.list(prefix, after)) {
    const name = parse(object.key);
    if (name !== undefined) objects.push({ ...object, name });
  }
  return objects.sort((a, b) => (a.key < b.key ? -1 : 1));
}

/**
 * Makes a request for each item, several at a time, and yields the results in the order of the
 * items. The error of a request is thrown only after the results of all earlier items.
 */
export async function* inOrder<Item, Result>(
  items: Iterable<Item>,
  inFlightMax: number,
  request: (item: Item) => Promise<Result>,
): AsyncGenerator<Result> {
  const inFlight: Promise<Result>[] = [];
  for (const item of items) {
    const result = request(item);
    // The caller may stop before it awaits this result, which must not be an unhandled rejection.
    result.catch(() => undefined);
    inFlight.push(result);
    if (inFlight.length >= inFlightMax) yield await inFlight.shift()!;
  }
  for (const result of inFlight) yield await result;
}
