/**
 * A backup in a bucket of AWS S3 or a compatible store. An object counts as missing only after
 * `NoSuchKey` or a complete listing.
 */
import {
  DeleteObjectCommand,
  DeleteObjectsCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  type GetObjectCommandOutput,
  type ListObjectsV2CommandOutput,
} from "./sdk.ts";
import { EMPTY_BYTES } from "../../../../base/binary/bytes.ts";
import { TIMELINES_PREFIX } from "../../format/keys.ts";
import type { ObjectStore, StoredObject } from "../../object-store.ts";
import { blocksOf, compareKeys, printable, STALL_MS, type Parts } from "../stores.ts";
import { Connection } from "./connection.ts";
import { isPassing, isUnsupported, oddResponse, S3Error, type Purpose } from "./failures.ts";
import { partBytesFor, uploadInParts, Uploads } from "./multipart.ts";

/** S3's limit for a page of a listing, and for DeleteObjects. */
const KEYS_MAX = 1000;
/** Concurrent removals for a store without DeleteObjects. */
const REMOVALS_IN_FLIGHT = 8;
/**
 * Pairs of listings that test a store's order. A store with a random order passes each pair once in
 * four times at most.
 */
const ORDER_TESTS = 8;

export class S3Store implements ObjectStore {
  readonly url: string;
  readonly #bucket: string;
  readonly #prefix: string;
  readonly #pageKeysMax: number;
  readonly #connection: Connection;
  readonly #uploads: Uploads;
  /**
   * Whether the store accepts If-None-Match. Once it has, no error makes this store write without
   * it.
   */
  #acceptsCondition: boolean | undefined;
  #removesMany = true;
  /**
   * Whether `StartAfter` follows the order of the names. Some stores have another order, and would
   * skip later keys, too.
   */
  #isSorted: boolean | undefined;
  /**
   * The results of `#testOrder` by their start. They outlast its failure, or a store that limits
   * the rate would never let it finish.
   */
  readonly #orderTests = new Map<string, boolean>();

  /** @throws BackupError `BACKUP_SETTING_INVALID` for a variable of the environment */
  constructor(
    location: { readonly url: string; readonly bucket: string; readonly prefix: string },
    stallMs = STALL_MS,
    pageKeysMax = KEYS_MAX,
  ) {
    this.#pageKeysMax = pageKeysMax;
    this.url = location.url;
    this.#bucket = location.bucket;
    this.#prefix = location.prefix;
    this.#connection = new Connection(location.url, location.bucket, stallMs);
    this.#uploads = new Uploads(this.#connection, location.url, location.bucket, location.prefix);
  }

