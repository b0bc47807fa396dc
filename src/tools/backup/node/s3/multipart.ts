/** Uploads of large objects in parts, and the removal of those that were interrupted. */
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  ListMultipartUploadsCommand,
  UploadPartCommand,
  type CompletedPart,
} from "./sdk.js";
import { mebibytes } from "../../../../base/units.js";
import type { Connection } from "./connection.js";
import { isUnsupported, oddResponse, S3Error, type Purpose } from "./failures.js";

/** S3 allows 10,000 parts, each but the last of at least 5 MiB. Some stores also want them to be of one size. */
const PARTS_MAX = 10_000;
const PART_BYTES_MIN = mebibytes(8);
const PARTS_IN_FLIGHT = 2;
/** More than for other requests: a failure loses all parts. */
const PART_ATTEMPTS = 5;

/** Leaves room for an object of twice the estimate. */
export function partBytesFor(bytesMax: number): number {
  const needed = Number.isFinite(bytesMax) ? (2 * bytesMax) / PARTS_MAX : 0;
  return Math.max(PART_BYTES_MIN, mebibytes(Math.ceil(needed / mebibytes(1))));
}

interface Target {
  readonly Bucket: string;
  readonly Key: string;
}

export async function uploadInParts(
  connection: Connection,
  purpose: Purpose,
  target: Target,
  blocks: AsyncIterable<Uint8Array>,
): Promise<void> {
  const odd = (message: string): Error => connection.error(oddResponse(message), purpose);
  const { UploadId } = await connection.request(purpose, (client) =>
    client.send(new CreateMultipartUploadCommand(target)),
  );
  if (UploadId === undefined) throw odd("the response has no ID for the upload");
  const upload = { ...target, UploadId };

  const sendPart = async (PartNumber: number, Body: Uint8Array): Promise<CompletedPart> => {
    const { ETag } = await connection.request(
      purpose,
      (client) => client.send(new UploadPartCommand({ ...upload, PartNumber, Body })),
      PART_ATTEMPTS,
    );
    if (ETag === undefined) throw odd("the response to a part has no ETag");
    return { PartNumber, ETag };
  };
  const sent: Promise<CompletedPart>[] = [];
  try {
    for await (const block of blocks) {
      if (sent.length === PARTS_MAX) throw odd(`the object needs more than ${PARTS_MAX} parts`);
      await sent.at(-PARTS_IN_FLIGHT);
      const part = sendPart(sent.length + 1, block);
      part.catch(() => {}); // it is awaited later
      sent.push(part);
    }
    const MultipartUpload = { Parts: await Promise.all(sent) };
    const done = await connection.request(
      purpose,
      (client) => client.send(new CompleteMultipartUploadCommand({ ...upload, MultipartUpload })),
      PART_ATTEMPTS,
    );
    // The status 200 is sent before the work is done.
    if (done.ETag === undefined) throw odd("the response does not confirm the upload");
  } catch (error) {
    // A part that arrives after the abort would be kept. If the abort fails, `abortUploads` does it later.
    await Promise.allSettled(sent);
    await connection
      .request(purpose, (client) => client.send(new AbortMultipartUploadCommand(upload)), 1)
      .catch(() => {});
    throw error;
  }
}

/** Aborts the uploads below a prefix that began before a time. One whose time the store does not give may still be running. */
export async function abortUploads(
  connection: Connection,
  action: string,
  { Bucket, Prefix }: { readonly Bucket: string; readonly Prefix: string },
  before: number,
): Promise<void> {
  const listing = { action, permission: "s3:ListBucketMultipartUploads" };
  const aborting = { action, permission: "s3:AbortMultipartUpload" };
  const seen = new Set<string>();
  let markers = {};
  try {
    while (!seen.has(JSON.stringify(markers))) {
      seen.add(JSON.stringify(markers));
      const page = await connection.request(listing, (client) =>
        client.send(new ListMultipartUploadsCommand({ Bucket, Prefix, ...markers })),
      );
      for (const { Key, UploadId, Initiated } of page.Uploads ?? []) {
        if (Key?.startsWith(Prefix) !== true || Initiated === undefined || Initiated.getTime() >= before) continue;
        await connection
          .request(aborting, (client) => client.send(new AbortMultipartUploadCommand({ Bucket, Key, UploadId })))
          .catch((error: unknown) => {
            if (!(error instanceof S3Error && error.failure.code === "NoSuchUpload")) throw error;
          });
      }
      if (page.IsTruncated !== true) return;
      markers = { KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker };
    }
  } catch (error) {
    if (!(error instanceof S3Error && isUnsupported(error.failure))) throw error;
  }
}
