/** Times in the zone of this machine, as they are written and read on the command line. */

/** Writes times as `2026-12-21 14:02:11`, or for programs in ISO 8601. */
export const LOCAL_TIME = {
  local(ms: number): string {
    const date = new Date(ms);
    const day = [date.getFullYear(), date.getMonth() + 1, date.getDate()].map(twoDigits).join("-");
    return `${day} ${[date.getHours(), date.getMinutes(), date.getSeconds()].map(twoDigits).join(":")}`;
  },
  iso(ms: number): string {
    return new Date(ms).toISOString();
  },
};

const twoDigits = (value: number): string => String(value).padStart(2, "0");

const TIME = /^(?:(\d{4})-(\d\d)-(\d\d)[ T])?(\d\d):(\d\d)(?::(\d\d)(?:\.(\d{1,3}))?)?(Z|[+-]\d\d:\d\d)?$/;

/**
 * Parses `14:02`, `14:02:11`, `2026-12-21 14:02` or `2026-12-21T13:02:11Z`. Without a date it is the last such time before `now`; without a zone
 * it is that of this machine.
 *
 * @returns the first and the last millisecond that the text can mean; undefined if it is no time
 */
export function parseTime(text: string, now: number): { readonly first: number; readonly last: number } | undefined {
  const match = TIME.exec(text);
  if (match === null) return undefined;
  const [, year, month, day, hour, minute, second, fraction, zone] = match;
  if (zone !== undefined && year === undefined) return undefined;
  const time = `${hour}:${minute}:${second ?? "00"}.${(fraction ?? "0").padEnd(3, "0")}`;
  let first: number;
  if (year !== undefined) first = Date.parse(`${year}-${month}-${day}T${time}${zone ?? ""}`);
  else {
    const date = new Date(now);
    const dated = (): number => Date.parse(`${LOCAL_TIME.local(date.getTime()).slice(0, 10)}T${time}`);
    first = dated();
    if (first > now) {
      date.setDate(date.getDate() - 1);
      first = dated();
    }
  }
  if (Number.isNaN(first)) return undefined;
  const unit = second === undefined ? 60_000 : fraction === undefined ? 1000 : 1;
  return { first, last: first + unit - 1 };
}
