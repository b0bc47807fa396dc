/**
 * The only source of time for the web page of `walnut open`. All times that it shows come from the
 * clock of `walnut open`, which may run on another machine. So the browser's clock is corrected by
 * the difference between the two.
 */

/** The time of `walnut open` minus the time of the browser. */
let clockOffsetMs = 0;

/** Adjusts the clock to the time that `walnut open` has just reported. */
export function setClock(time: number): void {
  clockOffsetMs = time - Date.now();
}

/** Returns the current time of `walnut open`, in milliseconds since 1970. */
export function now(): number {
  return Date.now() + clockOffsetMs;
}
