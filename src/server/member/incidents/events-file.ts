/**
 * Reads `member/events.json`, in which a member keeps its recent events, such as its starts and its
 * stalls (`server/reports/incidents/events.ts`). etcd ignores the file.
 *
 * If the file is missing, a start counts as Walnut's first start on this data directory. Such a
 * start checks the etcd releases of the member's peers (`server/member/start/peer-releases.ts`).
 */
import { type EventRecord, parseEventRecord } from "../../reports/incidents/events.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import { DiskError } from "../../../base/platform/disk-error.ts";
import { joinPath } from "../../../base/platform/paths.ts";
import { textFromUtf8 } from "../../../base/binary/text.ts";
import { mebibytes } from "../../../base/units.ts";
import type { Layout } from "../../../storage/data-directory/layout.ts";

/** The most bytes that are read from the file. A member writes less than this. */
const FILE_BYTES_MAX = mebibytes(1);

export function eventsPath({ memberDir }: Pick<Layout, "memberDir">): string {
  return joinPath(memberDir, "events.json");
}

/** Reads the events. Returns undefined if the file is missing, damaged or unreadable. */
export async function maybeReadEvents(
  disk: Disk,
  layout: Pick<Layout, "memberDir">,
): Promise<EventRecord | undefined> {
  const path = eventsPath(layout);
  try {
    const stat = await disk.stat(path);
    if (stat?.kind !== "file") return undefined;

    const file = await disk.open(path, "read");
    try {
      const fileBytes = await file.size();
      const bytes = new Uint8Array(Math.min(fileBytes, FILE_BYTES_MAX));
      const bytesRead = await file.read(bytes, 0);
      return parseEventRecord(textFromUtf8(bytes.subarray(0, bytesRead)));
    } finally {
      await file.close();
    }
  } catch (error) {
    if (error instanceof DiskError) return undefined;
    throw error;
  }
}
