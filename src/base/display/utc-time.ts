/** Times as text, for pure modules, which have no `Date`. */

const SECONDS_PER_DAY = 86_400;
const YEAR_MAX = 9999;

/** `2026-03-14T09:26:53`, without the zone; undefined outside the years 0 to 9999. @param seconds whole seconds since 1970 */
export function utcText(seconds: number): string | undefined {
  const day = Math.floor(seconds / SECONDS_PER_DAY);
  const [year, month, date] = dateOfDay(day);
  if (!(year >= 0 && year <= YEAR_MAX)) return undefined;
  const rest = seconds - day * SECONDS_PER_DAY;
  const clock = [Math.floor(rest / 3600), Math.floor(rest / 60) % 60, rest % 60].map(twoDigits).join(":");
  return `${String(year).padStart(4, "0")}-${twoDigits(month)}-${twoDigits(date)}T${clock}`;
}

const twoDigits = (value: number): string => String(value).padStart(2, "0");

/** Year, month and date of a day counted from 1970-01-01. Years begin in March here, so that a leap day is the last of a year. */
function dateOfDay(day: number): [year: number, month: number, date: number] {
  const sinceMarch0 = day + 719_468; // from 0000-03-01
  const era = Math.floor(sinceMarch0 / 146_097); // 400 years each
  const dayOfEra = sinceMarch0 - era * 146_097;
  const yearOfEra = Math.floor(
    (dayOfEra - Math.floor(dayOfEra / 1460) + Math.floor(dayOfEra / 36_524) - Math.floor(dayOfEra / 146_096)) / 365,
  );
  const dayOfYear = dayOfEra - (365 * yearOfEra + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100));
  const monthFromMarch = Math.floor((5 * dayOfYear + 2) / 153);
  const month = monthFromMarch < 10 ? monthFromMarch + 3 : monthFromMarch - 9;
  const date = dayOfYear - Math.floor((153 * monthFromMarch + 2) / 5) + 1;
  return [yearOfEra + era * 400 + (month <= 2 ? 1 : 0), month, date];
}

/** `UTC` or `UTC+05:30`. @param offset milliseconds by which the zone is ahead of UTC */
export function zoneText(offset: number): string {
  if (offset === 0) return "UTC";
  return `UTC${offset < 0 ? "-" : "+"}${utcText(Math.abs(offset) / 1000)!.slice(11, 16)}`;
}
