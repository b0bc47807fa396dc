/** The command table's entries for `init`, `certificate` and `authority`, with flags and help. */
import { ETCD_VERSIONS } from "../../base/versions/server.ts";
import type { Entry, Flags } from "../../cli/command/command.ts";
import { collectGrants, parseValidity } from "../../cli/command/flag-values.ts";
import { CONNECTION, CLUSTER_DIR, endpointsFlag } from "../../cli/command/shared-flags.ts";
import { PORTS, SECRETS } from "../../config/cluster-dir/layout.ts";

const EMULATE = {
  "--emulate <version>": {
    help: `the version of etcd that the cluster acts as: ${ETCD_VERSIONS.join(", ")}`,
    choices: ETCD_VERSIONS,
  },
} satisfies Flags;

/** `--endpoints` for a command that works on the cluster of a cluster directory. */
const OWN_ENDPOINTS = {
  "--endpoints <urls>": endpointsFlag(
    "comma-separated URLs of the cluster; by default those of --cluster-dir",
  ),
} satisfies Flags;

export const INIT_ENTRY = {
  summary: "Create the certificate authorities and settings for a secure cluster, in one directory",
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
  load: async () => (await import("./init.ts")).init,
} as const satisfies Entry;

export const CERTIFICATE_ENTRY = {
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
  load: async () => (await import("./certificate.ts")).certificate,
} as const satisfies Entry;

export const AUTHORITY_ENTRY = {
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
      load: async () => (await import("./authority.ts")).authorityAdd,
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
      load: async () => (await import("./authority.ts")).authoritySwitch,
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
      load: async () => (await import("./authority.ts")).authorityRemove,
    },
    list: {
      summary: "List the certificates that were issued to clients",
      examples: ["walnut authority list --cluster-dir prod"],
      arguments: {},
      flags: CLUSTER_DIR,
      load: async () => (await import("./revocation.ts")).authorityList,
    },
    revoke: {
      summary: "Revoke a client's certificate, and keep its user",
      examples: ["walnut authority revoke shop/cert.pem --cluster-dir prod"],
      arguments: { "<certificates...>": "the file of each certificate, or its serial number" },
      flags: {
        "--force": "accept a serial number that `walnut authority list` does not show",
        ...CLUSTER_DIR,
      },
      load: async () => (await import("./revocation.ts")).authorityRevoke,
    },
  },
} as const satisfies Entry;
