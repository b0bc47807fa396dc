/**
 * The client certificates that a cluster directory has issued, and those that it has revoked:
 * `walnut authority list` and `walnut authority revoke`.
 *
 * Members read only the revocation list. The list of issued certificates is a record for the
 * operator, with a JSON object in each line.
 */
import { X509Certificate } from "node:crypto";
import { appendFileSync, existsSync } from "node:fs";
import { describeError } from "../../base/errors.ts";
import {
  type FileLimit,
  PEM_FILE,
  readLimitedFile,
  REVOCATION_FILE,
} from "../../base/platform/node/limited-file.ts";
import { fieldsOf, maybeJson, textOf } from "../../base/input/json.ts";
import { wallNow } from "../../base/platform/node/real-time.ts";
import { shellPath } from "../../base/display/shell-word.ts";
import { MEMBER_NAME } from "../../net/tls/authority.ts";
import { summaryOf } from "../../net/tls/certificate-summary.ts";
import { TlsError } from "../../net/tls/errors.ts";
import { revokedSerials, serialOf, withRevoked } from "../../net/tls/revocation/revocation-list.ts";
import { pemBlocks } from "../../net/tls/x509/pem.ts";
import type { OwnContext } from "../command-line/command.ts";
import { cleanEnvironment } from "../environment.ts";
import { note, print } from "../print/print.ts";
import { ClusterDir } from "./cluster-dir.ts";
import { ClusterDirError, FILES, mustClusterDir, refuse } from "./layout.ts";
import { lockFolder } from "./lock-folder.ts";
import { writeFiles } from "./write-files.ts";

/** The list grows with each certificate, as the revocation list can. */
const ISSUED_FILE: FileLimit = { ...REVOCATION_FILE, kind: "the list of issued certificates" };

export interface IssuedFlags {
  readonly clusterDir?: string;
  readonly force?: boolean;
}

/** Times are in ISO 8601. `issuedAt` is "-" for a certificate that was recorded later. */
type Issued = Readonly<Record<(typeof FIELDS)[number], string>>;
const FIELDS = ["serial", "subject", "issuer", "issuedAt", "notAfter"] as const;
type State = "valid" | "expired" | "revoked" | "untrusted";

/**
 * Adds a certificate to the record. A folder may be read-only, so a failure is only a note. @param
 * issuedAt milliseconds since 1970
 */
export function recordIssued(
  folder: ClusterDir,
  certificate: X509Certificate,
  issuedAt?: number,
): void {
  const { subject, issuer, notAfter } = summaryOf(certificate);
  const serial = serialOf(certificate);
  const time = issuedAt === undefined ? "-" : new Date(issuedAt).toISOString().replace(/\.\d+/, "");
  const row: Issued = { serial, subject, issuer, issuedAt: time, notAfter };
  try {
    appendFileSync(folder.pathOf(FILES.issued), `${JSON.stringify(row)}\n`, { mode: 0o644 });
  } catch (error) {
    note(
      `\`walnut authority list\` will not show the certificate ${serial}: ${describeError(error)}`,
    );
  }
}

/**
 * The certificate in a file, if the client authority has issued it. @throws Error if the file
 * cannot be read or has no certificate
 */
export function maybeIssuedBy(folder: ClusterDir, path: string): X509Certificate | undefined {
  const certificate = new X509Certificate(readLimitedFile(path, PEM_FILE));
  return !certificate.ca && trustedOf(folder).some((each) => certificate.verify(each.publicKey))
    ? certificate
    : undefined;
}

/**
 * The serial numbers in the folder's revocation list; none if it has no list. @throws
 * ClusterDirError
 */
export function revokedIn(folder: ClusterDir): ReadonlySet<string> {
  const list = maybeList(folder);
  try {
    return list === undefined ? new Set() : revokedSerials(list);
  } catch (cause) {
    if (!(cause instanceof TlsError)) throw cause;
    const detail = `${folder.pathOf(FILES.revoked)} is damaged (${cause.detail}): copy it again from another machine`;
    throw new ClusterDirError("CLUSTER_DIR_INVALID", detail, { cause });
  }
}

