/** The page's one source of time: the browser's clock, set to that of `walnut open`. */

/** The clock of `walnut open` minus that of the browser. */
let clockOffsetMs = 0;

/** Notes the time of `walnut open`, to which all times of the views refer. */
export function setClock(time: number): void {
  clockOffsetMs = time - Date.now();
}

/** The time of `walnut open`, in milliseconds since 1970. */
export function now(): number {
  return Date.now() + clockOffsetMs;
}
