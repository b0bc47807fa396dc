/**
 * The entries of the command table for the task "Secure": the commands that set up a secure
 * cluster, and that manage its certificates, users and roles.
 */
import { ETCD_VERSIONS } from "../../../base/versions/server.ts";
import { PORTS, SECRETS } from "../../../config/cluster-dir/layout.ts";
import type { Entries, Flags } from "../../../cli/command/command.ts";
import { collectGrants, parseValidity } from "../../../cli/command/flag-values.ts";
import { CLUSTER_DIR, CONNECTION, endpointsFlag } from "../../../cli/command/shared-flags.ts";

/** `--endpoints` for a command that works on the cluster of a cluster directory. */
const OWN_ENDPOINTS = {
  "--endpoints <urls>": endpointsFlag(
    "comma-separated URLs of the cluster; by default those of --cluster-dir",
  ),
} satisfies Flags;

/** The flags of a command that connects to any cluster, with or without a cluster directory. */
const ANY_CLUSTER = {
  "--endpoints <urls>": endpointsFlag(
    "comma-separated URLs of the cluster; by default those of --cluster-dir, or 127.0.0.1:2379",
  ),
  ...CONNECTION,
} satisfies Flags;

/** The argument of the commands that read users and roles from a file. */
const USERS_FILE = {
  "<file>": "users and roles as `auth export` prints them, or - for standard input",
};

const EMULATE = {
  "--emulate <version>": {
    help: `the version of etcd that the cluster acts as: ${ETCD_VERSIONS.join(", ")}`,
    choices: ETCD_VERSIONS,
  },
} satisfies Flags;

/** The flags that extend a permission from one key to a range of keys. */
const KEY_RANGE = {
  "--prefix": "apply to all keys with this prefix",
  "--from-key": "apply to all keys from this key on, in byte order",
} satisfies Flags;

/** The flag that says how a command reads a new password. */
const PASSWORD_PROMPT = {
  "--interactive": {
    help: "prompt for the password (default true); --interactive=false reads it from stdin",
    isOnByDefault: true,
  },
} satisfies Flags;

