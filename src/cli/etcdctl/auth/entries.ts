/**
 * The command table's entries for `auth enable`, `auth disable`, `auth status`, `user` and `role`,
 * with flags and help.
 */
import type { Command, Entry, Flags } from "../../command/command.ts";

/** The flag that says how a command reads a new password. */
const PASSWORD_PROMPT = {
  "--interactive": {
    help: "prompt for the password (default true); --interactive=false reads it from stdin",
    isOnByDefault: true,
  },
} satisfies Flags;

/** The flags that extend a permission from one key to a range of keys. */
const KEY_RANGE = {
  "--prefix": "apply to all keys with this prefix",
  "--from-key": "apply to all keys from this key on, in byte order",
} satisfies Flags;

export const AUTH_ENABLE_ENTRY = {
  summary: "Enable authentication",
  examples: ["walnut user add root && walnut auth enable"],
  usage: "[options]",
  load: async () => (await import("./auth.ts")).authEnable,
} as const satisfies Command;

export const AUTH_DISABLE_ENTRY = {
  summary: "Disable authentication",
  examples: ["walnut auth disable --user=root"],
  usage: "[options]",
  load: async () => (await import("./auth.ts")).authDisable,
} as const satisfies Command;

export const AUTH_STATUS_ENTRY = {
  summary: "Show whether authentication is enabled",
  examples: ["walnut auth status"],
  usage: "[options]",
  load: async () => (await import("./auth.ts")).authStatus,
} as const satisfies Command;

export const USER_ENTRY = {
  summary: "Manage users and their roles",
  commands: {
    add: {
      summary: "Add a user",
      examples: ["walnut user add alice", "walnut user add alice --no-password"],
      usage: "<user name or user:password> [options]",
      flags: {
        ...PASSWORD_PROMPT,
        "--new-user-password <password>": {
          help: "the password, instead of a prompt",
          default: "",
        },
        "--no-password":
          "create a user without a password, who can only log in with a client certificate",
      },
      load: async () => (await import("./user.ts")).userAdd,
    },
    delete: {
      summary: "Delete a user",
      examples: ["walnut user delete alice"],
      usage: "<user name> [options]",
      load: async () => (await import("./user.ts")).userDelete,
    },
    get: {
      summary: "Show the roles of a user",
      examples: ["walnut user get alice", "walnut user get alice --detail"],
      usage: "<user name> [options]",
      flags: { "--detail": "show the permissions of the user's roles" },
      load: async () => (await import("./user.ts")).userGet,
    },
    list: {
      summary: "List all users",
      examples: ["walnut user list"],
      usage: "[options]",
      load: async () => (await import("./user.ts")).userList,
    },
    passwd: {
      summary: "Change the password of a user",
      examples: ["walnut user passwd alice"],
      usage: "<user name> [options]",
      flags: PASSWORD_PROMPT,
      load: async () => (await import("./user.ts")).userPasswd,
    },
    "grant-role": {
      summary: "Grant a role to a user",
      examples: ["walnut user grant-role alice reader"],
      usage: "<user name> <role name> [options]",
      load: async () => (await import("./user.ts")).userGrantRole,
    },
    "revoke-role": {
      summary: "Revoke a role from a user",
      examples: ["walnut user revoke-role alice reader"],
      usage: "<user name> <role name> [options]",
      load: async () => (await import("./user.ts")).userRevokeRole,
    },
  },
} as const satisfies Entry;

export const ROLE_ENTRY = {
  summary: "Manage roles and their permissions",
  commands: {
    add: {
      summary: "Add a role",
      examples: ["walnut role add reader"],
      usage: "<role name> [options]",
      load: async () => (await import("./role.ts")).roleAdd,
    },
    delete: {
      summary: "Delete a role",
      examples: ["walnut role delete reader"],
      usage: "<role name> [options]",
      load: async () => (await import("./role.ts")).roleDelete,
    },
    get: {
      summary: "Show the permissions of a role",
      examples: ["walnut role get reader"],
      usage: "<role name> [options]",
      load: async () => (await import("./role.ts")).roleGet,
    },
    list: {
      summary: "List all roles",
      examples: ["walnut role list"],
      usage: "[options]",
      load: async () => (await import("./role.ts")).roleList,
    },
    "grant-permission": {
      summary: "Grant a role a permission on a key or a range of keys",
      examples: [
        "walnut role grant-permission reader read greeting",
        "walnut role grant-permission --prefix reader readwrite app/",
      ],
      usage: "[options] <role name> <permission type> <key> [endkey]",
      keyArguments: [2, Infinity],
      flags: KEY_RANGE,
      load: async () => (await import("./role.ts")).roleGrantPermission,
    },
    "revoke-permission": {
      summary: "Revoke a role's permission on a key or a range of keys",
      examples: [
        "walnut role revoke-permission reader greeting",
        "walnut role revoke-permission --prefix reader app/",
      ],
      usage: "<role name> <key> [endkey] [options]",
      keyArguments: [1, Infinity],
      flags: KEY_RANGE,
      load: async () => (await import("./role.ts")).roleRevokePermission,
    },
  },
} as const satisfies Entry;
