/** Finds the database that an argument names, and says what to do if it names an archive or a server instead. */
import { resolve } from "node:path";
import { STATE_FILE } from "../../archive/layout.js";
import { shellPath } from "../../base/shell-word.js";
import { findDb, InspectError } from "../../inspect/data-files.js";
import { joinPath, type Disk } from "../../platform/disk.js";

const URL_PATTERN = /^https?:\/\//;
const HOST_AND_PORT = /^[^/]+:\d+$/;

/**
 * @param given the argument as it was typed
 * @param urlFlag what the command needs before the URL of a server
 * @returns the path of the file
 * @throws InspectError `INSPECT_NOT_FOUND`
 */
export async function findDatabase(disk: Disk, given: string, urlFlag: "--endpoints=" | ""): Promise<string> {
  const path = resolve(given);
  try {
    return await findDb(disk, path);
  } catch (error) {
    if (!(error instanceof InspectError)) throw error;
    const isArchive = (await disk.stat(joinPath(path, STATE_FILE))) !== undefined;
    const detail = isArchive ? archiveAdvice(given) : maybeServerAdvice(given, urlFlag);
    throw detail === undefined ? error : new InspectError("INSPECT_NOT_FOUND", detail, { cause: error });
  }
}

function archiveAdvice(given: string): string {
  return `${given} is an archive: write a database with \`walnut recover ${shellPath(given)} --to end -o FILE\`, and name that file`;
}

function maybeServerAdvice(given: string, urlFlag: string): string | undefined {
  const isUrl = URL_PATTERN.test(given);
  if (!isUrl && !HOST_AND_PORT.test(given)) return undefined;
  return `no db at ${given}: for a running server, write ${urlFlag}${isUrl ? given : `http://${given} (https:// with TLS)`}`;
}
