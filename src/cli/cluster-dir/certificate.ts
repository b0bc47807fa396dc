/**
 * `walnut certificate`: the files of a client, with its user and role, or those with which etcd can
 * replace a member.
 */
import { randomBytes, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { wallNow } from "../../base/platform/node/real-time.ts";
import { openPrefixFault } from "../../base/input/open-prefix.ts";
import { shellPath, shellWord } from "../../base/display/shell-word.ts";
import { issue, MEMBER_NAME } from "../../net/tls/authority.ts";
import { summaryOfPem } from "../../net/tls/certificate-summary.ts";
import { serialOf } from "../../net/tls/revocation/revocation-list.ts";
import { openClient } from "../connection/global-flags.ts";
import { cleanEnvironment } from "../environment.ts";
import { globalsOf } from "../connection/client-flags.ts";
import { note, print } from "../print/print.ts";
import { ClientUser, type Rights } from "./client-user.ts";
import { ClusterDir } from "./cluster-dir.ts";
import { etcdFiles, etcdSteps } from "./etcd-files.ts";
import { issuedBy, listWith, maybeIssuedBy, recordIssued, revokedIn, userOf } from "./issued.ts";
import { CLIENT_FILES, FILES, mustClusterDir, refuse } from "./layout.ts";
import { lockFolder } from "./lock-folder.ts";
import { type Files, gitIgnoreFor, namesIn, writeFiles } from "./write-files.ts";
import type { OwnContext } from "../command-line/command.ts";

export interface CertificateFlags extends Rights {
  readonly clusterDir?: string;
  readonly output?: string;
  readonly secret?: string;
  readonly allowOpenPrefix?: boolean;
  readonly gateway?: boolean;
  readonly etcdMember?: boolean;
  /** Milliseconds. */
  readonly validFor?: number;
  readonly force?: boolean;
}

/**
 * X.509 limits a common name to 64 characters, and clients separate the password from the name with
 * a colon.
 */
const USER_NAME = /^\w[\w.@-]{0,63}$/;

/** @throws ClusterDirError, TlsError, or an error of the client; no file is changed then */
export async function certificate(
  _context: OwnContext,
  [name]: [string],
  flags: CertificateFlags,
): Promise<void> {
  const folder = new ClusterDir(mustClusterDir(flags.clusterDir, cleanEnvironment()));
  if (!USER_NAME.test(name)) {
    refuse(`"${name}" cannot be a name: use up to 64 letters, digits and the signs _ . @ -`);
  }
  if (name === MEMBER_NAME) {
    refuse(`the certificates of members have the name ${MEMBER_NAME}: choose another`);
  }
  if (!flags.allowOpenPrefix) rejectOpenPrefixes(flags);
  await lockFolder(folder.path);
  const output = resolve(flags.output || name);
  if (flags.secret === undefined) await checkOutput(output, name, flags);
  else if (!/^[a-z\d]([a-z\d.-]{0,251}[a-z\d])?$/.test(flags.secret)) {
    refuse(
      `--secret: "${flags.secret}" cannot be the name of a Secret: use lowercase letters, digits, - and .`,
    );
  }
  if (!flags.etcdMember) return forClient(folder, name, output, flags);
  const files = etcdFiles(folder, name, output, flags.validFor);
  // etcd rejects all clients if its list is missing, so it gets an empty one if need be.
  await writeFiles(output, {
    ...(await gitIgnoreFor(output)),
    ...files,
    [FILES.revoked]: listWith(folder, []),
  });
  recordIssued(folder, new X509Certificate(files["cert.pem"]!), wallNow());
  print(...etcdSteps(name, output));
}

/** A permission for `/shop` would also cover the keys of another application below `/shopping/`. */
function rejectOpenPrefixes({ read = [], readwrite = [] }: Rights): void {
  const faults = [
    ...read.map((prefix) => openPrefixFault("--read", prefix)),
    ...readwrite.map((prefix) => openPrefixFault("--readwrite", prefix)),
  ];
  const fault = faults.find((each) => each !== undefined);
  if (fault !== undefined) {
    refuse(`${fault}. If the application reads its prefix without one, add --allow-open-prefix`);
  }
}

async function checkOutput(
  output: string,
  name: string,
  { force, etcdMember }: CertificateFlags,
): Promise<void> {
  const names = await namesIn(output);
  if (names.includes(FILES.client.keys)) {
    refuse(`${output} has the keys of a cluster, which no client may get: give another --output`);
  }
  if (names.length > 0 && !force) {
    refuse(
      `${output} is not empty: give another --output, or --force to replace the certificate in it`,
    );
  }
  const owner = maybeOwner(output);
  if (owner !== undefined && owner !== (etcdMember ? MEMBER_NAME : name)) {
    refuse(`${output} has the certificate of ${owner}, not of ${name}: give another --output`);
  }
}

/** The user of the certificate in a folder. A file that is missing or damaged has none. */
function maybeOwner(output: string): string | undefined {
  try {
    return userOf(summaryOfPem(readFileSync(join(output, "cert.pem"), "utf8")).subject);
  } catch {
    return undefined;
  }
}

async function forClient(
  folder: ClusterDir,
  name: string,
  output: string,
  flags: CertificateFlags,
): Promise<void> {
  const { all } = folder.authorities("client");
  const isForGateway = flags.gateway === true;
  // etcd's gateway rejects a common name. The organization only tells `walnut doctor` whose
  // certificate it is.
  const subject = isForGateway ? { organization: name } : { commonName: name };
  const { cert, key } = issue(
    all.at(-1)!,
    { ...subject, uses: ["client"], lifeMs: flags.validFor, isDated: true },
    wallNow(),
  );
  const ca = folder.text(FILES.client.certificates);
  const globals = await globalsOf({ ...flags });
  const client = openClient(globals);
  try {
    const user = await ClientUser.check(client, name, flags, isForGateway);
    const password = user.isNew && isForGateway ? randomBytes(20).toString("hex") : undefined;
    const secrets = password === undefined ? {} : { password };
    const replaced = flags.secret === undefined ? maybeReplaced(folder, output) : undefined;
    const earlier = issuedBy(folder).filter((each) => userOf(each.subject) === name);
    const overlaps = await user.describeOverlaps();
    if (flags.secret === undefined) {
      // The endpoints of this command may be one member, or a tunnel that only this machine has.
      const endpoints = folder.maybeEndpoints() ?? globals.endpoints.join(",");
      const files = {
        [CLIENT_FILES.ca]: ca,
        [CLIENT_FILES.cert]: cert,
        [CLIENT_FILES.key]: key,
        [CLIENT_FILES.endpoints]: `${endpoints}\n`,
      };
      await writeFiles(output, { ...(await gitIgnoreFor(output)), ...files, ...secrets }, () =>
        user.save(password),
      );
      const until = summaryOfPem(cert).notAfter.slice(0, 10);
      print(
        `${user.isNew ? "Added" : "Kept"} the user ${name}. Its files are in ${output}, and are valid until ${until}.`,
        `It may ${(await user.describeRights()).join(", and ") || "do nothing"}.`,
        "",
      );
      print(...usageLines(name, flags, globals.endpoints));
    } else {
      await user.save(password);
      print(
        ...secretLines(flags.secret, "kubernetes.io/tls", {
          "ca.crt": ca,
          "tls.crt": cert,
          "tls.key": key,
        }),
      );
      // A Secret of its own, because `kubectl apply` of a renewed certificate would delete the
      // password.
      if (password !== undefined) {
        print(
          "---",
          ...secretLines(`${flags.secret}-password`, "kubernetes.io/basic-auth", {
            username: name,
            password,
          }),
        );
      }
    }
    // Its file is gone, and an earlier release has not recorded it.
    if (replaced !== undefined) recordIssued(folder, replaced);
    recordIssued(folder, new X509Certificate(cert), wallNow());
    if (replaced !== undefined) {
      note(
        "the replaced certificate still works. When no client uses it, revoke it with " +
          `\`walnut authority revoke ${serialOf(replaced)}${dirFlagOf(flags)}\``,
      );
    } else if (earlier.some(({ state }) => state === "valid")) {
      note(
        `earlier certificates of ${name} still work. \`walnut authority list${dirFlagOf(flags)}\` shows them, and \`walnut authority revoke\` revokes one`,
      );
    } else if (!user.isNew && earlier.length === 0) {
      note(
        `if ${name} has earlier certificates, they still work. \`walnut authority revoke\` revokes one by its file`,
      );
    }
    for (const overlap of overlaps) note(overlap);
    if (isForGateway && !user.isNew) {
      note(`the password of ${name} is unchanged; \`walnut user passwd\` sets another`);
    }
    if (all.length > 1) {
      note(
        "the new authority has signed this certificate. It works once all members have the changed cluster directory",
      );
    }
    if (!user.isAuthEnabled) {
      note(
        "authentication is disabled, so each certificate can read and change all keys. `walnut doctor` says how to enable it",
      );
    }
  } finally {
    client.close();
  }
}

/**
 * The certificate in the output folder, unless it is revoked or has expired. A file that is missing
 * or damaged has none.
 */
function maybeReplaced(folder: ClusterDir, output: string): X509Certificate | undefined {
  const revoked = revokedIn(folder);
  try {
    const certificate = maybeIssuedBy(folder, join(output, "cert.pem"));
    if (certificate === undefined || revoked.has(serialOf(certificate))) return undefined;
    return Date.parse(certificate.validTo) < wallNow() ? undefined : certificate;
  } catch {
    return undefined;
  }
}

const dirFlagOf = ({ clusterDir }: CertificateFlags): string =>
  clusterDir === undefined ? "" : ` --cluster-dir ${shellPath(clusterDir)}`;

function usageLines(name: string, flags: CertificateFlags, endpoints: readonly string[]): string[] {
  const path = (file: string): string => shellPath(`${flags.output || name}/${file}`);
  const files = `--cacert ${path("ca.pem")} --cert ${path("cert.pem")} --key ${path("key.pem")}`;
  const dir = dirFlagOf(flags);
  const deletion =
    name === "root" ? "" : ` \`walnut user delete ${name}${dir}\` withdraws its access.`;
  const withdrawal = `\`walnut authority revoke ${path("cert.pem")}${dir}\` revokes this certificate.${deletion}`;
  if (flags.gateway === true) {
    const login = `'{"name":"${name}","password":"'"$(cat ${path("password")})"'"}'`;
    return [
      "The client needs the three PEM files, the user's name and its password. curl logs in like this:",
      `  curl ${files} ${shellWord(`${endpoints[0]}/v3/auth/authenticate`)} -d ${login}`,
      "It then sends the token in the header Authorization.",
      "In Patroni's section etcd3, set protocol: https, cacert, cert, key, username, password and use_proxies: true.",
      withdrawal,
    ];
  }
  const prefix = flags.readwrite?.[0] ?? flags.read?.[0];
  const command = prefix === undefined ? "member list" : `get --prefix -- ${shellWord(prefix)}`;
  return [
    "Walnut's commands take the whole folder, as this flag or as ETCDCTL_CLUSTER_DIR:",
    `  walnut --cluster-dir ${shellPath(flags.output || name)} ${command}`,
    "Any gRPC client of etcd can use its files. For example:",
    `  etcdctl --endpoints ${shellWord(endpoints.join(","))} ${files} ${command}`,
    "Clients of the JSON gateway, such as Patroni and curl, can use them too. etcd's gateway needs a user that was made with --gateway.",
    withdrawal,
  ];
}

function secretLines(name: string, type: string, data: Files): string[] {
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
