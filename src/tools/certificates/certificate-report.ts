/** Tells the operator how to use a new client certificate, and what else to take care of. */
import type { X509Certificate } from "node:crypto";
import { shellPath, shellWord } from "../../base/display/shell-word.ts";
import { serialOf } from "../../net/tls/revocation/revocation-list.ts";
import type { IssuedCertificate } from "../../config/cluster-dir/issued.ts";
import type { ClientUser, Rights } from "./client-user.ts";

/** The flags of `walnut certificate`. */
export interface CertificateFlags extends Rights {
  readonly clusterDir?: string;
  /** The directory to write. By default it has the name of the user. */
  readonly output?: string;
  /** The name of a Kubernetes Secret to print, instead of writing a directory. */
  readonly secret?: string;
  /** Accepts a prefix that does not end with a separator. */
  readonly allowOpenPrefix?: boolean;
  /** Issues the certificate for etcd's JSON gateway, where the user logs in with a password. */
  readonly gateway?: boolean;
  /** Writes the files for an etcd that replaces a member, instead of those for an application. */
  readonly etcdMember?: boolean;
  /** The lifetime of the certificate in milliseconds. */
  readonly validFor?: number;
  /** Accepts an output directory that is not empty. */
  readonly force?: boolean;
}

/** What the command has found while it issued a client certificate. */
interface CertificateOutcome {
  readonly name: string;
  readonly flags: CertificateFlags;
  readonly user: ClientUser;
  /** The certificate whose file was overwritten, if it still works. */
  readonly replacedCertificate: X509Certificate | undefined;
  /** The user's certificates that were on record before. */
  readonly earlierCertificates: readonly IssuedCertificate[];
  /** Sentences about the user's prefixes that other users can access, too. */
  readonly overlaps: readonly string[];
  /** Whether a replacement of the client authority has begun, and is not finished. */
  readonly hasNewAuthority: boolean;
}

/** Returns lines with example commands that use, and that revoke, the written files. */
export function describeUsage(
  name: string,
  flags: CertificateFlags,
  endpoints: readonly string[],
): string[] {
  const output = flags.output || name;
  const pathOf = (file: string): string => shellPath(`${output}/${file}`);
  const tlsFlags = `--cacert ${pathOf("ca.pem")} --cert ${pathOf("cert.pem")} --key ${pathOf("key.pem")}`;

  const dirFlag = clusterDirFlagOf(flags);
  const deletionHint =
    name === "root" ? "" : ` \`walnut user delete ${name}${dirFlag}\` withdraws its access.`;
  const revocationLine = `\`walnut authority revoke ${pathOf("cert.pem")}${dirFlag}\` revokes this certificate.${deletionHint}`;

  if (flags.gateway === true) {
    const loginBody = `'{"name":"${name}","password":"'"$(cat ${pathOf("password")})"'"}'`;
    return [
      "The client needs the three PEM files, the user's name and its password. curl logs in like this:",
      `  curl ${tlsFlags} ${shellWord(`${endpoints[0]}/v3/auth/authenticate`)} -d ${loginBody}`,
      "It then sends the token in the header Authorization.",
      "In Patroni's section etcd3, set protocol: https, cacert, cert, key, username, password and use_proxies: true.",
      revocationLine,
    ];
  }

  const prefix = flags.readwrite?.[0] ?? flags.read?.[0];
  const command = prefix === undefined ? "member list" : `get --prefix -- ${shellWord(prefix)}`;
  return [
    "Walnut's commands take the whole directory, as this flag or as ETCDCTL_CLUSTER_DIR:",
    `  walnut --cluster-dir ${shellPath(output)} ${command}`,
    "Any gRPC client of etcd can use its files. For example:",
    `  etcdctl --endpoints ${shellWord(endpoints.join(","))} ${tlsFlags} ${command}`,
    "Clients of the JSON gateway, such as Patroni and curl, can use them too. etcd's gateway needs a user that was made with --gateway.",
    revocationLine,
  ];
}

/** Returns the notes about what the operator may not expect. */
export function notesOnCertificate(outcome: CertificateOutcome): string[] {
  const { name, flags, user } = outcome;
  const notes: string[] = [];

  const earlierNote = maybeNoteOnEarlierCertificates(outcome);
  if (earlierNote !== undefined) notes.push(earlierNote);
  notes.push(...outcome.overlaps);

  if (flags.gateway === true && !user.isNew) {
    notes.push(`the password of ${name} is unchanged; \`walnut user passwd\` sets another`);
  }
  if (outcome.hasNewAuthority) {
    notes.push(
      "the new authority has signed this certificate. It works once all members have the changed cluster directory",
    );
  }
  if (!user.isAuthEnabled) {
    notes.push(
      "authentication is disabled, so each certificate can read and change all keys. `walnut doctor` says how to enable it",
    );
  }
  return notes;
}

/** A new certificate revokes no older certificate. Returns a note if an older one may still work. */
function maybeNoteOnEarlierCertificates(outcome: CertificateOutcome): string | undefined {
  const { name, flags, user, replacedCertificate, earlierCertificates } = outcome;
  const dirFlag = clusterDirFlagOf(flags);
  if (replacedCertificate !== undefined) {
    return (
      "the replaced certificate still works. When no client uses it, revoke it with " +
      `\`walnut authority revoke ${serialOf(replacedCertificate)}${dirFlag}\``
    );
  }
  if (earlierCertificates.some(({ state }) => state === "valid")) {
    return `earlier certificates of ${name} still work. \`walnut authority list${dirFlag}\` shows them, and \`walnut authority revoke\` revokes one`;
  }
  if (user.isNew && earlierCertificates.some(({ state }) => state === "revoked")) {
    return `the revoked certificates of ${name} work again on a member that lacks the revocation list. \`walnut doctor${dirFlag}\` names such members`;
  }
  // The user existed before, so it may have certificates that were never recorded.
  if (!user.isNew && earlierCertificates.length === 0) {
    return `if ${name} has earlier certificates, they still work. \`walnut authority revoke\` revokes one by its file`;
  }
  return undefined;
}

/** Repeats the command's `--cluster-dir` for an example, after a space. Empty without that flag. */
export function clusterDirFlagOf({ clusterDir }: CertificateFlags): string {
  return clusterDir === undefined ? "" : ` --cluster-dir ${shellPath(clusterDir)}`;
}
