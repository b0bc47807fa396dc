/** The command table's entry for `make-mirror`, with flags and help. */
import type { Entry } from "../../command/command.ts";
import { integerFlag } from "../../command/shared-flags.ts";

export const MAKE_MIRROR_ENTRY = {
  summary: "Copy keys to another cluster and keep them up to date",
  examples: [
    "walnut make-mirror other.example.com:2379 --prefix=app/",
    "walnut make-mirror other.example.com:2379 --prefix=app/ --dest-prefix=copy/",
  ],
  usage: "[options] <destination>",
  flags: {
    "--prefix <prefix>": { help: "copy only the keys with this prefix", default: "" },
    "--dest-prefix <prefix>": {
      help: "replace the prefix with this one at the destination",
      default: "",
    },
    "--no-dest-prefix": "remove the prefix at the destination",
    "--rev <revision>": integerFlag(
      "copy only the changes from this revision on; 0 copies all keys first",
    ),
    "--max-txn-ops <count>": integerFlag(
      "maximum number of changes in a transaction at the destination",
      128,
    ),
    "--dest-cert <file>": {
      help: "path of the client certificate for the destination",
      default: "",
    },
    "--dest-key <file>": { help: "path of the private key of --dest-cert", default: "" },
    "--dest-cacert <file>": {
      help: "path of the CA certificates that the destination is verified against",
      default: "",
    },
    "--dest-insecure-transport": {
      help: "do not use TLS for a destination without https:// (default true)",
      isOnByDefault: true,
    },
    "--dest-user <user>": {
      help: "user name at the destination, or USER:PASSWORD",
      default: "",
    },
    "--dest-password <password>": {
      help: "password at the destination, if --dest-user contains none",
      default: "",
    },
  },
  load: async () => (await import("./make-mirror.ts")).makeMirror,
} as const satisfies Entry;
