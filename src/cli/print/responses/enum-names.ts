/** The names under which etcdctl prints the values of protobuf enums. */
import type { AlarmType } from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import { Event_EventType } from "../../../base/proto/generated/mvccpb/kv.ts";

const ALARM_NAMES: Readonly<Record<number, string>> = { 0: "NONE", 1: "NOSPACE", 2: "CORRUPT" };

/** Returns the name of an alarm, or its number if the alarm is unknown. */
export function alarmName(alarm: AlarmType): string {
  return ALARM_NAMES[alarm] ?? String(alarm);
}

/** Returns `PUT` or `DELETE`. */
export function eventTypeName(type: Event_EventType): string {
  return type === Event_EventType.DELETE ? "DELETE" : "PUT";
}
