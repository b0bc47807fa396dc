/**
 * `walnut authority list` and `walnut authority revoke`, which show and revoke the client
 * certificates of a cluster directory. Both work on files alone, and need no running member.
 */
import type { X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { shellPath } from "../../base/display/shell-word.ts";
import { describeError } from "../../base/errors.ts";
import { serialOf } from "../../net/tls/revocation/revocation-list.ts";
import type { OwnContext } from "../../cli/command/command.ts";
import { cleanEnvironment } from "../../config/environment/environment.ts";
import { note, print } from "../../cli/print/print.ts";
import { ClusterDir } from "../../config/cluster-dir/cluster-dir.ts";
import {
  isMemberSubject,
  issuedBy,
  type IssuedCertificate,
  type IssuedRecord,
  maybeIssuedBy,
  readIssuedRecords,
  revocationListWith,
  revokedIn,
  userOf,
} from "../../config/cluster-dir/issued.ts";
import {
  ClusterDirError,
  FILES,
  mustClusterDir,
  rejectCommand,
} from "../../config/cluster-dir/layout.ts";
import { lockDirectory } from "./lock-directory.ts";
import { recordIssued } from "./record-issued.ts";
import { writeFiles } from "./write-files.ts";

/** The widths of the columns of `walnut authority list`. The last column is not padded. */
const COLUMN_WIDTHS = [32, 9, 20, 20, 0];

interface RevokeFlags {
  readonly clusterDir?: string;
  /** Accepts a serial number that the record of issued certificates does not have. */
  readonly force?: boolean;
}

/** A certificate to revoke. If the user has given only its serial number, that is all it has. */
interface RevocationTarget {
  readonly serial: string;
  readonly certificate?: X509Certificate;
}

/**
 * Prints the certificates that the directory has recorded or revoked.
 *
 * @throws ClusterDirError, TlsError
 */
export async function authorityList(
  _context: OwnContext,
  _args: [],
  flags: { clusterDir?: string },
): Promise<void> {
  const directory = new ClusterDir(mustClusterDir(flags.clusterDir, cleanEnvironment()));
  const certificates = issuedBy(directory);
  const recordedSerials = new Set(certificates.map(({ serial }) => serial));
  const unrecordedSerials = [...revokedIn(directory)].filter(
    (serial) => !recordedSerials.has(serial),
  );

  const rows = [
    ["SERIAL", "STATE", "ISSUED", "EXPIRES", "SUBJECT"],
    ...unrecordedSerials.map((serial) => [serial, "revoked", "-", "-", "-"]),
    ...certificates.map(({ serial, state, issuedAt, notAfter, subject }) => [
      serial,
      state,
      issuedAt,
      notAfter,
      subject,
    ]),
  ];
  const formatRow = (row: readonly string[]): string =>
    row.map((cell, column) => cell.padEnd(COLUMN_WIDTHS[column]!)).join("  ");
  print(...rows.map(formatRow));
  note(
    "if an earlier release or another copy of the directory has issued a certificate, it is not listed. " +
      "To revoke it, give its file to `walnut authority revoke`",
  );
}

/**
 * Adds certificates to the revocation list.
 *
 * @param words the serial numbers or the files of the certificates
 * @throws ClusterDirError, TlsError. The revocation list is unchanged then.
 */
export async function authorityRevoke(
  { rejectUrl }: OwnContext,
  words: string[],
  flags: RevokeFlags,
): Promise<void> {
  for (const word of words) rejectUrl("<certificates>", word);
  const givenPath = mustClusterDir(flags.clusterDir, cleanEnvironment());
  const directory = new ClusterDir(givenPath);
  await lockDirectory(directory.path);

  // 1. Check all arguments before anything is written.
  const records = readIssuedRecords(directory);
  const targets = words.map((word) =>
    existsSync(word) ? targetOfFile(directory, word) : targetOfSerial(word, records, flags),
  );
  const serials = new Set(targets.map(({ serial }) => serial));

  // 2. Write the list. Record the certificates that came as files, which the record may lack.
  const addedSerials = serials.difference(revokedIn(directory));
  if (addedSerials.size > 0) {
    await writeFiles(directory.path, {
      [FILES.revoked]: revocationListWith(directory, [...serials]),
    });
  }
  for (const { certificate } of targets) {
    if (certificate !== undefined) recordIssued(directory, certificate);
  }

  // 3. Report the result, and what the revocation does not cover.
  const certificates = issuedBy(directory);
  for (const serial of serials) {
    const subject = certificates.find((issued) => issued.serial === serial)?.subject;
    const label = subject === undefined ? serial : `${serial} (${subject})`;
    print(
      addedSerials.has(serial)
        ? `Added ${label} to the revocation list in ${givenPath}.`
        : `The revocation list in ${givenPath} already has ${label}.`,
    );
  }
  print(
    "",
    "1. Copy the directory to each machine, and to your copy off the machines. A member needs no restart, and closes the certificate's connections.",
    `2. Check the result with \`walnut doctor --cluster-dir ${shellPath(givenPath)}\`. It warns of each member that lacks the list.`,
    "3. If the client's password has leaked too, change it with `walnut user passwd`.",
  );

  const revokesEtcdMember = certificates.some(
    ({ serial, subject }) => serials.has(serial) && isMemberSubject(subject),
  );
  if (revokesEtcdMember) {
    note(
      "this etcd member's peer-cert.pem and peer-client-cert.pem stay valid, and give access to all data. " +
        `To end them, replace the peer authority: \`walnut authority add --only peer --cluster-dir ${shellPath(givenPath)}\``,
    );
  }
  for (const user of lockedOutUsers(certificates, addedSerials)) {
    note(
      `this directory knows no other valid certificate of ${user}. If that client still needs access, issue one with \`walnut certificate\``,
    );
  }
}

/** Reads a certificate from a file, and checks that it is a client certificate of the directory. */
function targetOfFile(directory: ClusterDir, path: string): RevocationTarget {
  let certificate: X509Certificate | undefined;
  try {
    certificate = maybeIssuedBy(directory, path);
  } catch (error) {
    if (error instanceof ClusterDirError) throw error;
    rejectCommand(
      `no certificate can be read from ${path} (${describeError(error)}): give the client's cert.pem`,
    );
  }

  if (certificate === undefined) {
    const advice =
      "give the client's cert.pem. Only `walnut authority add` replaces an authority or a peer certificate";
    rejectCommand(`${path} is not a client certificate of ${directory.path}: ${advice}`);
  }
  return { serial: serialOf(certificate), certificate };
}

/**
 * Parses a serial number in hexadecimal, with or without colons. Without `--force`, the record must
 * have that number, so that revoking a mistyped number does not look like a success.
 */
function targetOfSerial(
  word: string,
  records: readonly IssuedRecord[],
  { force }: RevokeFlags,
): RevocationTarget {
  const digits = word.replaceAll(":", "").toLowerCase();
  const serial = /^(?:00)*((?:[\da-f]{2}){1,20})$/.exec(digits)?.[1];
  if (serial === undefined) {
    rejectCommand(
      `"${word}" is neither a file nor a serial number: \`walnut authority list\` shows the numbers`,
    );
  }

  if (!force && !records.some((record) => record.serial === serial)) {
    rejectCommand(
      `\`walnut authority list\` has no certificate ${serial}: check the number, give its file, or add --force`,
    );
  }
  return { serial };
}

/** Returns the users who have just lost a certificate, and have no valid certificate on record. */
function lockedOutUsers(
  certificates: readonly IssuedCertificate[],
  addedSerials: ReadonlySet<string>,
): Set<string> {
  const affectedUsers = new Set<string>();
  const usersWithAccess = new Set<string>();
  for (const { serial, subject, state } of certificates) {
    const user = userOf(subject);
    if (user === undefined || isMemberSubject(subject)) continue;
    if (addedSerials.has(serial)) affectedUsers.add(user);
    if (state === "valid") usersWithAccess.add(user);
  }
  return affectedUsers.difference(usersWithAccess);
}
