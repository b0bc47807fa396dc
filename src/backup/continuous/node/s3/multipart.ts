/**
 * Uploads the large objects of a backup with S3's multipart upload, and removes the uploads that
 * were interrupted. The parts of an unfinished upload appear in no listing of objects, but take
 * space until the upload is aborted.
 */
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  ListMultipartUploadsCommand,
  UploadPartCommand,
  type CompletedPart,
  type MultipartUpload,
} from "./sdk.ts";
import { wallNow } from "../../../../base/platform/node/real-time.ts";
import { mebibytes } from "../../../../base/units.ts";
import { maybeMergedName, maybeSnapshotName } from "../../format/keys.ts";
import type { Connection } from "./connection.ts";
import { isUnsupported } from "./failures.ts";
import { hasS3Code, S3Error, type Purpose } from "./s3-error.ts";

/**
 * S3 allows 10,000 parts. Each part but the last must have at least 5 MiB, so `PART_BYTES_MIN` must
 * not be lower. Some storages also require that these parts have the same size.
 */
const PARTS_MAX = 10_000;
const PART_BYTES_MIN = mebibytes(8);
const PARTS_IN_FLIGHT = 2;
/** A part gets more attempts than other requests, because its failure loses all parts. */
const PART_ATTEMPTS = 5;

/** The fields that name an object in a request. */
export interface ObjectAddress {
  readonly Bucket: string;
  readonly Key: string;
}

/**
 * Returns the size of the parts, in whole mebibytes. It is chosen so that an object of twice the
 * estimated size still fits.
 */
export function partBytesFor(bytesMax: number): number {
  const neededBytes = Number.isFinite(bytesMax) ? (2 * bytesMax) / PARTS_MAX : 0;
  return Math.max(PART_BYTES_MIN, mebibytes(Math.ceil(neededBytes / mebibytes(1))));
}

/** Uploads an object with one part for each block. After a failure, it tries to abort the upload. */
export async function uploadInParts(
  connection: Connection,
  purpose: Purpose,
  address: ObjectAddress,
  blocks: AsyncIterable<Uint8Array>,
): Promise<void> {
  const responseError = (message: string): Error =>
    connection.malformedResponseError(message, purpose);

  // 1. Begin the upload.
  const { UploadId } = await connection.request(purpose, (client) =>
    client.send(new CreateMultipartUploadCommand({ ...address, ...connection.encryption })),
  );
  if (UploadId === undefined) throw responseError("the response has no ID for the upload");
  const upload = { ...address, UploadId };

  const sendPart = async (PartNumber: number, Body: Uint8Array): Promise<CompletedPart> => {
    const { ETag } = await connection.request(
      purpose,
      (client) => client.send(new UploadPartCommand({ ...upload, PartNumber, Body })),
      PART_ATTEMPTS,
    );
    if (ETag === undefined) throw responseError("the response to a part has no ETag");
    return { PartNumber, ETag };
  };

  const sentParts: Promise<CompletedPart>[] = [];
  try {
    // 2. Send the parts. Waiting for an earlier part limits the parts in flight, and so the memory.
    for await (const block of blocks) {
      if (sentParts.length === PARTS_MAX) {
        throw responseError(`the object needs more than ${PARTS_MAX} parts`);
      }
      await sentParts.at(-PARTS_IN_FLIGHT);
      const part = sendPart(sentParts.length + 1, block);
      // The part is awaited later, and its failure must not be an unhandled rejection until then.
      part.catch(() => {});
      sentParts.push(part);
    }

    // 3. Let the storage join the parts. It sends the status 200 before it has done so, and only
    //    the ETag in the body confirms the object.
    const partList = { Parts: await Promise.all(sentParts) };
    const { ETag } = await connection.request(
      purpose,
      (client) =>
        client.send(new CompleteMultipartUploadCommand({ ...upload, MultipartUpload: partList })),
      PART_ATTEMPTS,
    );
    if (ETag === undefined) throw responseError("the response does not confirm the upload");
  } catch (error) {
    // The storage would keep a part that arrives after the abort, so all parts must end first.
    await Promise.allSettled(sentParts);
    // The abort gets one attempt. If that fails, `UnfinishedUploads` aborts the upload later.
    await connection
      .request(purpose, (client) => client.send(new AbortMultipartUploadCommand(upload)), 1)
      .catch(() => {});
    throw error;
  }
}

