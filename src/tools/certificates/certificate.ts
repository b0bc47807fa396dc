/**
 * `walnut certificate`: issues a certificate with the authority of a cluster directory.
 *
 * Normally the certificate is for an application. The command then also adds the application's user
 * and role to the running cluster, and writes a client directory or prints a Kubernetes Secret.
 * With `--etcd-member`, it writes the files with which etcd can replace a member
 * (`etcd-files.ts`).
 */
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { openPrefixFault } from "../../base/input/open-prefix.ts";
import { wallNow } from "../../base/platform/node/real-time.ts";
import { issue, MEMBER_NAME } from "../../net/tls/authority.ts";
import { summaryOfPem } from "../../net/tls/certificate-summary.ts";
import { serialOf } from "../../net/tls/revocation/revocation-list.ts";
import type { OwnContext } from "../../cli/command/command.ts";
import { globalsOf } from "../../cli/connection/client-flags.ts";
import { openClient } from "../../cli/connection/global-flags.ts";
import { cleanEnvironment } from "../../config/environment/environment.ts";
import { note, print } from "../../cli/print/print.ts";
import { ClusterDir } from "../../config/cluster-dir/cluster-dir.ts";
import {
  issuedBy,
  type IssuedCertificate,
  maybeIssuedBy,
  revocationListWith,
  revokedIn,
  userOf,
} from "../../config/cluster-dir/issued.ts";
import {
  CLIENT_FILES,
  FILES,
  mustClusterDir,
  rejectCommand,
} from "../../config/cluster-dir/layout.ts";
import {
  type CertificateFlags,
  clusterDirFlagOf,
  describeUsage,
  notesOnCertificate,
} from "./certificate-report.ts";
import { ClientUser, type Rights } from "./client-user.ts";
import { describeEtcdFiles, etcdFiles } from "./etcd-files.ts";
import { lockDirectory } from "./lock-directory.ts";
import { recordIssued } from "./record-issued.ts";
import { randomPassword } from "./secrets.ts";
import { type Files, gitIgnoreFor, namesIn, writeFiles } from "./write-files.ts";

/**
 * Matches a name that a certificate can have. X.509 limits a common name to 64 characters. A colon
 * is not allowed, because clients use it to separate the password from the name.
 */
const USER_NAME = /^\w[\w.@-]{0,63}$/;

/** Matches a name that Kubernetes accepts for a Secret. */
const SECRET_NAME = /^[a-z\d]([a-z\d.-]{0,251}[a-z\d])?$/;

/** One run of the command, after its arguments have been checked. */
interface CertificateJob {
  readonly directory: ClusterDir;
  /** The name of the user, or of the member. */
  readonly name: string;
  /** The absolute path of the directory to write. It is not used with `--secret`. */
  readonly output: string;
  readonly flags: CertificateFlags;
}

/** What an application needs to log in. The certificates and the key are in PEM. */
interface ClientCredentials {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  /** Only a new user for etcd's gateway gets a password. */
  readonly password: string | undefined;
}

/**
 * Runs the command.
 *
 * @throws ClusterDirError, TlsError, or an error of the client. No file is changed if a check
 *   fails, or if the user cannot be saved.
 */
export async function certificate(
  _context: OwnContext,
  [name]: [string],
  flags: CertificateFlags,
): Promise<void> {
  const directory = new ClusterDir(mustClusterDir(flags.clusterDir, cleanEnvironment()));
  if (!USER_NAME.test(name)) {
    rejectCommand(
      `"${name}" cannot be a name: use up to 64 letters, digits and the characters _ . @ -`,
    );
  }
  if (name === MEMBER_NAME) {
    rejectCommand(`the certificates of members have the name ${MEMBER_NAME}: choose another`);
  }
  if (!flags.allowOpenPrefix) rejectOpenPrefixes(flags);

  await lockDirectory(directory.path);
  const job: CertificateJob = { directory, name, output: resolve(flags.output || name), flags };
  if (flags.secret === undefined) {
    await checkOutput(job);
  } else if (!SECRET_NAME.test(flags.secret)) {
    rejectCommand(
      `--secret: "${flags.secret}" cannot be the name of a Secret: use lowercase letters, digits, - and .`,
    );
  }

  if (flags.etcdMember) {
    await issueForEtcd(job);
  } else {
    await issueForClient(job);
  }
}

/**
 * Rejects a prefix that does not end with a separator. A permission for `/shop` would also cover
 * the keys of another application below `/shopping/`.
 */
