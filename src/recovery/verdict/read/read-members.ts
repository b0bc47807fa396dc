/**
 * Reads the members, with their names and URLs, from the log. `walnut doctor` needs that for a data
 * directory in which neither `db` nor a snapshot has them.
 */
import { equalBytes } from "../../../base/binary/bytes.ts";
import {
  followConfChange,
  publishedAttributes,
} from "../../../storage/membership/logged-members.ts";
import type { Member } from "../../../storage/membership/member.ts";
import type { Platform } from "../../../base/platform/platform.ts";
import { EntryParts } from "../../../base/proto/entry-parts.ts";
import { EntryType } from "../../../base/proto/raft.ts";
import type { LogHistory } from "../../../storage/wal/history/log-history.ts";
import { type ScanOptions, scanWal } from "../../../storage/wal/scan.ts";
import { loggedMemberIds } from "../../../server/member/start/plan/member-ids.ts";

/** Returns the members at the end of the log, except any that were added in a lost part of it. */
export async function readLoggedMembers(
  platform: Pick<Platform, "disk" | "clock">,
  walDir: string,
  history: LogHistory,
  options: ScanOptions,
): Promise<Member[]> {
  // 1. The changes of the configuration have the IDs and the peer URLs.
  const membersById = new Map<bigint, Member>();
  for (const { type, data } of history.changes) {
    if (type === EntryType.confChange) followConfChange(membersById, data);
  }

  // 2. Each member publishes its name and its client URLs in a normal entry.
  const parts = new EntryParts();
  let isOwnSegment = true;
  for await (const record of scanWal(platform, walDir, options)) {
    if (record.kind === "metadata") isOwnSegment = equalBytes(record.metadata, history.metadata);
    if (!isOwnSegment || record.kind !== "entry") continue;

    const { type, data } = record.entry;
    if (type !== EntryType.normal || !parts.read(data)) continue;
    const attributes = publishedAttributes(parts, data, 0, data.length);
    if (attributes === undefined) continue;

    const member = membersById.get(attributes.id);
    if (member !== undefined) membersById.set(member.id, { ...member, ...attributes });
  }
  return loggedMemberIds(history).flatMap((id) => membersById.get(id) ?? []);
}
