/**
 * The events that a member records about itself, and their JSON format. The member serves its
 * record at `/walnut/events`, and keeps it in a file in its data directory
 * (docs/operate/diagnosis.md#why-did-the-leader-change). `incidents.ts` explains how the records
 * are used.
 *
 * A _run_ is the time from a member's start to its end. All IDs are hexadecimal strings.
 */
import { fieldsOf, maybeJson } from "../../../base/input/json.ts";
import type { DialFailure } from "../../../storage/membership/peer-transport.ts";

export const EVENTS_PATH = "/walnut/events";

/**
 * The causes of a stall. A stall has the cause `unknown` unless one cause accounts for most of the
 * delay.
 */
export const STALL_CAUSES = [
  "disk",
  "cpu-limit",
  "cpu-busy",
  "collection",
  "swap",
  "pause",
  "client",
  "unknown",
] as const;
export type StallCause = (typeof STALL_CAUSES)[number];

/**
 * Why a leader hands its role over:
 *
 * - `stop`: the leader is stopping.
 * - `request`: a client has asked for it.
 * - `autopilot`: autopilot has asked for it.
 * - `disk`: the leader's disk is stalled.
 * - `entries`: the leader's heartbeats reach the followers, but its entries do not.
 * - `told`: the successor records this when it is told to take over. It does not learn the reason.
 */
export type TransferReason = "stop" | "request" | "autopilot" | "disk" | "entries" | "told";

/** The fields of each kind of event. */
interface EventDetails {
  /** The member has started. */
  start: {
    /** Whether the previous run has failed, or has served and not recorded a stop. */
    readonly isUnclean: boolean;
    /** Set until the member serves. Until then, a signal ends the process without a `stop` event. */
    isWaiting?: true | undefined;
  };
  /** The member has stopped in an orderly way. */
  stop: object;
  /** The member has failed with an error of this code. */
  exit: { readonly code: string };
  /**
   * The member has learnt of a new leader. The fields about the former leader are missing for the
   * first leader of a run.
   */
  leader: {
    readonly leader: string;
    readonly former?: string;
    readonly formerTerm?: number;
    /**
     * When the former leader was last heard. If this member was the former leader, it is when it
     * ceased to lead.
     */
    readonly lostAt?: number;
  };
  /** A transfer of the leadership has begun. */
  transfer: { readonly why: TransferReason };
  /**
   * The member was held up for at least half an election timeout: its thread was late, it waited
   * for its disk, or it was applying one long entry.
   */
  stall: {
    ms: number;
    cause: StallCause;
    /** Names the call that has caused the stall, and its caller. */
    client?: string | undefined;
    /**
     * Set if the thread waited for a processor, but its container hides why. `cause` is then
     * `unknown`.
     */
    lackedCpu?: true | undefined;
    /**
     * Set if the stall may have begun with another cause, which alone lasted long enough for an
     * election.
     */
    isMixed?: true | undefined;
  };
  /** The member was running, but heard nothing from its leader, or from one of its followers. */
  silence: {
    readonly peer: string;
    /** Whether the recording member was the leader. */
    readonly wasLeader: boolean;
    ms: number;
    /**
     * Why connections to the peer failed. It is `refused` only if the silence began with that
     * failure.
     */
    failure?: DialFailure | undefined;
  };
  /** An alarm was raised or cleared. */
  alarm: { readonly alarm: string; readonly isRaised: boolean };
  /** Autopilot has acted. `action` is a key of `AUTOPILOT_ACTIONS`. */
  action: { readonly action: string; readonly reason?: string | undefined };
}

type EventKind = keyof EventDetails;

/**
 * An event of the given kind. A stall and a silence are recorded while they last, so their `ms`
 * still grows.
 */
export type MemberEvent<Kind extends EventKind = EventKind> = {
  [Each in Kind]: EventDetails[Each] & {
    readonly kind: Each;
    /** When the event began, in milliseconds since 1970. */
    readonly at: number;
    /** The raft term at that time, or 0 if it is not known. */
    readonly term: number;
  };
}[Kind];

