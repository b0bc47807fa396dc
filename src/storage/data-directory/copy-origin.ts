/**
 * Marks a cluster that `snapshot restore --copy` has created, so that the copy does not disturb its
 * source. The danger is a copy that is started with the source's peer URLs or backup URL.
 *
 * There are two marks:
 *
 * - The copy's cluster ID begins with the bytes of "copy". Every member that joins the copy, even
 *   an etcd, stores that ID in its log.
 * - The copy's first member has the file `member/copy-of.json`, which says where the source's
 *   members and backup are.
 */
import { textFromUtf8, utf8FromText } from "../../base/binary/text.ts";
import { CodedError } from "../../base/errors.ts";
import { fieldsOf, fits, list, maybeJson, text } from "../../base/input/json.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath } from "../../base/platform/paths.ts";
import { publishFile } from "../../base/platform/publish.ts";
import { layoutOf } from "./layout.ts";

export { copyIdFrom, isCopyId } from "./copy-id.ts";

/** The content of `copy-of.json`, which describes the cluster that was copied. */
export interface CopyOrigin {
  /** The peer URLs of the source's members. */
  readonly peerUrls: readonly string[];
  /** The URL of the source's backup, without a trailing `/`. Undefined if no backup is known. */
  readonly backupUrl?: string | undefined;
}

/** Thrown if `copy-of.json` is damaged. */
class CopyOriginError extends CodedError<"COPY_ORIGIN_INVALID"> {
  override readonly name = "CopyOriginError";
}

/** Returns the path of `copy-of.json`. */
export function originPath(dataDir: string): string {
  return joinPath(layoutOf(dataDir).memberDir, "copy-of.json");
}

/**
 * Returns the first of `urls` that is also a peer URL of the source. The comparison ignores case.
 * It also ignores the scheme, because the source may have moved to TLS since it was copied.
 */
export function maybeSourceUrl(
  origin: Pick<CopyOrigin, "peerUrls">,
  urls: readonly string[],
): string | undefined {
  const addressOf = (url: string): string => url.replace(/^\w+:/, "").toLowerCase();
  const isSourceUrl = (url: string): boolean =>
    origin.peerUrls.some((sourceUrl) => addressOf(sourceUrl) === addressOf(url));
  return urls.find(isSourceUrl);
}

/**
 * Decodes the bytes of `copy-of.json`.
 *
 * @param path the file's path, which is only used in the error
 * @throws CopyOriginError
 */
export function decodeOrigin(path: string, bytes: Uint8Array): CopyOrigin {
  const origin = maybeJson(textFromUtf8(bytes));
  if (fits(list(text), fieldsOf(origin)["peerUrls"])) return origin as CopyOrigin;
  throw new CopyOriginError(
    "COPY_ORIGIN_INVALID",
    `${path} is damaged, and without it this copy could disturb its source: make the copy again`,
  );
}

/**
 * Reads `copy-of.json`. Returns undefined unless the directory belongs to a copy's first member.
 *
 * @throws CopyOriginError, DiskError
 */
export async function maybeReadOrigin(
  disk: Disk,
  dataDir: string,
): Promise<CopyOrigin | undefined> {
  const path = originPath(dataDir);
  // If the directory cannot be used, the start of the member reports that, with better advice.
  const stat = await disk.stat(path).catch(() => undefined);
  if (stat === undefined) return undefined;

  const file = await disk.open(path, "read");
  try {
    const bytes = new Uint8Array(stat.size);
    const bytesRead = await file.read(bytes, 0);
    return decodeOrigin(path, bytes.subarray(0, bytesRead));
  } finally {
    await file.close();
  }
}

/**
 * Writes `copy-of.json` atomically and durably.
 *
 * @throws DiskError
 */
export function writeOrigin(disk: Disk, dataDir: string, origin: CopyOrigin): Promise<void> {
  const path = originPath(dataDir);
  const bytes = utf8FromText(`${JSON.stringify(origin)}\n`);
  return publishFile(disk, `${path}.tmp`, path, (file) => file.write([bytes], 0));
}
