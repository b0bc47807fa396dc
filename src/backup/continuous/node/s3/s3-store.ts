/**
 * Stores a backup with an `s3://` URL. This `ObjectStore` is a bucket of AWS S3, or of a compatible
 * storage.
 *
 * A backup that wrongly looks empty or shorter is worse than an error, because a cluster might then
 * begin anew or restore an old state. So an object counts as missing only after `NoSuchKey` or a
 * complete listing, and a response that real S3 would never give is an error.
 *
 * Compatible storages differ in what they support. This class finds out as it goes whether a
 * storage has conditional writes, bulk removals and sorted listings, and does without them if it
 * must.
 *
 * `connection.ts` repeats failed requests, and `transport.ts` sends them.
 */
import { EMPTY_BYTES } from "../../../../base/binary/bytes.ts";
import { TIMELINES_PREFIX } from "../../format/keys.ts";
import type { ObjectStore, StoredObject } from "../../object-store.ts";
import { blocksOf, compareKeys, printable, STALL_MS, type Parts } from "../stores.ts";
import { Connection } from "./connection.ts";
import { isTransient, isUnsupported } from "./failures.ts";
import { partBytesFor, UnfinishedUploads, uploadInParts, type ObjectAddress } from "./multipart.ts";
import { hasS3Code, S3Error, type Purpose } from "./s3-error.ts";
import {
  DeleteObjectCommand,
  DeleteObjectsCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  type GetObjectCommandOutput,
  type ListObjectsV2CommandOutput,
} from "./sdk.ts";

/** S3's limit for a page of a listing, and for DeleteObjects. */
const KEYS_MAX = 1000;
/** The number of concurrent requests when objects are removed one by one. */
const REMOVALS_IN_FLIGHT = 8;
/**
 * The number of pairs of listings that test a storage's order. A storage with a random order passes
 * one pair with a probability of at most 1/4.
 */
const ORDER_TEST_PAIRS = 8;

export class S3Store implements ObjectStore {
  readonly url: string;
  readonly #bucket: string;
  /** The start of all keys of this backup in the bucket. It is empty or ends with `/`. */
  readonly #prefix: string;
  readonly #pageKeysMax: number;
  readonly #connection: Connection;
  readonly #unfinishedUploads: UnfinishedUploads;

  /**
   * Whether the storage accepts If-None-Match. Undefined until a write has shown it. Once it is
   * true, no error makes `create` write without the condition.
   */
  #hasConditionalWrites: boolean | undefined;
  /** Whether DeleteObjects is used. It becomes false when the storage rejects that operation. */
  #hasBulkRemoval = true;
  /**
   * Whether `StartAfter` follows the order of the keys. Some storages have another order, and would
   * skip later keys, too. Undefined until it could be tested.
   */
  #hasSortedListings: boolean | undefined;
  /**
   * Whether each listing of `#testOrder` was right, by its `StartAfter`. The results are kept when
   * a request of the test fails. Otherwise the test would never finish on a storage that limits the
   * rate of requests.
   */
  readonly #orderTestResults = new Map<string, boolean>();

  /** @throws BackupError `BACKUP_SETTING_INVALID` for a variable of the environment */
  constructor(
    location: { readonly url: string; readonly bucket: string; readonly prefix: string },
    stallMs = STALL_MS,
    pageKeysMax = KEYS_MAX,
  ) {
    const { url, bucket, prefix } = location;
    this.url = url;
    this.#bucket = bucket;
    this.#prefix = prefix;
    this.#pageKeysMax = pageKeysMax;
    this.#connection = new Connection(url, bucket, stallMs);
    this.#unfinishedUploads = new UnfinishedUploads(this.#connection, url, bucket, prefix);
  }