/** The events of one member, in the order in which it recorded them. */
export interface EventRecord {
  readonly clusterId: string;
  readonly memberId: string;
  /** The member's election timeout. */
  readonly electionMs: number;
  /** What the member's clock showed when the record was made. */
  readonly now: number;
  /** The names of the cluster's members, by their IDs. */
  readonly names: Readonly<Record<string, string>>;
  readonly events: readonly MemberEvent[];
}

/**
 * The JSON types of the fields that are checked when an event is read. A `?` marks an optional
 * field.
 */
const FIELD_TYPES: Readonly<Record<EventKind, Readonly<Record<string, string>>>> = {
  start: { isUnclean: "boolean" },
  stop: {},
  exit: { code: "string" },
  leader: { leader: "string", former: "string?", formerTerm: "number?", lostAt: "number?" },
  transfer: { why: "string" },
  stall: { ms: "number", cause: "string", client: "string?" },
  silence: { peer: "string", wasLeader: "boolean", ms: "number", failure: "string?" },
  alarm: { alarm: "string", isRaised: "boolean" },
  action: { action: "string", reason: "string?" },
};

/**
 * A valid time is below this limit, which is far beyond any clock, and well within the range of a
 * `Date`.
 */
const TIME_MAX = 1e14;

const RECORD_FIELD_TYPES = {
  clusterId: "string",
  memberId: "string",
  electionMs: "number",
  now: "number",
};

/**
 * Parses a record. Returns undefined for any other text, such as a file that a power loss has
 * emptied. Invalid events, and events of kinds from later releases, are left out.
 */
export function parseEventRecord(text: string): EventRecord | undefined {
  const record = fieldsOf(maybeJson(text));
  const { events, names } = record;
  if (!isValidTime(record["now"])) return undefined;
  if (!Array.isArray(events) || !hasTypes(record, RECORD_FIELD_TYPES)) return undefined;

  const nameEntries = Object.entries(fieldsOf(names)).map(
    ([id, name]) => [id, String(name)] as const,
  );
  return {
    ...(record as unknown as EventRecord),
    names: Object.fromEntries(nameEntries),
    events: events.filter(isEvent),
  };
}

function isEvent(value: unknown): value is MemberEvent {
  const event = fieldsOf(value);
  const kind = String(event["kind"]);
  if (!isValidTime(event["at"]) || !Object.hasOwn(FIELD_TYPES, kind)) return false;
  return hasTypes(event, { at: "number", term: "number", ...FIELD_TYPES[kind as EventKind] });
}

function isValidTime(value: unknown): boolean {
  return Math.abs(Number(value)) < TIME_MAX;
}

/** Whether fields have the given types, which are written as in `FIELD_TYPES`. */
function hasTypes(
  fields: Readonly<Record<string, unknown>>,
  types: Readonly<Record<string, string>>,
): boolean {
  return Object.entries(types).every(([name, type]) =>
    fields[name] === undefined ? type.endsWith("?") : type.startsWith(typeof fields[name]),
  );
}

/** Returns the events of one kind. A missing record has no events. */
export function eventsOf<Kind extends EventKind>(
  record: EventRecord | undefined,
  kind: Kind,
): MemberEvent<Kind>[] {
  return (record?.events.filter((event) => event.kind === kind) ?? []) as MemberEvent<Kind>[];
}

/** Whether an event begins or ends a run. */
export function isStartOrEnd(event: MemberEvent): event is MemberEvent<"start" | "stop" | "exit"> {
  return event.kind === "start" || event.kind === "stop" || event.kind === "exit";
}

/** Converts the times of a record to another clock, which showed `now` when the record was made. */
export function byClock(record: EventRecord, now: number): EventRecord {
  return { ...record, now, events: record.events.map((event) => shifted(event, now - record.now)) };
}

/** Returns a copy of an event whose times are `ms` later. */
export function shifted(event: MemberEvent, ms: number): MemberEvent {
  if (event.kind === "leader" && event.lostAt !== undefined) {
    return { ...event, at: event.at + ms, lostAt: event.lostAt + ms };
  }
  return { ...event, at: event.at + ms };
}