/**
 * Like `revokedIn`, but a damaged list counts as empty, because `walnut doctor` must work with a
 * damaged folder.
 */
export function readableRevocations(folder: ClusterDir): string[] {
  try {
    return [...revokedIn(folder)];
  } catch (error) {
    if (!(error instanceof ClusterDirError)) throw error;
    return [];
  }
}

/**
 * The revocation list with further serial numbers, signed by the client authority. @throws
 * ClusterDirError, TlsError
 */
export function listWith(folder: ClusterDir, serials: readonly string[]): Uint8Array {
  const revoked = revokedIn(folder);
  const added = [...new Set(serials)].filter((serial) => !revoked.has(serial));
  return withRevoked(maybeList(folder), added, folder.authorities("client").signer, wallNow());
}

/** The recorded certificates, each with its state. @throws ClusterDirError */
export function issuedBy(folder: ClusterDir): (Issued & { readonly state: State })[] {
  const revoked = revokedIn(folder);
  const issuers = trustedOf(folder).map((each) => summaryOf(each).subject);
  const stateOf = ({ serial, issuer, notAfter }: Issued): State => {
    if (revoked.has(serial)) return "revoked";
    if (!issuers.includes(issuer)) return "untrusted";
    return Date.parse(notAfter) < wallNow() ? "expired" : "valid";
  };
  return readIssued(folder).map((each) => ({ ...each, state: stateOf(each) }));
}

/** The user that a subject names. A certificate for etcd's gateway has it as its organization. */
export const userOf = (subject: string): string | undefined =>
  (/(?:^|, ?)CN=([^,]+)/.exec(subject) ?? /^O=([^,]+)$/.exec(subject))?.[1];

/** @throws ClusterDirError, TlsError */
export async function authorityList(
  _context: OwnContext,
  _args: [],
  flags: { clusterDir?: string },
): Promise<void> {
  const folder = new ClusterDir(mustClusterDir(flags.clusterDir, cleanEnvironment()));
  const [issued, revoked] = [issuedBy(folder), revokedIn(folder)];
  const unlisted = [...revoked].filter((serial) => !issued.some((each) => each.serial === serial));
  const rows = [
    ["SERIAL", "STATE", "ISSUED", "EXPIRES", "SUBJECT"],
    ...unlisted.map((serial) => [serial, "revoked", "-", "-", "-"]),
    ...issued.map((each) => [each.serial, each.state, each.issuedAt, each.notAfter, each.subject]),
  ];
  const widths = [32, 9, 20, 20, 0];
  print(...rows.map((row) => row.map((cell, i) => cell.padEnd(widths[i]!)).join("  ")));
  note(
    "if an earlier release or another copy of the folder has issued a certificate, it is not listed. " +
      "To revoke it, give its file to `walnut authority revoke`",
  );
}

/**
 * @param words serial numbers and files @throws ClusterDirError, TlsError; the revocation list is
 *   unchanged then
 */