function rejectOpenPrefixes({ read = [], readwrite = [] }: Rights): void {
  const problems = [
    ...read.map((prefix) => openPrefixFault("--read", prefix)),
    ...readwrite.map((prefix) => openPrefixFault("--readwrite", prefix)),
  ];
  const problem = problems.find((text) => text !== undefined);
  if (problem !== undefined) {
    rejectCommand(
      `${problem}. If the application reads its prefix without one, add --allow-open-prefix`,
    );
  }
}

/** Checks that the output directory may be written, and belongs to nobody else. */
async function checkOutput({ output, name, flags }: CertificateJob): Promise<void> {
  const names = await namesIn(output);
  if (names.includes(FILES.client.keys)) {
    rejectCommand(
      `${output} has the keys of a cluster, which no client may get: give another --output`,
    );
  }
  if (names.length > 0 && !flags.force) {
    rejectCommand(
      `${output} is not empty: give another --output, or --force to replace the certificate in it`,
    );
  }

  const owner = maybeOwnerOf(output);
  const expectedOwner = flags.etcdMember ? MEMBER_NAME : name;
  if (owner !== undefined && owner !== expectedOwner) {
    rejectCommand(
      `${output} has the certificate of ${owner}, not of ${name}: give another --output`,
    );
  }
}

/** Returns the user of the certificate in a directory, or undefined if it has no certificate. */
function maybeOwnerOf(output: string): string | undefined {
  try {
    const pem = readFileSync(join(output, CLIENT_FILES.cert), "utf8");
    return userOf(summaryOfPem(pem).subject);
  } catch {
    // A file that is missing or damaged belongs to nobody.
    return undefined;
  }
}

async function issueForEtcd({ directory, name, output, flags }: CertificateJob): Promise<void> {
  const files = etcdFiles(directory, name, output, flags.validFor);
  await writeFiles(output, {
    ...(await gitIgnoreFor(output)),
    ...files,
    // etcd rejects all clients if its revocation list is missing, so it gets even an empty list.
    [FILES.revoked]: revocationListWith(directory, []),
  });
  recordIssued(directory, new X509Certificate(files["cert.pem"]!), wallNow());
  print(...describeEtcdFiles(name, output));
}

async function issueForClient(job: CertificateJob): Promise<void> {
  const { directory, name, output, flags } = job;
  const isForGateway = flags.gateway === true;

  // 1. Issue the certificate with the newest authority, so that it outlives a replacement of the
  //    authority that has begun. etcd's gateway rejects a common name, so such a certificate has an
  //    organization instead, which only tells `walnut doctor` whose certificate it is.
  const authorities = directory.authorities("client").all;
  const subject = isForGateway ? { organization: name } : { commonName: name };
  const { cert, key } = issue(
    authorities.at(-1)!,
    { ...subject, uses: ["client"], lifeMs: flags.validFor, isDated: true },
    wallNow(),
  );
  const ca = directory.text(FILES.client.certificates);

  const globals = await globalsOf({ ...flags });
  const client = openClient(globals);
  try {
    // 2. Check the user, and read what the notes need, before anything changes.
    const user = await ClientUser.check(client, name, flags, isForGateway);
    const password = user.isNew && isForGateway ? randomPassword() : undefined;
    const replacedCertificate =
      flags.secret === undefined ? maybeValidCertificateIn(output, directory) : undefined;
    const earlierCertificates = issuedBy(directory).filter(
      (issued) => userOf(issued.subject) === name,
    );
    if (user.isNew) rejectRevival(job, earlierCertificates, replacedCertificate);
    const overlaps = await user.describeOverlaps();

    // 3. Save the user in the cluster, and hand out the credentials.
    const credentials: ClientCredentials = { ca, cert, key, password };
    if (flags.secret === undefined) {
      await writeClientDir(job, user, credentials, globals.endpoints);
    } else {
      await user.save(password);
      printSecrets(flags.secret, name, credentials);
    }

    // 4. Record the certificate. The replaced certificate is recorded too, because its file is gone
    //    now, and an earlier release may not have recorded it.
    if (replacedCertificate !== undefined) recordIssued(directory, replacedCertificate);
    recordIssued(directory, new X509Certificate(cert), wallNow());

    const hasNewAuthority = authorities.length > 1;
    const outcome = {
      name,
      flags,
      user,
      replacedCertificate,
      earlierCertificates,
      overlaps,
      hasNewAuthority,
    };
    for (const text of notesOnCertificate(outcome)) note(text);
  } finally {
    client.close();
  }
}

