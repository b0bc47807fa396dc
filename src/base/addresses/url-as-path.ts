/**
 * Detects a URL that was given where a path is expected. The file system would not reject it: it
 * takes `s3://bucket/etcd` for a path below the directory `s3:` in the working directory.
 */
import { maskEndpoint } from "../display/mask.ts";

const SCHEME = /^([a-z][a-z\d+.-]*):\/\//i;

/** The default advice for a URL that was given as a path. */
const COPY_FILES =
  "give a local path, and copy the files to or from that storage with its own tools";

/** The advice for a backup URL that was given as the path of a snapshot. */
export const SNAPSHOT_OF_BACKUP =
  "To get a snapshot from a backup, run `walnut recover URL --to end -o FILE`";

/** Whether a text is meant as the URL of a backup, and not as a path. The URL may still be invalid. */
export function isBackupUrl(text: string): boolean {
  return /^(?:s3|file):\/\//i.test(text);
}

/**
 * Returns the error message for a URL that was given as a path, or undefined if the text is not a
 * URL.
 *
 * @param remoteAdvice What to do instead, unless the URL is a `file://` URL.
 */
export function urlAsPathFault(text: string, remoteAdvice = COPY_FILES): string | undefined {
  const scheme = SCHEME.exec(text)?.[1];
  if (scheme === undefined) return undefined;
  const advice = scheme.toLowerCase() === "file" ? `leave out ${scheme}://` : remoteAdvice;
  // The message may end up in a log, so it must not show a password.
  const maskedUrl = maskEndpoint(text);
  return `${maskedUrl} is a URL, not a path: ${advice}. If a local directory is named "${scheme}:", begin the path with ./`;
}