  async *list(directory: string, after = ""): AsyncIterable<StoredObject> {
    // The storage may skip the earlier keys only if its order is right. Nor may the start lie
    // outside the directory, because SeaweedFS would then list other directories.
    let startAfter: string | undefined;
    if (after !== "" && after.startsWith(directory)) {
      this.#hasSortedListings ??= await this.#testOrder();
      if (this.#hasSortedListings === true) startAfter = after;
    }

    for await (const page of this.#listPages(directory, startAfter)) {
      yield* page
        .filter(({ key }) => compareKeys(key, after) > 0)
        .sort((a, b) => compareKeys(a.key, b.key));
    }
  }

  async read(key: string): Promise<AsyncIterable<Uint8Array> | undefined> {
    // Without the second permission, AWS responds with 403 for an object that does not exist.
    const purpose = this.#purpose("read", key, "s3:GetObject and s3:ListBucket");
    try {
      return this.#readParts(await this.#get(key, purpose), key, purpose);
    } catch (error) {
      if (hasS3Code(error, "NoSuchKey") && error.failure.status === 404) return undefined;
      throw error;
    }
  }

  async create(key: string, bytes: Uint8Array): Promise<boolean> {
    if (this.#hasConditionalWrites !== false) {
      try {
        await this.#put(key, bytes, { IfNoneMatch: "*" });
        this.#hasConditionalWrites = true;
        return true;
      } catch (error) {
        if (!(error instanceof S3Error)) throw error;
        const doesObjectExist = error.failure.status === 412;
        if (doesObjectExist) {
          this.#hasConditionalWrites = true;
          return false;
        }
        if (this.#hasConditionalWrites === true || !isUnsupported(error.failure)) throw error;
      }
    }

    // The storage is known to lack conditional writes only once the write succeeds without the
    // condition.
    await this.#put(key, bytes);
    this.#hasConditionalWrites ??= false;
    return true;
  }

  async write(key: string, parts: Parts, bytesMax: number): Promise<void> {
    const blockBytes = partBytesFor(bytesMax);
    const blocks = blocksOf(parts, blockBytes);
    try {
      const firstBlock = (await blocks.next()).value ?? EMPTY_BYTES;
      const fitsOneRequest = firstBlock.length < blockBytes;
      if (fitsOneRequest) {
        await this.#put(key, firstBlock);
      } else {
        const purpose = this.#purpose("write", key, "s3:PutObject");
        const allBlocks = prepend(firstBlock, blocks);
        await uploadInParts(this.#connection, purpose, this.#addressOf(key), allBlocks);
      }
    } finally {
      await blocks.return();
    }
  }

  async remove(keys: readonly string[]): Promise<void> {
    for (let start = 0; start < keys.length; start += KEYS_MAX) {
      const remainingKeys = await this.#removeInBulk(keys.slice(start, start + KEYS_MAX));
      while (remainingKeys.length > 0) {
        const batch = remainingKeys.splice(0, REMOVALS_IN_FLIGHT);
        await Promise.all(batch.map((key) => this.#removeOne(key)));
      }
    }
  }

  removeUnfinished(before: number): Promise<void> {
    return this.#unfinishedUploads.abortOlder(before);
  }

  close(): void {
    this.#connection.close();
  }

  /** Yields the objects of each page of a listing. It fails if the listing may be incomplete. */
  async *#listPages(directory: string, after?: string): AsyncGenerator<StoredObject[], undefined> {
    const connection = this.#connection;
    const purpose = this.#purpose("list", directory, "s3:ListBucket");
    const listing = {
      Bucket: this.#bucket,
      Prefix: this.#prefix + directory,
      MaxKeys: this.#pageKeysMax,
      EncodingType: "url",
    } as const;
    const usedTokens = new Set<string>();
    let pageStart: object = after === undefined ? {} : { StartAfter: this.#prefix + after };
    for (;;) {
      const page = await connection.request(purpose, (client) =>
        client.send(new ListObjectsV2Command({ ...listing, ...pageStart })),
      );
      if (page.IsTruncated === undefined) {
        throw connection.malformedResponseError("the response is no listing", purpose);
      }
      yield this.#objectsOf(page, directory, purpose);
      if (!page.IsTruncated) return undefined;

      // A token that repeats would make the listing endless.
      const token = page.NextContinuationToken ?? "";
      if (token === "" || usedTokens.has(token)) {
        const message = "the listing does not say where it continues";
        throw connection.malformedResponseError(message, purpose);
      }
      usedTokens.add(token);
      pageStart = { ContinuationToken: token };
    }
  }

  /**
   * Tests whether `StartAfter` follows the order of the keys. The test uses an object that exists,
   * the record of a timeline (`../../format/records.ts`). A listing that starts just before its key
   * must include it, and a listing that starts just after its key must not. Returns undefined if
   * the backup has no record yet.
   */
  async #testOrder(): Promise<boolean | undefined> {
    const firstPageAfter = async (after?: string): Promise<string[]> => {
      const page = await this.#listPages(TIMELINES_PREFIX, after).next();
      return page.value!.map(({ key }) => key);
    };
    const recordKey = (await firstPageAfter()).at(-1);
    if (recordKey === undefined) return undefined;

    // The key ends with ".json". A digit sorts before the "n" that it replaces.
    const starts: string[] = [];
    for (let digit = 0; digit < ORDER_TEST_PAIRS; digit++) {
      starts.push(`${recordKey.slice(0, -1)}${digit}`, `${recordKey}${digit}`);
    }

    const testStart = async (start: string): Promise<void> => {
      const isListed = (await firstPageAfter(start)).includes(recordKey);
      const shouldBeListed = start < recordKey;
      this.#orderTestResults.set(start, isListed === shouldBeListed);
    };
    const untestedStarts = starts.filter((start) => !this.#orderTestResults.has(start));
    await Promise.all(untestedStarts.map(testStart));
    return starts.every((start) => this.#orderTestResults.get(start) === true);
  }

  /** Checks the entries of a page, and returns its objects. */
  #objectsOf(
    page: ListObjectsV2CommandOutput,
    directory: string,
    purpose: Purpose,
  ): StoredObject[] {
    const objects: StoredObject[] = [];
    for (const { Key = "", Size } of page.Contents ?? []) {
      const fullKey = page.EncodingType === "url" ? maybeDecodeKey(Key) : Key;
      const isInDirectory = fullKey !== undefined && fullKey.startsWith(this.#prefix + directory);
      const hasValidSize = Size !== undefined && Number.isSafeInteger(Size) && Size >= 0;
      if (!isInDirectory || !hasValidSize) {
        const message = `the listing has an invalid entry, "${Key}"`;
        throw this.#connection.malformedResponseError(message, purpose);
      }

      // Web consoles create empty objects that stand for directories.
      if (fullKey.endsWith("/")) continue;
      objects.push({ key: fullKey.slice(this.#prefix.length), bytes: Size });
    }
    return objects;
  }

  #get(key: string, purpose: Purpose, range = {}): Promise<GetObjectCommandOutput> {
    return this.#connection.request(purpose, (client) =>
      client.send(new GetObjectCommand({ ...this.#addressOf(key), ...range })),
    );
  }

  /**
   * Yields the body of an object. Storages close the connection of a slow reader, so it resumes
   * after a broken connection, as long as each connection delivers some bytes.
   */
  async *#readParts(
    firstResponse: GetObjectCommandOutput,
    key: string,
    purpose: Purpose,
  ): AsyncIterable<Uint8Array> {
    const { ETag, ContentLength } = firstResponse;
    let response = firstResponse;
    let receivedBytes = 0;
    for (;;) {
      const bytesBefore = receivedBytes;
      try {
        for await (const part of response.Body as AsyncIterable<Uint8Array>) {
          receivedBytes += part.length;
          yield part;
        }
        return;
      } catch (error) {
        if (receivedBytes === ContentLength) return;

        const failure = this.#connection.failureOf(error);
        const message = `${failure.message} after ${receivedBytes} bytes`;
        const readError = this.#connection.errorFor({ ...failure, message }, purpose);
        const mayResume = isTransient(failure) && receivedBytes > bytesBefore && ETag !== undefined;
        if (!mayResume) throw readError;

        const rest = await this.#maybeGetRest(key, purpose, ETag, receivedBytes);
        if (rest === undefined) throw readError;
        response = rest;
      }
    }
  }

  /**
   * Requests an object from an offset on. Returns undefined if the request fails, if the object has
   * changed, or if the storage ignores the range.
   */
  async #maybeGetRest(
    key: string,
    purpose: Purpose,
    eTag: string,
    offset: number,
  ): Promise<GetObjectCommandOutput | undefined> {
    const range = { Range: `bytes=${offset}-`, IfMatch: eTag };
    // The caller reports the error that has interrupted the read, and not this later error.
    const response = await this.#get(key, purpose, range).catch(() => undefined);
    if (response === undefined) return undefined;

    const beginsAtOffset = response.ContentRange?.startsWith(`bytes ${offset}-`) === true;
    if (response.ETag === eTag && beginsAtOffset) return response;
    (response.Body as { destroy(): void }).destroy();
    return undefined;
  }

  /** Writes an object with one request. */
  async #put(key: string, Body: Uint8Array, condition = {}): Promise<void> {
    const connection = this.#connection;
    const purpose = this.#purpose("write", key, "s3:PutObject");
    const { ETag } = await connection.request(purpose, (client) =>
      client.send(
        new PutObjectCommand({
          ...this.#addressOf(key),
          ...connection.encryption,
          Body,
          ...condition,
        }),
      ),
    );
    if (ETag === undefined) {
      throw connection.malformedResponseError("the response has no ETag", purpose);
    }
  }

  /**
   * Tries to remove objects with one request, and returns the keys that remain. The caller removes
   * these one by one. Such a request is retried, and its error explains why the removal has
   * failed.
   */
  async #removeInBulk(keys: string[]): Promise<string[]> {
    if (!this.#hasBulkRemoval || keys.length === 1) return keys;
    const purpose = this.#purpose("remove from", "", "s3:DeleteObject");
    const Delete = { Objects: keys.map((key) => ({ Key: this.#prefix + key })), Quiet: true };
    try {
      const { Errors = [] } = await this.#connection.request(purpose, (client) =>
        client.send(new DeleteObjectsCommand({ Bucket: this.#bucket, Delete })),
      );
      const reportedKeys = new Set(
        Errors.filter(({ Code }) => Code !== "NoSuchKey").map(({ Key }) => Key),
      );
      const failedKeys = keys.filter((key) => reportedKeys.has(this.#prefix + key));
      // If the storage reports a key that was not in the request, any removal may have failed.
      return failedKeys.length === reportedKeys.size ? failedKeys : keys;
    } catch (error) {
      if (!(error instanceof S3Error)) throw error;
      const lacksOperation = isUnsupported(error.failure) || error.failure.code === "MalformedXML";
      if (!lacksOperation) throw error;
      this.#hasBulkRemoval = false;
      return keys;
    }
  }

  async #removeOne(key: string): Promise<void> {
    try {
      await this.#connection.request(this.#purpose("remove", key, "s3:DeleteObject"), (client) =>
        client.send(new DeleteObjectCommand(this.#addressOf(key))),
      );
    } catch (error) {
      if (!hasS3Code(error, "NoSuchKey")) throw error;
    }
  }

  #addressOf(key: string): ObjectAddress {
    return { Bucket: this.#bucket, Key: this.#prefix + key };
  }

  #purpose(verb: string, key: string, permission: string): Purpose {
    const url = key === "" ? this.url : `${this.url}/${printable(key)}`;
    return { action: `${verb} ${url}`, permission };
  }
}

async function* prepend<Item>(first: Item, rest: AsyncIterable<Item>): AsyncIterable<Item> {
  yield first;
  yield* rest;
}

/**
 * Decodes a key of a listing like a form field, since S3 writes `+` for a space. Returns undefined
 * if the encoding is invalid.
 */
function maybeDecodeKey(key: string): string | undefined {
  try {
    return decodeURIComponent(key.replaceAll("+", " "));
  } catch {
    return undefined;
  }
}
