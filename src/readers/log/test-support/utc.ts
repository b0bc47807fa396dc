/** Formats times in universal time, so that tests do not depend on the machine's zone. */
import type { TimeText } from "../time-text.ts";

export const UTC: TimeText = {
  local: (ms) => new Date(ms).toISOString().slice(0, 19).replace("T", " "),
  iso: (ms) => new Date(ms).toISOString(),
};
