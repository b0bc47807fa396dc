/** Units of size and time. The functions return bytes or milliseconds. */

export const kibibytes = (count: number): number => count * 1024;
export const mebibytes = (count: number): number => count * 1024 * 1024;
export const gibibytes = (count: number): number => count * 1024 * 1024 * 1024;
export const seconds = (count: number): number => count * 1000;

export const SECOND_MS = 1000;
export const MINUTE_MS: number = 60 * SECOND_MS;
export const HOUR_MS: number = 60 * MINUTE_MS;
export const DAY_MS: number = 24 * HOUR_MS;

/** The longest delay that Node's timers accept. A timer with a longer delay fires at once. */
export const TIMER_MS_MAX: number = 2 ** 31 - 1;
