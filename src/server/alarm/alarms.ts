/**
 * The active alarms of the cluster, like etcd's `AlarmStore`.
 *
 * A member raises an alarm when it is not safe to go on. While NOSPACE is active, no request that
 * makes the store larger is applied. While CORRUPT is active, no request for keys is applied at
 * all. An alarm stays active until it is cleared. This file only keeps the alarms: the appliers in
 * `member/tables/` enforce them.
 *
 * Alarms are replicated through the log, and stored in the bucket `alarm` of `db`. The key is the
 * encoded `AlarmMember`, and the value is empty.
 */
import { AlarmMember, AlarmType } from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { BucketTable } from "../../base/collections/bucket-table.ts";
import { EMPTY_BYTES } from "../../base/binary/bytes.ts";

export const ALARM_BUCKET = "alarm";

export class Alarms {
  readonly #table: BucketTable;
  /** A copy of the bucket, by `idOf`. */
  readonly #activeAlarms = new Map<string, AlarmMember>();

  /** Reads the active alarms from `db`. */
  constructor(table: BucketTable) {
    this.#table = table;
    for (const key of table.keys(ALARM_BUCKET)) {
      const alarm = AlarmMember.decode(key);
      this.#activeAlarms.set(idOf(alarm), alarm);
    }
  }

  /** Returns the active alarms of a kind, or all for NONE. They are sorted by kind and member. */
  list(kind: AlarmType = AlarmType.NONE): AlarmMember[] {
    return [...this.#activeAlarms.values()]
      .filter((alarm) => kind === AlarmType.NONE || alarm.alarm === kind)
      .sort(compareAlarms);
  }

  /** Whether any member has an active alarm of this kind. */
  has(kind: AlarmType): boolean {
    // Each put calls this, so the usual case must not build a list.
    if (this.#activeAlarms.size === 0) return false;
    return this.list(kind).length > 0;
  }

  /** Activates an alarm, unless it is already active. Returns the active alarm. */
  raise(alarm: AlarmMember): AlarmMember {
    const activeAlarm = this.#activeAlarms.get(idOf(alarm));
    if (activeAlarm !== undefined) return activeAlarm;

    this.#activeAlarms.set(idOf(alarm), alarm);
    this.#table.put(ALARM_BUCKET, AlarmMember.encode(alarm).finish(), EMPTY_BYTES);
    return alarm;
  }

  /** Deactivates an alarm and returns it. Returns undefined if the alarm was not active. */
  clear(alarm: AlarmMember): AlarmMember | undefined {
    const activeAlarm = this.#activeAlarms.get(idOf(alarm));
    if (activeAlarm === undefined) return undefined;

    this.#activeAlarms.delete(idOf(alarm));
    this.#table.delete(ALARM_BUCKET, AlarmMember.encode(activeAlarm).finish());
    return activeAlarm;
  }
}

/** Identifies an alarm. Each member can have one alarm of each kind. */
function idOf(alarm: AlarmMember): string {
  return `${alarm.alarm}/${alarm.memberID}`;
}

function compareAlarms(a: AlarmMember, b: AlarmMember): number {
  if (a.alarm !== b.alarm) return a.alarm - b.alarm;
  return a.memberID < b.memberID ? -1 : 1;
}
