/** Parses the URL of a backup. This file loads no library, so that the parsing of flags can use it. */
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { escapeLine, hasControls } from "../../../base/display/control-characters.ts";
import { BackupError } from "../../service/errors.ts";

/**
 * Where a backup is stored. `url` is the text as it was given, without a trailing `/`. `prefix` is
 * empty or ends with `/`.
 */
export type BackupLocation =
  | { readonly kind: "s3"; readonly url: string; readonly bucket: string; readonly prefix: string }
  | { readonly kind: "file"; readonly url: string; readonly path: string };

const FORMS = "use s3://bucket/prefix or file:///path";
/** Splits a URL into its scheme, its host and its path. */
const URL_PARTS = /^([a-z][a-z\d+.-]*):\/\/([^/]*)(.*)$/is;
/**
 * The name of a bucket. This is wider than AWS's rule for new buckets, because old buckets and
 * other providers allow capitals and `_`.
 */
const BUCKET = /^[a-z\d][\w.-]{0,253}[a-z\d]$/i;
/** S3's limit for a key is 1,024 bytes. The rest is for the names of the objects. */
const PREFIX_BYTES_MAX = 768;

/**
 * Parses and checks a URL. The prefix of `s3://` is taken literally, as AWS's own command takes it.
 * The path of `file://` is percent-encoded.
 *
 * @throws BackupError `BACKUP_SETTING_INVALID`. The error quotes no text that may contain a secret.
 */
export function parseBackupUrl(text: string): BackupLocation {
  const [, scheme = "", host = "", path = ""] = URL_PARTS.exec(text) ?? [];

  // The first two checks do not quote the URL, and must come before the checks that do.
  const hasCredentialsOrPort = /[:@]/.test(host) || (scheme === "" && text.includes("@"));
  if (hasCredentialsOrPort) {
    throw invalid(
      `the backup URL has credentials or a port: ${FORMS}, and set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_ENDPOINT_URL`,
    );
  }
  if (/[?#]/.test(text)) {
    throw invalid(
      "the backup URL has a ? or #: give the settings of a storage service in variables such as AWS_ENDPOINT_URL and AWS_REGION; in file://, write %3F or %23",
    );
  }
  if (text === "") throw invalid(`the backup URL is empty: ${FORMS}`);
  if (hasControls(text) || text !== text.trim()) {
    throw invalidUrl(text, "has a control character, or a space at one end: remove it");
  }

  const url = `${scheme}://${host}${path.replace(/\/+$/, "")}`;
  if (scheme.toLowerCase() === "s3") {
    return bucketLocation(url, host, path.replace(/^\/|\/+$/g, ""));
  }
  if (scheme.toLowerCase() === "file") return directoryLocation(url, host);

  if (text.startsWith("/")) throw invalidUrl(text, "is a path: put file:// before it");
  const advice =
    scheme === ""
      ? ""
      : "; for another storage service than AWS, set AWS_ENDPOINT_URL to its address";
  throw invalidUrl(text, `is not supported: ${FORMS}${advice}`);
}

function bucketLocation(url: string, bucket: string, prefix: string): BackupLocation {
  if (!BUCKET.test(bucket)) {
    throw invalidUrl(url, "has no valid name of a bucket: use s3://bucket/prefix");
  }
  if (bucket.endsWith("--x-s3")) {
    throw invalidUrl(
      url,
      "names a directory bucket, whose listings have no order: use a general purpose bucket",
    );
  }
  const hasEmptyOrDotPart = prefix.split("/").some((part) => /^\.{0,2}$/.test(part));
  if (prefix !== "" && hasEmptyOrDotPart) {
    throw invalidUrl(
      url,
      'has "//", "." or ".." in its prefix, which storage services treat differently: remove it',
    );
  }
  if (Buffer.byteLength(prefix) > PREFIX_BYTES_MAX) {
    throw invalid(
      `the prefix of the backup URL has more than ${PREFIX_BYTES_MAX} bytes: use a shorter one`,
    );
  }
  return { kind: "s3", url, bucket, prefix: prefix === "" ? "" : `${prefix}/` };
}

function directoryLocation(url: string, host: string): BackupLocation {
  if (host !== "" && host !== "localhost") {
    throw invalidUrl(
      url,
      "names a host: use three slashes and an absolute path, as in file:///mnt/backup",
    );
  }
  let path: string;
  try {
    path = resolve(fileURLToPath(url));
  } catch {
    throw invalidUrl(url, "has a % or \\ that is no part of a valid path: write %25 for %");
  }
  if (path === "/" || path.includes("\0")) {
    throw invalidUrl(url, "names no directory: use file:///path");
  }
  return { kind: "file", url, path };
}

function invalid(detail: string): BackupError {
  return new BackupError("BACKUP_SETTING_INVALID", detail);
}

function invalidUrl(url: string, fault: string): BackupError {
  return invalid(`the backup URL "${escapeLine(url)}" ${fault}`);
}
