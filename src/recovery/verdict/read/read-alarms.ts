/**
 * Reads the alarms with which a member would start, so that `walnut doctor` can report them. They
 * are the alarms in `db`, changed by the entries of the log that `db` has not applied yet.
 */
import { Alarms } from "../../../server/alarm/alarms.ts";
import type { Platform } from "../../../base/platform/platform.ts";
import { EntryParts, RequestField } from "../../../base/proto/entry-parts.ts";
import {
  AlarmRequest,
  AlarmRequest_AlarmAction as AlarmAction,
  AlarmType,
  type AlarmMember,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import { EntryType } from "../../../base/proto/raft.ts";
import type { LogHistory } from "../../../storage/wal/history/log-history.ts";
import { scanWal } from "../../../storage/wal/scan.ts";
import type { DatabaseContent } from "./read-database.ts";

/**
 * Returns the alarms that are active after the last entry.
 *
 * @param log undefined if there is no log
 * @param content undefined if `db` is not usable
 */
export async function readAlarms(
  platform: Pick<Platform, "disk" | "clock">,
  walDir: string,
  log: LogHistory | undefined,
  content: DatabaseContent | undefined,
): Promise<readonly AlarmMember[]> {
  const storedAlarms = content?.alarms ?? [];
  const consistentIndex = content?.facts.consistentIndex ?? 0;
  if (log === undefined || log.lastIndex <= consistentIndex) return storedAlarms;

  // The server's own class keeps the alarms, on a table that stores nothing.
  const doNothing = (): undefined => undefined;
  const alarms = new Alarms({ keys: () => [], get: doNothing, put: doNothing, delete: doNothing });
  for (const alarm of storedAlarms) alarms.raise(alarm);

  const parts = new EntryParts();
  for await (const record of scanWal(platform, walDir, { fromIndex: consistentIndex })) {
    if (record.kind !== "entry") continue;
    const { index, type, data } = record.entry;
    if (index <= consistentIndex || type !== EntryType.normal) continue;
    if (!parts.read(data) || parts.kind !== RequestField.alarm) continue;

    const { action, memberID, alarm } = AlarmRequest.decode(data.subarray(parts.start, parts.end));
    if (action === AlarmAction.ACTIVATE && alarm !== AlarmType.NONE) {
      alarms.raise({ memberID, alarm });
    } else if (action === AlarmAction.DEACTIVATE) {
      alarms.clear({ memberID, alarm });
    }
  }
  return alarms.list();
}
