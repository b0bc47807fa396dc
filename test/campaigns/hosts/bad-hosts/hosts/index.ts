/** All hosts by name, in the order in which they start: the slow ones first. */
import type { Host } from "../trial.js";
import { CERTIFICATES } from "./certificates.js";
import { ENVIRONMENT } from "./environment.js";
import { FILE_SYSTEMS } from "./file-systems.js";
import { LIMITS } from "./limits.js";
import { NAME_SERVERS } from "./name-servers.js";
import { OUTPUT } from "./output.js";
import { PAUSES } from "./pauses.js";
import { SANDBOXES } from "./sandboxes.js";
import { SETTINGS } from "./settings.js";
import { STARVED } from "./starved.js";

export const HOSTS: Readonly<Record<string, Host>> = {
  ...NAME_SERVERS,
  ...OUTPUT,
  ...PAUSES,
  ...CERTIFICATES,
  ...SANDBOXES,
  ...LIMITS,
  ...FILE_SYSTEMS,
  ...ENVIRONMENT,
  ...SETTINGS,
  ...STARVED,
};