/**
 * Rejects adding a user while a certificate with its name is valid. That certificate belongs to an
 * earlier user who was deleted, and would get the rights of the new user.
 */
function rejectRevival(
  { name, flags }: CertificateJob,
  recorded: readonly IssuedCertificate[],
  replaced: X509Certificate | undefined,
): void {
  const valid: { serial: string; subject: string }[] = recorded.filter(
    ({ state }) => state === "valid",
  );
  if (replaced !== undefined) valid.push({ serial: serialOf(replaced), subject: replaced.subject });

  // A certificate for the gateway has no common name, and so logs nobody in.
  const reviving = valid.filter(({ subject }) => subject.includes("CN="));
  if (reviving.length === 0) return;

  const serials = [...new Set(reviving.map(({ serial }) => serial))];
  // `walnut authority revoke` needs `--force` for a serial number that is not on record.
  const isOnRecord = serials.every((serial) => recorded.some((each) => each.serial === serial));
  const revokeFlags = `${isOnRecord ? "" : " --force"}${clusterDirFlagOf(flags)}`;
  rejectCommand(
    `the cluster has no user ${name}, and adding it would make its old certificates work again. Choose another name, ` +
      `or first run \`walnut authority revoke ${serials.join(" ")}${revokeFlags}\` and copy the directory to each machine`,
  );
}

/**
 * Writes the client directory, and prints how to use it. The user is saved only once the files are
 * known to be writable.
 *
 * @param commandEndpoints the endpoints through which this command reaches the cluster
 */
async function writeClientDir(
  { directory, name, output, flags }: CertificateJob,
  user: ClientUser,
  { ca, cert, key, password }: ClientCredentials,
  commandEndpoints: readonly string[],
): Promise<void> {
  // The list of members is preferred. This command may use a single member, or a tunnel that only
  // this machine has.
  const endpoints = directory.maybeEndpoints() ?? commandEndpoints.join(",");
  const files = {
    ...(await gitIgnoreFor(output)),
    [CLIENT_FILES.ca]: ca,
    [CLIENT_FILES.cert]: cert,
    [CLIENT_FILES.key]: key,
    [CLIENT_FILES.endpoints]: `${endpoints}\n`,
    ...(password !== undefined && { password }),
  };
  await writeFiles(output, files, () => user.save(password));

  const expiryDate = summaryOfPem(cert).notAfter.slice(0, "2026-01-31".length);
  const rights = await user.describeRights();
  print(
    `${user.isNew ? "Added" : "Kept"} the user ${name}. Its files are in ${output}, and are valid until ${expiryDate}.`,
    `It may ${rights.length === 0 ? "do nothing" : rights.join(", and ")}.`,
    "",
  );
  print(...describeUsage(name, flags, commandEndpoints));
}

/** Prints the credentials as manifests for Kubernetes. */
function printSecrets(
  secretName: string,
  username: string,
  { ca, cert, key, password }: ClientCredentials,
): void {
  const tlsData = { "ca.crt": ca, "tls.crt": cert, "tls.key": key };
  print(...secretManifest(secretName, "kubernetes.io/tls", tlsData));
  if (password === undefined) return;

  // The password gets a Secret of its own. Otherwise `kubectl apply` of a renewed certificate would
  // delete it.
  const loginData = { username, password };
  print("---", ...secretManifest(`${secretName}-password`, "kubernetes.io/basic-auth", loginData));
}

function secretManifest(name: string, type: string, data: Files): string[] {
  const fields = Object.entries(data).map(
    ([key, text]) => `  ${key}: ${Buffer.from(text).toString("base64")}`,
  );
  return [
    "apiVersion: v1",
    "kind: Secret",
    "metadata:",
    `  name: "${name}"`,
    `type: ${type}`,
    "data:",
    ...fields,
  ];
}

/**
 * Returns the certificate in the output directory if it still works: the cluster directory has
 * issued it, and it is neither revoked nor expired.
 */
function maybeValidCertificateIn(
  output: string,
  directory: ClusterDir,
): X509Certificate | undefined {
  const revoked = revokedIn(directory);
  try {
    const existing = maybeIssuedBy(directory, join(output, CLIENT_FILES.cert));
    if (existing === undefined || revoked.has(serialOf(existing))) return undefined;
    return Date.parse(existing.validTo) < wallNow() ? undefined : existing;
  } catch {
    // A file that is missing or damaged has no certificate that could still work.
    return undefined;
  }
}