  async *list(folder: string, after = ""): AsyncIterable<StoredObject> {
    // With a start outside the folder, SeaweedFS lists other folders.
    const maySkip =
      after !== "" && after.startsWith(folder) && (this.#isSorted ??= await this.#testOrder());
    for await (const page of this.#pages(folder, maySkip ? after : undefined)) {
      yield* page
        .filter(({ key }) => compareKeys(key, after) > 0)
        .sort((a, b) => compareKeys(a.key, b.key));
    }
  }

  async read(key: string): Promise<AsyncIterable<Uint8Array> | undefined> {
    // Without the second permission, AWS answers 403 for an object that does not exist.
    const purpose = this.#purpose("read", key, "s3:GetObject and s3:ListBucket");
    try {
      return this.#partsOf(await this.#get(key, purpose), key, purpose);
    } catch (error) {
      if (
        error instanceof S3Error &&
        error.failure.status === 404 &&
        error.failure.code === "NoSuchKey"
      ) {
        return undefined;
      }
      throw error;
    }
  }

  async create(key: string, bytes: Uint8Array): Promise<boolean> {
    if (this.#acceptsCondition !== false) {
      try {
        await this.#put(key, bytes, { IfNoneMatch: "*" });
        this.#acceptsCondition = true;
        return true;
      } catch (error) {
        if (!(error instanceof S3Error)) throw error;
        if (error.failure.status === 412) {
          this.#acceptsCondition = true;
          return false;
        }
        if (this.#acceptsCondition === true || !isUnsupported(error.failure)) throw error;
      }
    }
    await this.#put(key, bytes);
    this.#acceptsCondition ??= false;
    return true;
  }

  async write(key: string, parts: Parts, bytesMax: number): Promise<void> {
    const size = partBytesFor(bytesMax);
    const blocks = blocksOf(parts, size);
    try {
      const first = (await blocks.next()).value ?? EMPTY_BYTES;
      if (first.length < size) return await this.#put(key, first);
      const all = (async function* () {
        yield first;
        yield* blocks;
      })();
      await uploadInParts(
        this.#connection,
        this.#purpose("write", key, "s3:PutObject"),
        this.#target(key),
        all,
      );
    } finally {
      await blocks.return();
    }
  }

  async remove(keys: readonly string[]): Promise<void> {
    for (let at = 0; at < keys.length; at += KEYS_MAX) {
      const rest = await this.#removeMany(keys.slice(at, at + KEYS_MAX));
      while (rest.length > 0) {
        await Promise.all(rest.splice(0, REMOVALS_IN_FLIGHT).map((key) => this.#removeOne(key)));
      }
    }
  }

  removeUnfinished(before: number): Promise<void> {
    return this.#uploads.abortOlder(before);
  }

  close(): void {
    this.#connection.close();
  }

  async *#pages(folder: string, after?: string): AsyncGenerator<StoredObject[], undefined> {
    const purpose = this.#purpose("list", folder, "s3:ListBucket");
    const all = { Bucket: this.#bucket, Prefix: this.#prefix + folder, MaxKeys: this.#pageKeysMax };
    const tokens = new Set<string>();
    for (let from: object = after === undefined ? {} : { StartAfter: this.#prefix + after }; ;) {
      const page = await this.#connection.request(purpose, (client) =>
        client.send(new ListObjectsV2Command({ ...all, EncodingType: "url", ...from })),
      );
      if (page.IsTruncated === undefined) throw this.#odd("the response is no listing", purpose);
      yield this.#objectsOf(page, folder, purpose);
      if (!page.IsTruncated) return undefined;
      const token = page.NextContinuationToken ?? "";
      if (token === "" || tokens.has(token)) {
        throw this.#odd("the listing does not say where it continues", purpose);
      }
      tokens.add(token);
      from = { ContinuationToken: token };
    }
  }

  /** Lists a timeline's record from names just before and just after it. Undefined without a record. */
  async #testOrder(): Promise<boolean | undefined> {
    const keysAfter = async (after?: string): Promise<string[]> =>
      (await this.#pages(TIMELINES_PREFIX, after).next()).value!.map(({ key }) => key);
    const key = (await keysAfter()).at(-1);
    if (key === undefined) return undefined;
    const starts = Array.from({ length: ORDER_TESTS }, (_, at) => [
      `${key.slice(0, -1)}${at}`,
      `${key}${at}`,
    ]).flat();
    const test = async (start: string): Promise<void> => {
      const isListed = (await keysAfter(start)).includes(key);
      this.#orderTests.set(start, isListed === start < key);
    };
    await Promise.all(starts.filter((start) => !this.#orderTests.has(start)).map(test));
    return starts.every((start) => this.#orderTests.get(start) === true);
  }

  /** The objects of a page, without the empty ones that web consoles create for folders. */
  #objectsOf(page: ListObjectsV2CommandOutput, folder: string, purpose: Purpose): StoredObject[] {
    const objects = (page.Contents ?? []).map(({ Key = "", Size }) => {
      const name = page.EncodingType === "url" ? decoded(Key) : Key;
      if (
        name?.startsWith(this.#prefix + folder) !== true ||
        Size === undefined ||
        !Number.isSafeInteger(Size) ||
        Size < 0
      ) {
        throw this.#odd(`the listing has an invalid entry, "${Key}"`, purpose);
      }
      return { name, bytes: Size };
    });
    return objects
      .filter(({ name }) => !name.endsWith("/"))
      .map(({ name, bytes }) => ({ key: name.slice(this.#prefix.length), bytes }));
  }

  #get(key: string, purpose: Purpose, range = {}): Promise<GetObjectCommandOutput> {
    return this.#connection.request(purpose, (client) =>
      client.send(new GetObjectCommand({ ...this.#target(key), ...range })),
    );
  }

  /**
   * Resumes after a broken connection, as long as each connection delivers bytes. Stores close the
   * connection of a slow reader.
   */
  async *#partsOf(
    first: GetObjectCommandOutput,
    key: string,
    purpose: Purpose,
  ): AsyncIterable<Uint8Array> {
    let response = first;
    let bytes = 0;
    for (;;) {
      const bytesBefore = bytes;
      try {
        for await (const part of response.Body as AsyncIterable<Uint8Array>) {
          bytes += part.length;
          yield part;
        }
        return;
      } catch (error) {
        const failure = this.#connection.failureOf(error);
        const cut = this.#connection.error(
          { ...failure, message: `${failure.message} after ${bytes} bytes` },
          purpose,
        );
        if (bytes === first.ContentLength) return;
        if (!isPassing(failure) || bytes === bytesBefore || first.ETag === undefined) throw cut;
        response = await this.#get(key, purpose, {
          Range: `bytes=${bytes}-`,
          IfMatch: first.ETag,
        }).catch(() => Promise.reject(cut));
        if (
          response.ETag === first.ETag &&
          response.ContentRange?.startsWith(`bytes ${bytes}-`) === true
        ) {
          continue;
        }
        (response.Body as { destroy(): void }).destroy();
        throw cut;
      }
    }
  }

  async #put(key: string, Body: Uint8Array, condition = {}): Promise<void> {
    const purpose = this.#purpose("write", key, "s3:PutObject");
    const { ETag } = await this.#connection.request(purpose, (client) =>
      client.send(
        new PutObjectCommand({
          ...this.#target(key),
          ...this.#connection.encryption,
          Body,
          ...condition,
        }),
      ),
    );
    if (ETag === undefined) throw this.#odd("the response has no ETag", purpose);
  }

  /**
   * Returns the keys that are left to single requests, which are repeated and explain their
   * failure.
   */
  async #removeMany(keys: string[]): Promise<string[]> {
    if (!this.#removesMany || keys.length === 1) return keys;
    const Delete = { Objects: keys.map((key) => ({ Key: this.#prefix + key })), Quiet: true };
    try {
      const { Errors = [] } = await this.#connection.request(
        this.#purpose("remove from", "", "s3:DeleteObject"),
        (client) => client.send(new DeleteObjectsCommand({ Bucket: this.#bucket, Delete })),
      );
      const failed = new Set(
        Errors.filter(({ Code }) => Code !== "NoSuchKey").map(({ Key }) => Key),
      );
      const known = keys.filter((key) => failed.has(this.#prefix + key));
      return known.length === failed.size ? known : keys;
    } catch (error) {
      if (!(
        error instanceof S3Error &&
        (isUnsupported(error.failure) || error.failure.code === "MalformedXML")
      )) {
        throw error;
      }
      this.#removesMany = false;
      return keys;
    }
  }

  async #removeOne(key: string): Promise<void> {
    try {
      await this.#connection.request(this.#purpose("remove", key, "s3:DeleteObject"), (client) =>
        client.send(new DeleteObjectCommand(this.#target(key))),
      );
    } catch (error) {
      if (!(error instanceof S3Error && error.failure.code === "NoSuchKey")) throw error;
    }
  }

  #target(key: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.#bucket, Key: this.#prefix + key };
  }

  #purpose(verb: string, key: string, permission: string): Purpose {
    return { action: `${verb} ${this.url}${key === "" ? "" : `/${printable(key)}`}`, permission };
  }

  #odd(message: string, purpose: Purpose): Error {
    return this.#connection.error(oddResponse(message), purpose);
  }
}

/** Decodes a key like a form field: S3 writes `+` for a space. */
function decoded(key: string): string | undefined {
  try {
    return decodeURIComponent(key.replaceAll("+", " "));
  } catch {
    return undefined;
  }
}