export async function authorityRevoke(
  { rejectUrl }: OwnContext,
  words: string[],
  flags: IssuedFlags,
): Promise<void> {
  for (const word of words) rejectUrl("<certificates>", word);
  const dir = mustClusterDir(flags.clusterDir, cleanEnvironment());
  const folder = new ClusterDir(dir);
  await lockFolder(folder.path);
  const issued = readIssued(folder);
  const given = words.map((word) =>
    existsSync(word) ? mustBeIssued(folder, word) : mustBeSerial(word, issued, flags),
  );
  const serials = given.map((each) => (typeof each === "string" ? each : serialOf(each)));
  const before = revokedIn(folder);
  const added = new Set(serials.filter((serial) => !before.has(serial)));
  if (added.size > 0) await writeFiles(folder.path, { [FILES.revoked]: listWith(folder, serials) });
  for (const each of given) if (typeof each !== "string") recordIssued(folder, each);
  const all = issuedBy(folder);
  const subjects = new Map(all.map(({ serial, subject }) => [serial, ` (${subject})`]));
  const lineOf = (serial: string): string =>
    added.has(serial)
      ? `Added ${serial}${subjects.get(serial) ?? ""} to the revocation list in ${dir}.`
      : `The revocation list in ${dir} already has ${serial}${subjects.get(serial) ?? ""}.`;
  print(
    ...[...new Set(serials)].map(lineOf),
    "",
    "1. Copy the folder to each machine, and to your copy off the machines. A member needs no restart, and closes the certificate's connections.",
    `2. Check the result with \`walnut doctor --cluster-dir ${shellPath(dir)}\`. It warns of each member that lacks the list.`,
    "3. If the client's password has leaked too, change it with `walnut user passwd`.",
  );
  if (
    all.some(({ serial, subject }) => serials.includes(serial) && userOf(subject) === MEMBER_NAME)
  ) {
    note(
      "this etcd member's peer-cert.pem and peer-client-cert.pem stay valid, and give access to all data. " +
        `To end them, replace the peer authority: \`walnut authority add --only peer --cluster-dir ${shellPath(dir)}\``,
    );
  }
  const users = new Set(
    all.flatMap(({ serial, subject }) => (added.has(serial) && userOf(subject)) || []),
  );
  for (const { state, subject } of all) if (state === "valid") users.delete(userOf(subject) ?? "");
  users.delete(MEMBER_NAME);
  for (const user of users) {
    note(
      `this folder knows no other valid certificate of ${user}. If that client should go on, issue one with \`walnut certificate\``,
    );
  }
}

function mustBeIssued(folder: ClusterDir, path: string): X509Certificate {
  let certificate;
  try {
    certificate = maybeIssuedBy(folder, path);
  } catch (error) {
    if (error instanceof ClusterDirError) throw error;
    refuse(
      `no certificate can be read from ${path} (${describeError(error)}): give the client's cert.pem`,
    );
  }
  const wayOut =
    "give the client's cert.pem. Only `walnut authority add` replaces an authority or a peer certificate";
  return certificate ?? refuse(`${path} is not a client certificate of ${folder.path}: ${wayOut}`);
}

/** A mistyped number must not look like a success. */
function mustBeSerial(word: string, issued: readonly Issued[], { force }: IssuedFlags): string {
  const serial = /^(?:00)*((?:[\da-f]{2}){1,20})$/.exec(
    word.replaceAll(":", "").toLowerCase(),
  )?.[1];
  if (serial === undefined) {
    return refuse(
      `"${word}" is neither a file nor a serial number: \`walnut authority list\` shows the numbers`,
    );
  }
  if (!force && !issued.some((each) => each.serial === serial)) {
    refuse(
      `\`walnut authority list\` has no certificate ${serial}: check the number, give its file, or add --force`,
    );
  }
  return serial;
}

const trustedOf = (folder: ClusterDir): X509Certificate[] =>
  pemBlocks(folder.read(FILES.client.certificates)).map(({ bytes }) => new X509Certificate(bytes));

const maybeList = (folder: ClusterDir): Buffer | undefined =>
  existsSync(folder.pathOf(FILES.revoked))
    ? folder.read(FILES.revoked, REVOCATION_FILE)
    : undefined;

/** The first record of each certificate. A line that a crash has cut is skipped. */
function readIssued(folder: ClusterDir): Issued[] {
  const text = existsSync(folder.pathOf(FILES.issued))
    ? folder.read(FILES.issued, ISSUED_FILE).toString()
    : "";
  const bySerial = new Map<string, Issued>();
  for (const fields of text.split("\n").map((line) => fieldsOf(maybeJson(line)))) {
    const row = Object.fromEntries(
      FIELDS.map((name) => [name, textOf(fields[name]) ?? "-"]),
    ) as Issued;
    if (row.serial !== "-" && !bySerial.has(row.serial)) bySerial.set(row.serial, row);
  }
  return [...bySerial.values()];
}
