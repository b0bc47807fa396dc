/**
 * The entries of the command table for the task "Secure": the commands that set up a secure
 * cluster, and that manage its certificates, users and roles.
 */
import {
  AUTH_ENABLE_ENTRY,
  AUTH_DISABLE_ENTRY,
  AUTH_STATUS_ENTRY,
  USER_ENTRY,
  ROLE_ENTRY,
} from "../../../cli/etcdctl/auth/entries.ts";
import type { Entries } from "../../../cli/command/command.ts";
import {
  INIT_ENTRY,
  CERTIFICATE_ENTRY,
  AUTHORITY_ENTRY,
} from "../../../tools/certificates/entries.ts";
import {
  AUTH_EXPORT_ENTRY,
  AUTH_IMPORT_ENTRY,
  AUTH_DIFF_ENTRY,
} from "../../../tools/import/command/entries.ts";

export const SECURITY_COMMANDS = {
  init: INIT_ENTRY,
  certificate: CERTIFICATE_ENTRY,
  authority: AUTHORITY_ENTRY,
  auth: {
    summary: "Enable or disable authentication, or keep users and roles in a file",
    commands: {
      enable: AUTH_ENABLE_ENTRY,
      disable: AUTH_DISABLE_ENTRY,
      status: AUTH_STATUS_ENTRY,
      export: AUTH_EXPORT_ENTRY,
      import: AUTH_IMPORT_ENTRY,
      diff: AUTH_DIFF_ENTRY,
    },
  },
  user: USER_ENTRY,
  role: ROLE_ENTRY,
} as const satisfies Entries;