export const SECURITY_COMMANDS = {
  init: {
    summary:
      "Create the certificate authorities and settings for a secure cluster, in one directory",
    examples: [
      "walnut init prod m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3 --backup-url s3://bucket/prod",
      "walnut init trial m1=localhost m2=localhost:22379:22380 m3=localhost:32379:32380",
    ],
    arguments: {
      "<dir>": "the directory to write; it must be new or empty",
      "<members...>": "NAME=HOST for each member, or NAME=HOST:CLIENT_PORT:PEER_PORT",
    },
    flags: {
      "--backup-url <url>":
        "back the cluster up continuously, encrypted, to s3://bucket/prefix or file:///path",
      ...EMULATE,
    },
    load: async () => (await import("../../../tools/certificates/init.ts")).init,
  },
  certificate: {
    summary: "Add a user with its permissions, and write its certificate",
    examples: [
      "walnut certificate shop --cluster-dir prod --readwrite /shop/ -o shop",
      "walnut certificate kube-apiserver --cluster-dir prod --role root",
    ],
    arguments: {
      "<name>": "the user, which is added if it does not exist; with --etcd-member, a member",
    },
    flags: {
      "-o, --output <dir>":
        "the directory for ca.pem, cert.pem, key.pem and endpoints; by default it has the name of the user",
      "--readwrite <prefix>": {
        help: "let the user read and write the keys with this prefix; can be repeated",
        parse: collectGrants,
      },
      "--read <prefix>": {
        help: "let the user read the keys with this prefix; can be repeated",
        parse: collectGrants,
      },
      "--allow-open-prefix":
        "accept a prefix that ends in a letter or a digit, although /shop also covers /shopping/",
      "--role <name>": {
        help: "give the user an existing role, such as root for kube-apiserver; can be repeated",
        parse: collectGrants,
      },
      "--gateway":
        "for the JSON gateway of etcd, and for web pages: omit the common name, and also write a password",
      "--valid-for <time>": {
        help: "validity period of the certificate, such as 90d (default ten years)",
        parse: parseValidity,
      },
      "--force": "replace the files in the output directory, to renew a certificate",
      "--secret <name>": {
        help: "print a Kubernetes Secret instead of writing files",
        conflicts: ["--output"],
      },
      "--etcd-member": {
        help: "write the certificates and settings with which etcd can replace this member",
        conflicts: ["--read", "--readwrite", "--role", "--gateway", "--secret"],
      },
      ...OWN_ENDPOINTS,
      ...CONNECTION,
    },
    load: async () => (await import("../../../tools/certificates/certificate.ts")).certificate,
  },
  authority: {
    summary: "List and revoke certificates, or replace the authorities of a cluster directory",
    commands: {
      add: {
        summary: "Step 1: add new authorities beside the old ones",
        examples: ["walnut authority add --cluster-dir prod"],
        arguments: {},
        flags: {
          "--all":
            "also replace the backup's key and root's password, as after a leak of the directory",
          "--only <what>": {
            help: "replace only the authority of one port, the backup's key or root's password",
            choices: [...PORTS, ...SECRETS],
            conflicts: ["--all"],
          },
          ...OWN_ENDPOINTS,
          ...CONNECTION,
        },
        load: async () => (await import("../../../tools/certificates/authority.ts")).authorityAdd,
      },
      switch: {
        summary: "Step 2: let the new authorities sign the members' certificates",
        examples: ["walnut authority switch --cluster-dir prod"],
        arguments: {},
        flags: {
          "--force": "do not ask the members whether the step is safe",
          ...OWN_ENDPOINTS,
          ...CONNECTION,
        },
        load: async () =>
          (await import("../../../tools/certificates/authority.ts")).authoritySwitch,
      },
      remove: {
        summary: "Step 3: stop trusting the old authorities",
        examples: ["walnut authority remove --cluster-dir prod"],
        arguments: {},
        flags: {
          "--force": "do not ask the members whether the step is safe",
          ...OWN_ENDPOINTS,
          ...CONNECTION,
        },
        load: async () =>
          (await import("../../../tools/certificates/authority.ts")).authorityRemove,
      },
      list: {
        summary: "List the certificates that were issued to clients",
        examples: ["walnut authority list --cluster-dir prod"],
        arguments: {},
        flags: CLUSTER_DIR,
        load: async () => (await import("../../../tools/certificates/revocation.ts")).authorityList,
      },
      revoke: {
        summary: "Revoke a client's certificate, and keep its user",
        examples: ["walnut authority revoke shop/cert.pem --cluster-dir prod"],
        arguments: { "<certificates...>": "the file of each certificate, or its serial number" },
        flags: {
          "--force": "accept a serial number that `walnut authority list` does not show",
          ...CLUSTER_DIR,
        },
        load: async () =>
          (await import("../../../tools/certificates/revocation.ts")).authorityRevoke,
      },
    },
  },
  auth: {
    summary: "Enable or disable authentication, or keep users and roles in a file",
    commands: {
      enable: {
        summary: "Enable authentication",
        examples: ["walnut user add root && walnut auth enable"],
        usage: "[options]",
        load: async () => (await import("../../../cli/etcdctl/auth/auth.ts")).authEnable,
      },
      disable: {
        summary: "Disable authentication",
        examples: ["walnut auth disable --user=root"],
        usage: "[options]",
        load: async () => (await import("../../../cli/etcdctl/auth/auth.ts")).authDisable,
      },
      status: {
        summary: "Show whether authentication is enabled",
        examples: ["walnut auth status"],
        usage: "[options]",
        load: async () => (await import("../../../cli/etcdctl/auth/auth.ts")).authStatus,
      },
      export: {
        summary: "Print the users and roles as YAML, without passwords",
        examples: ["walnut auth export --cluster-dir prod > users.yaml"],
        arguments: {},
        flags: ANY_CLUSTER,
        load: async () => (await import("../../../tools/import/command/users-file.ts")).authExport,
      },
      import: {
        summary: "Make the users and roles of a cluster equal to a file",
        examples: ["walnut auth import users.yaml --prune --dry-run --cluster-dir prod"],
        arguments: USERS_FILE,
        flags: {
          "--dry-run": "print the plan and its fingerprint, and write nothing",
          "--fingerprint <value>":
            "write only if the plan is still the one for which --dry-run printed this",
          "--prune": "also delete the users and roles that the file lacks",
          ...ANY_CLUSTER,
        },
        notes: `It grants before it revokes. It never changes a password, and takes no access away from root or from its caller.
A user that it creates has no password, and logs in with a certificate.`,
        load: async () => (await import("../../../tools/import/command/users-file.ts")).authImport,
      },
      diff: {
        summary: "Show how the users and roles of a cluster differ from a file",
        examples: ["walnut auth diff users.yaml --cluster-dir prod"],
        arguments: USERS_FILE,
        flags: ANY_CLUSTER,
        notes: `Exit codes, as for diff(1):
  0  no difference
  1  the users or the roles differ
  2  the command failed`,
        exitCodeOfFailure: 2,
        load: async () => (await import("../../../tools/import/command/users-file.ts")).authDiff,
      },
    },
  },
  user: {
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
        load: async () => (await import("../../../cli/etcdctl/auth/user.ts")).userAdd,
      },
      delete: {
        summary: "Delete a user",
        examples: ["walnut user delete alice"],
        usage: "<user name> [options]",
        load: async () => (await import("../../../cli/etcdctl/auth/user.ts")).userDelete,
      },
      get: {
        summary: "Show the roles of a user",
        examples: ["walnut user get alice", "walnut user get alice --detail"],
        usage: "<user name> [options]",
        flags: { "--detail": "show the permissions of the user's roles" },
        load: async () => (await import("../../../cli/etcdctl/auth/user.ts")).userGet,
      },
      list: {
        summary: "List all users",
        examples: ["walnut user list"],
        usage: "[options]",
        load: async () => (await import("../../../cli/etcdctl/auth/user.ts")).userList,
      },
      passwd: {
        summary: "Change the password of a user",
        examples: ["walnut user passwd alice"],
        usage: "<user name> [options]",
        flags: PASSWORD_PROMPT,
        load: async () => (await import("../../../cli/etcdctl/auth/user.ts")).userPasswd,
      },
      "grant-role": {
        summary: "Grant a role to a user",
        examples: ["walnut user grant-role alice reader"],
        usage: "<user name> <role name> [options]",
        load: async () => (await import("../../../cli/etcdctl/auth/user.ts")).userGrantRole,
      },
      "revoke-role": {
        summary: "Revoke a role from a user",
        examples: ["walnut user revoke-role alice reader"],
        usage: "<user name> <role name> [options]",
        load: async () => (await import("../../../cli/etcdctl/auth/user.ts")).userRevokeRole,
      },
    },
  },
  role: {
    summary: "Manage roles and their permissions",
    commands: {
      add: {
        summary: "Add a role",
        examples: ["walnut role add reader"],
        usage: "<role name> [options]",
        load: async () => (await import("../../../cli/etcdctl/auth/role.ts")).roleAdd,
      },
      delete: {
        summary: "Delete a role",
        examples: ["walnut role delete reader"],
        usage: "<role name> [options]",
        load: async () => (await import("../../../cli/etcdctl/auth/role.ts")).roleDelete,
      },
      get: {
        summary: "Show the permissions of a role",
        examples: ["walnut role get reader"],
        usage: "<role name> [options]",
        load: async () => (await import("../../../cli/etcdctl/auth/role.ts")).roleGet,
      },
      list: {
        summary: "List all roles",
        examples: ["walnut role list"],
        usage: "[options]",
        load: async () => (await import("../../../cli/etcdctl/auth/role.ts")).roleList,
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
        load: async () => (await import("../../../cli/etcdctl/auth/role.ts")).roleGrantPermission,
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
        load: async () => (await import("../../../cli/etcdctl/auth/role.ts")).roleRevokePermission,
      },
    },
  },
} as const satisfies Entries;
