/** Formats times in this machine's time zone, in the form that the command line also accepts. */
import { note } from "./print.ts";

/** Matches the values of `TZ` without summer time that Node reads correctly, such as `CET-1`. */
const FIXED_OFFSET_ZONE = /^(GMT|[A-Z]{3,}[+-]?\d\d?)$/;

/** Formats times that are given in milliseconds since 1970. */
export const LOCAL_TIME = {
  /** Formats a time for people, in this machine's zone: `2026-12-21 14:02:11`. */
  local(ms: number): string {
    const date = new Date(ms);
    const day = [date.getFullYear(), date.getMonth() + 1, date.getDate()];
    const timeOfDay = [date.getHours(), date.getMinutes(), date.getSeconds()];
    return `${day.map(twoDigits).join("-")} ${timeOfDay.map(twoDigits).join(":")}`;
  },

  /** Formats a time for programs, in ISO 8601 and UTC. */
  iso(ms: number): string {
    return new Date(ms).toISOString();
  },
};

/**
 * Returns why Walnut's local times may differ from those of other programs, or undefined if they do
 * not.
 *
 * Node reads only some forms of `TZ`. For a POSIX rule with summer time, a path or an unknown name,
 * it silently uses UTC or a zone without summer time.
 */
export function zoneFault(): string | undefined {
  const zone = process.env["TZ"];
  if (zone === undefined || zone === "") return undefined;
  const isUnderstood = FIXED_OFFSET_ZONE.test(zone) || isZoneInUse(zone.replace(/^:/, ""));
  if (isUnderstood) return undefined;
  return `TZ is ${JSON.stringify(zone)}, which Walnut cannot read: unset it, or set it to a name such as Europe/Berlin`;
}

/** Warns if `TZ` is not understood. A command calls it if it prints local times without their zone. */
export function noteZoneFault(): void {
  const fault = zoneFault();
  if (fault !== undefined) note(`these times may not be those of your zone, because ${fault}`);
}

/** Whether `name` is the name of the time zone that this process uses. */
function isZoneInUse(name: string): boolean {
  try {
    const namedZone = new Intl.DateTimeFormat("en", { timeZone: name }).resolvedOptions().timeZone;
    return namedZone === new Intl.DateTimeFormat("en").resolvedOptions().timeZone;
  } catch (error) {
    // `Intl` throws a RangeError if no zone has that name.
    if (error instanceof RangeError) return false;
    throw error;
  }
}

function twoDigits(value: number): string {
  return String(value).padStart(2, "0");
}
