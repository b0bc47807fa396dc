/**
 * Maps the keys of etcd's configuration file to the flags that they set.
 *
 * Most keys stand at the top of the file, and are the name of their flag. This file lists the
 * exceptions: the keys in nested mappings, which are called sections here, and the keys that have
 * no flag of the same name.
 */
import { flagDescription, type FlagName, isFlagName } from "../flags.ts";

/** A key that etcd knows, but that has no flag and no effect in Walnut. */
class IgnoredKey {
  /** Why the key has no effect, as the warning says it. */
  readonly reason: string;

  constructor(reason: string) {
    this.reason = reason;
  }
}

/** The keys of a mapping. Each key sets a flag, contains a further mapping, or is ignored. */
export interface Section {
  readonly [key: string]: FlagName | Section | IgnoredKey;
}

/** What a key of the file stands for. */
type KeyMeaning =
  | { readonly kind: "flag"; readonly name: FlagName }
  | { readonly kind: "section"; readonly section: Section }
  | { readonly kind: "ignored"; readonly reason: string }
  | { readonly kind: "unknown" };

const NO_SIZE_LIMIT = new IgnoredKey(
  "the messages of the discovery service are small; leave it out",
);

/** The keys at the top of the file whose value is a mapping. */
const SECTIONS: Readonly<Record<string, Section>> = {
  "client-transport-security": {
    "cert-file": "cert-file",
    "key-file": "key-file",
    "client-cert-file": "client-cert-file",
    "client-key-file": "client-key-file",
    "client-cert-auth": "client-cert-auth",
    "trusted-ca-file": "trusted-ca-file",
    "auto-tls": "auto-tls",
    "allowed-cn": "client-cert-allowed-cn",
    "allowed-hostname": "client-cert-allowed-hostname",
    "skip-client-san-verification": new IgnoredKey(
      "the address of a client is never compared with its certificate",
    ),
  },
  "peer-transport-security": {
    "cert-file": "peer-cert-file",
    "key-file": "peer-key-file",
    "client-cert-file": "peer-client-cert-file",
    "client-key-file": "peer-client-key-file",
    "client-cert-auth": "peer-client-cert-auth",
    "trusted-ca-file": "peer-trusted-ca-file",
    "auto-tls": "peer-auto-tls",
    "allowed-cn": "peer-cert-allowed-cn",
    "allowed-hostname": "peer-cert-allowed-hostname",
    "skip-client-san-verification": "peer-skip-client-san-verification",
  },
  "socket-options": { "reuse-port": "socket-reuse-port", "reuse-address": "socket-reuse-address" },
  "discovery-config": {
    token: "discovery-token",
    client: {
      endpoints: "discovery-endpoints",
      "dial-timeout": "discovery-dial-timeout",
      "request-timeout": "discovery-request-timeout",
      "keepalive-time": "discovery-keepalive-time",
      "keepalive-timeout": "discovery-keepalive-timeout",
      "max-request-bytes": NO_SIZE_LIMIT,
      "max-recv-bytes": NO_SIZE_LIMIT,
      secure: {
        cert: "discovery-cert",
        key: "discovery-key",
        cacert: "discovery-cacert",
        "server-name": "discovery-server-name",
        "insecure-transport": "discovery-insecure-transport",
        "insecure-skip-tls-verify": "discovery-insecure-skip-tls-verify",
      },
      auth: {
        username: "discovery-user",
        password: "discovery-password",
        token: new IgnoredKey(
          "a token cannot be used for the discovery service; set username and password, or a certificate",
        ),
      },
    },
  },
};

/** The keys at the top of the file that are not the name of a flag. */
const TOP_LEVEL: Section = {
  ...SECTIONS,
  "experimental-snapshot-catch-up-entries": "experimental-snapshot-catchup-entries",
  "grpc-additional-server-options": new IgnoredKey(
    "these are options of Go programs that embed etcd; leave it out",
  ),
};

/** The flags that a file can set only in a section. Their own names are not keys of the file. */
const SECTION_FLAGS: ReadonlySet<FlagName> = new Set(flagsIn(SECTIONS));

/**
 * Looks up a key, in any letter case.
 *
 * @param section the section that contains the key; by default the top of the file
 */
export function meaningOfKey(writtenKey: string, section = TOP_LEVEL): KeyMeaning {
  const key = writtenKey.toLowerCase();
  if (Object.hasOwn(section, key)) {
    const entry = section[key]!;
    if (typeof entry === "string") return { kind: "flag", name: entry };
    if (entry instanceof IgnoredKey) return { kind: "ignored", reason: entry.reason };
    return { kind: "section", section: entry };
  }

  if (section !== TOP_LEVEL || !isFlagName(key)) return { kind: "unknown" };
  // A flag of the kind `ignored` is from etcd's releases before 2.0. Unlike an `IgnoredKey`, it is
  // no key of the file.
  const isKeyOfFile = !SECTION_FLAGS.has(key) && flagDescription(key).kind !== "ignored";
  return isKeyOfFile ? { kind: "flag", name: key } : { kind: "unknown" };
}

/**
 * Returns the key that sets a flag. A key in a section is preceded by the keys of its sections, as
 * in `peer-transport-security.cert-file`.
 */
export function keyOfFlag(name: FlagName, section: Section = SECTIONS): string {
  for (const [key, entry] of Object.entries(section)) {
    if (entry === name) return key;
    if (isSection(entry) && flagsIn(entry).includes(name)) {
      return `${key}.${keyOfFlag(name, entry)}`;
    }
  }
  return name;
}

/** Returns the keys of a section. For the top of the file, it leaves out the names of flags. */
export function keysOf(section = TOP_LEVEL): string[] {
  return Object.keys(section);
}

/** Removes the `--`, `ETCD_` or `WALNUT_` of a key that was written like a flag or a variable. */
export function withoutKeyPrefix(key: string): string {
  return key.replace(/^(--|etcd[-_]|walnut[-_])/i, "");
}

/** Returns the flags that the keys of a section set, including those of its nested sections. */
function flagsIn(section: Section): FlagName[] {
  return Object.values(section).flatMap((entry) => {
    if (typeof entry === "string") return [entry];
    return isSection(entry) ? flagsIn(entry) : [];
  });
}

function isSection(entry: Section[string]): entry is Section {
  return typeof entry !== "string" && !(entry instanceof IgnoredKey);
}
