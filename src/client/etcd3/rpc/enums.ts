/**
 * The named constants of etcd's messages, in the form of npm `etcd3`. As with a TypeScript enum,
 * `SortOrder.Ascend` is the number and `SortOrder[1]` the name. Requests accept both.
 */
import { withNames } from "./with-names.ts";

/** Direction of a sort. */
export const SortOrder = withNames({ None: 0, Ascend: 1, Descend: 2 });
export type SortOrder = (typeof SortOrder)[keyof typeof SortOrder];

/** What a range is sorted by. */
export const SortTarget = withNames({ Key: 0, Version: 1, Create: 2, Mod: 3, Value: 4 });
export type SortTarget = (typeof SortTarget)[keyof typeof SortTarget];

/** Comparisons of a transaction. */
export const CompareResult = withNames({ Equal: 0, Greater: 1, Less: 2, NotEqual: 3 });
export type CompareResult = (typeof CompareResult)[keyof typeof CompareResult];

/** What a transaction compares. */
export const CompareTarget = withNames({ Version: 0, Create: 1, Mod: 2, Value: 3, Lease: 4 });
export type CompareTarget = (typeof CompareTarget)[keyof typeof CompareTarget];

/** Events that a watch leaves out. */
export const FilterType = withNames({ Noput: 0, Nodelete: 1 });
export type FilterType = (typeof FilterType)[keyof typeof FilterType];

/** Alarms of a member. */
export const AlarmType = withNames({ None: 0, Nospace: 1, Corrupt: 2 });
export type AlarmType = (typeof AlarmType)[keyof typeof AlarmType];

/** What to do with an alarm. */
export const AlarmAction = withNames({ Get: 0, Activate: 1, Deactivate: 2 });
export type AlarmAction = (typeof AlarmAction)[keyof typeof AlarmAction];

/** Steps of a downgrade. */
export const DowngradeAction = withNames({ Validate: 0, Enable: 1, Cancel: 2 });
export type DowngradeAction = (typeof DowngradeAction)[keyof typeof DowngradeAction];

/** Kinds of changes. */
export const EventType = withNames({ Put: 0, Delete: 1 });
export type EventType = (typeof EventType)[keyof typeof EventType];

/** Permissions of a role on keys. */
export const Permission = withNames({ Read: 0, Write: 1, Readwrite: 2 });
export type Permission = (typeof Permission)[keyof typeof Permission];