/**
 * Whether a key belongs to a snapshot or a merged object, which joins many small uploads of the
 * log. The other objects of a backup are written with one request.
 */
function mayHaveParts(key: string): boolean {
  return maybeSnapshotName(key) !== undefined || maybeMergedName(key) !== undefined;
}

/**
 * The unfinished uploads of a backup. Other programs, and backups with a longer prefix, may have
 * uploads below the backup's prefix, too. So only uploads with the keys of this backup are
 * aborted.
 */
export class UnfinishedUploads {
  readonly #connection: Connection;
  /** Completes "cannot …" in the error for a failed request. */
  readonly #action: string;
  readonly #bucket: string;
  readonly #prefix: string;
  /**
   * When each upload has begun, by its ID. SeaweedFS does not report that time, so an upload there
   * counts from when it was first listed.
   */
  #beginTimes = new Map<string, number>();

  constructor(connection: Connection, url: string, bucket: string, prefix: string) {
    this.#connection = connection;
    this.#action = `remove the unfinished uploads of ${url}`;
    this.#bucket = bucket;
    this.#prefix = prefix;
  }

  /**
   * Aborts the uploads that began before a time. It does nothing if the storage cannot list
   * uploads.
   *
   * @param before milliseconds since 1970
   */
  async abortOlder(before: number): Promise<void> {
    const keptBeginTimes = new Map<string, number>();
    try {
      for await (const { Key, UploadId, Initiated } of this.#list()) {
        if (UploadId === undefined || Key?.startsWith(this.#prefix) !== true) continue;
        if (!mayHaveParts(Key.slice(this.#prefix.length))) continue;

        const beganAt = Initiated?.getTime() ?? this.#beginTimes.get(UploadId) ?? wallNow();
        if (beganAt < before) await this.#abort(Key, UploadId);
        else keptBeginTimes.set(UploadId, beganAt);
      }
      this.#beginTimes = keptBeginTimes;
    } catch (error) {
      if (error instanceof S3Error && isUnsupported(error.failure)) return;
      // rclone responds with NoSuchUpload in place of an empty list.
      if (!hasS3Code(error, "NoSuchUpload")) throw error;
    }
  }

  /** Lists the uploads below the prefix. It ends if the storage repeats a page. */
  async *#list(): AsyncIterable<MultipartUpload> {
    const purpose = { action: this.#action, permission: "s3:ListBucketMultipartUploads" };
    const listing = { Bucket: this.#bucket, Prefix: this.#prefix };
    const usedMarkers = new Set<string>();
    let markers = {};
    while (!usedMarkers.has(JSON.stringify(markers))) {
      usedMarkers.add(JSON.stringify(markers));
      const page = await this.#connection.request(purpose, (client) =>
        client.send(new ListMultipartUploadsCommand({ ...listing, ...markers })),
      );
      yield* page.Uploads ?? [];
      if (page.IsTruncated !== true) return;
      markers = { KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker };
    }
  }

  async #abort(Key: string, UploadId: string): Promise<void> {
    const purpose = { action: this.#action, permission: "s3:AbortMultipartUpload" };
    try {
      await this.#connection.request(purpose, (client) =>
        client.send(new AbortMultipartUploadCommand({ Bucket: this.#bucket, Key, UploadId })),
      );
    } catch (error) {
      if (!hasS3Code(error, "NoSuchUpload")) throw error;
    }
  }
}
