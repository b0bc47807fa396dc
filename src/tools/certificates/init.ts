/**
 * `walnut init`: writes a new cluster directory, and prints the next steps. It contacts no member,
 * and never writes into a directory that has files.
 */
import { randomBytes } from "node:crypto";
import { isIP } from "node:net";
import { resolve } from "node:path";
import { newIdentityFile } from "../../backup/continuous/node/dependencies.ts";
import { parseBackupUrl } from "../../backup/continuous/node/url.ts";
import { hostOfUrl, isLoopback } from "../../base/addresses/addresses.ts";
import {
  clientUrlOf,
  type ListedMember,
  parseMemberList,
  PEER_PORT,
} from "../../base/addresses/member-list.ts";
import { shellPath } from "../../base/display/shell-word.ts";
import { wallNow } from "../../base/platform/node/real-time.ts";
import { createAuthority } from "../../net/tls/authority.ts";
import type { OwnContext } from "../../cli/command/command.ts";
import { emulatedVersion } from "../../config/environment/emulated-version.ts";
import { print } from "../../cli/print/print.ts";
import { FILES, rejectCommand, SUGGESTED_DATA_DIR } from "../../config/cluster-dir/layout.ts";
import { lockDirectory } from "./lock-directory.ts";
import { randomPassword } from "./secrets.ts";
import { gitIgnoreFor, makePrivateDirectory, namesIn, writeFiles } from "./write-files.ts";

interface InitFlags {
  readonly backupUrl?: string;
  readonly emulate?: string;
}

/** The comment at the top of the file of members. */
const MEMBERS_HEADING = `# One line for each member: NAME=HOST, or NAME=HOST:CLIENT_PORT:PEER_PORT.
# To add, move or remove a member, edit this file and copy it to all machines. Running members read it again.
`;

/**
 * Runs the command. Its arguments are the directory, and the members as `NAME=HOST`.
 *
 * @throws ClusterDirError, BackupError. No file is written then.
 */
export async function init(
  { rejectUrl }: OwnContext,
  [dir, ...words]: [string, ...string[]],
  flags: InitFlags,
): Promise<void> {
  // 1. Check the arguments.
  rejectUrl("<dir>", dir);
  const looksLikeMember = /^[^/]*=/.test(dir);
  if (dir === "" || looksLikeMember) {
    rejectCommand("name the directory before the members: walnut init prod m1=10.0.0.1 …");
  }
  const memberWords = words.flatMap((word) => word.split(",")).filter((word) => word !== "");
  const memberList = memberWords.map(memberLineOf).join("\n");
  const members = parseMemberList(memberList, (why) =>
    rejectCommand(`the list of members is invalid: ${why}`),
  );
  const backupUrl = flags.backupUrl === undefined ? undefined : parseBackupUrl(flags.backupUrl).url;
  const emulate = emulatedVersion(flags.emulate);

  // 2. Check under the lock that the directory is empty. It must exist before it can be locked.
  await makePrivateDirectory(dir);
  await lockDirectory(dir);
  const existingNames = await namesIn(dir);
  if (existingNames.length > 0) {
    const advice = `Name a new directory. To change a cluster, edit its files ${FILES.members} and ${FILES.configuration}`;
    rejectCommand(
      `${dir} is not empty, and new keys would lock out the members and clients of its cluster. ${advice}`,
    );
  }

  // 3. Create the secrets, and write all files.
  const peerAuthority = createAuthority("peer", wallNow());
  const clientAuthority = createAuthority("client", wallNow());
  await writeFiles(resolve(dir), {
    ...(await gitIgnoreFor(dir)),
    [FILES.peer.certificates]: peerAuthority.cert,
    [FILES.peer.keys]: peerAuthority.key,
    [FILES.client.certificates]: clientAuthority.cert,
    [FILES.client.keys]: clientAuthority.key,
    [FILES.rootPassword]: `${randomPassword()}\n`,
    [FILES.backupKey]: await newIdentityFile(),
    [FILES.members]: `${MEMBERS_HEADING}${memberList}\n`,
    // No member starts without this file. It comes last, so that none uses an incomplete directory.
    [FILES.configuration]: configurationText(backupUrl, emulate),
  });
  print(...describeNextSteps(shellPath(dir), members, backupUrl).split("\n"));
}

/**
 * Converts an argument to a line of the file of members. If the argument has a single port, that is
 * the client port, and the peer port is the next number.
 */
function memberLineOf(word: string): string {
  const [, name, address] = /^(\w[\w.-]*)=(\S+)$/.exec(word) ?? [];
  if (name === undefined || address === undefined || address.includes("/")) {
    rejectCommand(
      `"${word}" is not NAME=HOST or NAME=HOST:CLIENT_PORT:PEER_PORT: write m1=10.0.0.1, without https://`,
    );
  }
  if (isIP(address) === 6) return `${name}=[${address}]`;

  const singlePort = /^(?:\[.*\]|[^:]*):(\d+)$/.exec(address)?.[1];
  if (singlePort === undefined) return word;
  if (singlePort.endsWith(String(PEER_PORT))) {
    rejectCommand(
      `"${word}" has what looks like a peer port: leave it out, or write HOST:CLIENT_PORT:PEER_PORT`,
    );
  }
  return `${word}:${Number(singlePort) + 1}`;
}

/** Returns the text of `walnut.yml`. Common settings without a value appear as comments. */
function configurationText(backupUrl: string | undefined, emulate: string | undefined): string {
  const settingLine = (key: string, value: string | undefined, example: string): string =>
    value === undefined ? `#${key}: ${example}` : `${key}: ${JSON.stringify(value)}`;
  return `# The settings of all members. The keys are the flags of \`walnut help server\`, and flags and variables override them.
# After a change, copy this file to all machines, and restart the members one at a time.
#
# --cluster-dir itself turns on mutual TLS, authentication and autopilot, and takes the URLs from the file "${FILES.members}".

# Tells this cluster apart from others with the same addresses. Do not change it.
initial-cluster-token: walnut-${randomBytes(8).toString("hex")}

# The continuous backup. It is encrypted with ${FILES.backupKey}, and restored when all members have lost their data.
${settingLine("backup-url", backupUrl, "s3://bucket/prefix")}
#backup-retention: 7d

# Further names and addresses at which clients reach the members, such as that of a load balancer.
#certificate-hosts: [etcd.example.com, 10.0.0.100]

# A port for /metrics and /health that needs no certificate.
#listen-metrics-urls: http://0.0.0.0:2381

# The version of etcd to act as. A new cluster starts as 3.6, and cannot then be run by an older etcd.
${settingLine("emulate", emulate, '"3.5"')}

# The size limit of the database.
#quota-backend-bytes: 2147483648
`;
}

/**
 * Returns the instructions that follow `walnut init`.
 *
 * @param dir the path of the cluster directory, quoted for a shell
 */
function describeNextSteps(
  dir: string,
  members: readonly ListedMember[],
  backupUrl: string | undefined,
): string {
  const hosts = members.map((member) => hostOfUrl(clientUrlOf(member))!);
  // Members on one machine need different data directories.
  const shareMachine = hosts.some(isLoopback) || new Set(hosts).size < hosts.length;
  const startCommands = members.map(({ name }, index) => {
    const dataDir = shareMachine ? `${name}.etcd` : SUGGESTED_DATA_DIR;
    return `     walnut --cluster-dir ${dir} --name ${name} --data-dir ${dataDir}   # on ${hosts[index]}`;
  });

  return `Wrote ${dir}. Whoever can read this directory controls the cluster, so give it to no client.

1. Keep a copy off the machines and apart from the backup, for example in a password manager.
   Without its ${FILES.backupKey}, nobody can restore the backup.

2. Copy the directory to each machine (scp -rp), and start the member there. Do not run init again.
${startCommands.join("\n")}

   With systemd and the Debian package, run this as root instead, with the name of that machine's member:
     cp -rT ${dir} /etc/walnut && chown -R etcd: /etc/walnut
     printf '%s\\n' ETCD_NAME=${members[0]!.name} ETCD_DATA_DIR=${SUGGESTED_DATA_DIR} WALNUT_CLUSTER_DIR=/etc/walnut >> /etc/default/walnut
     systemctl restart --no-block etcd

3. When all members run, check the cluster, and give each application a certificate:
     walnut doctor --cluster-dir ${dir}
     walnut certificate shop --cluster-dir ${dir} --readwrite /shop/ -o shop

${remarksOn(members.length, backupUrl).join("\n")}`;
}

/** Returns remarks on an even number of members, and on what the backup needs. */
function remarksOn(memberCount: number, backupUrl: string | undefined): string[] {
  const remarks: string[] = [];
  if (memberCount % 2 === 0) {
    remarks.push(
      `${memberCount} members survive no more failures than ${memberCount - 1}. An odd number is better.`,
    );
  }

  if (backupUrl === undefined) {
    remarks.push(`There is no backup. To add one, set backup-url in ${FILES.configuration}.`);
  } else if (backupUrl.startsWith("s3:")) {
    remarks.push(
      "Each member needs access to the bucket: a role of its machine, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.",
      "For storage other than AWS, also set AWS_ENDPOINT_URL.",
    );
  } else if (backupUrl.startsWith("file:")) {
    remarks.push("The directory of the backup must exist, and all members must share it.");
  }
  return remarks;
}
