/** `walnut init`: writes a cluster directory, and prints the next steps. */
import { randomBytes } from "node:crypto";
import { isIP } from "node:net";
import { resolve } from "node:path";
import { newIdentityFile } from "../../backup/continuous/node/dependencies.ts";
import { parseBackupUrl } from "../../backup/continuous/node/url.ts";
import {
  clientUrlOf,
  type ListedMember,
  parseMemberList,
  PEER_PORT,
} from "../../base/addresses/member-list.ts";
import { wallNow } from "../../base/platform/node/real-time.ts";
import { hostOfUrl, isLoopback } from "../../base/addresses/addresses.ts";
import { shellPath } from "../../base/display/shell-word.ts";
import { createAuthority } from "../../net/tls/authority.ts";
import { emulatedVersion } from "../emulated-version.ts";
import { print } from "../print/print.ts";
import { FILES, refuse, SUGGESTED_DATA_DIR } from "./layout.ts";
import { lockFolder } from "./lock-folder.ts";
import { newPasswordFile } from "./secrets.ts";
import { gitIgnoreFor, makeFolder, namesIn, writeFiles } from "./write-files.ts";
import type { OwnContext } from "../command-line/command.ts";

interface InitFlags {
  readonly backupUrl?: string;
  readonly emulate?: string;
}

/** @throws ClusterDirError, BackupError; nothing is written then */
export async function init(
  { rejectUrl }: OwnContext,
  [dir, ...words]: [string, ...string[]],
  flags: InitFlags,
): Promise<void> {
  rejectUrl("<dir>", dir);
  if (dir === "" || /^[^/]*=/.test(dir)) {
    refuse("name the folder before the members: walnut init prod m1=10.0.0.1 …");
  }
  const lines = words.flatMap((word) => word.split(",").filter(Boolean)).map(memberLine);
  const members = parseMemberList(lines.join("\n"), (why) =>
    refuse(`the list of members is invalid: ${why}`),
  );
  const backupUrl = flags.backupUrl === undefined ? undefined : parseBackupUrl(flags.backupUrl).url;
  const emulate = emulatedVersion(flags.emulate);
  await makeFolder(dir);
  await lockFolder(dir);
  if ((await namesIn(dir)).length > 0) {
    const wayOut = `Name a new folder. To change a cluster, edit its files ${FILES.members} and ${FILES.configuration}`;
    refuse(
      `${dir} is not empty, and new keys would lock out the members and clients of its cluster. ${wayOut}`,
    );
  }
  const [peer, client] = [createAuthority("peer", wallNow()), createAuthority("client", wallNow())];
  await writeFiles(resolve(dir), {
    ...(await gitIgnoreFor(dir)),
    [FILES.peer.certificates]: peer.cert,
    [FILES.peer.keys]: peer.key,
    [FILES.client.certificates]: client.cert,
    [FILES.client.keys]: client.key,
    [FILES.rootPassword]: newPasswordFile(),
    [FILES.backupKey]: await newIdentityFile(),
    [FILES.members]: `${MEMBERS_HEADING}${lines.join("\n")}\n`,
    // Last, because no member starts without it.
    [FILES.configuration]: configurationText(backupUrl, emulate),
  });
  print(...nextSteps(shellPath(dir), members, backupUrl).split("\n"));
}

/** A line of the list. Here a single port is that for clients, and the peer port follows it. */
function memberLine(word: string): string {
  const [, name, place] = /^(\w[\w.-]*)=(\S+)$/.exec(word) ?? [];
  if (name === undefined || place === undefined || place.includes("/")) {
    return refuse(
      `"${word}" is not NAME=HOST or NAME=HOST:CLIENT_PORT:PEER_PORT: write m1=10.0.0.1, without https://`,
    );
  }
  if (isIP(place) === 6) return `${name}=[${place}]`;
  const port = /^(?:\[.*\]|[^:]*):(\d+)$/.exec(place)?.[1];
  if (port?.endsWith(String(PEER_PORT)) === true) {
    refuse(
      `"${word}" has what looks like a peer port: leave it out, or write HOST:CLIENT_PORT:PEER_PORT`,
    );
  }
  return port === undefined ? word : `${word}:${Number(port) + 1}`;
}

const MEMBERS_HEADING = `# One line for each member: NAME=HOST, or NAME=HOST:CLIENT_PORT:PEER_PORT.
# To add, move or remove a member, edit this file and copy it to all machines. Running members read it again.
`;

function configurationText(backupUrl: string | undefined, emulate: string | undefined): string {
  const setting = (key: string, value: string | undefined, example: string): string =>
    value === undefined ? `#${key}: ${example}` : `${key}: ${JSON.stringify(value)}`;
  return `# The settings of all members. The keys are the flags of \`walnut help server\`, and flags and variables override them.
# After a change, copy this file to all machines, and restart the members one at a time.
#
# --cluster-dir itself turns on mutual TLS, authentication and autopilot, and takes the URLs from the file "${FILES.members}".

# Tells this cluster apart from others with the same addresses. Do not change it.
initial-cluster-token: walnut-${randomBytes(8).toString("hex")}

# The continuous backup. It is encrypted with ${FILES.backupKey}, and restored when all members have lost their data.
${setting("backup-url", backupUrl, "s3://bucket/prefix")}
#backup-retention: 7d

# Further names and addresses at which clients reach the members, such as that of a load balancer.
#certificate-hosts: [etcd.example.com, 10.0.0.100]

# A port for /metrics and /health that needs no certificate.
#listen-metrics-urls: http://0.0.0.0:2381

# The version of etcd to act as. A new cluster starts as 3.6, and cannot then be run by an older etcd.
${setting("emulate", emulate, '"3.5"')}

# The size limit of the database.
#quota-backend-bytes: 2147483648
`;
}

function nextSteps(
  dir: string,
  members: readonly ListedMember[],
  backupUrl: string | undefined,
): string {
  const hosts = members.map((member) => hostOfUrl(clientUrlOf(member))!);
  const shareMachine = hosts.some(isLoopback) || new Set(hosts).size < hosts.length;
  const starts = members.map(
    ({ name }, i) =>
      `     walnut --cluster-dir ${dir} --name ${name} --data-dir ${shareMachine ? `${name}.etcd` : SUGGESTED_DATA_DIR}   # on ${hosts[i]}`,
  );
  const remarks = [
    ...(members.length % 2 === 0
      ? [
          `${members.length} members survive no more failures than ${members.length - 1}. An odd number is better.`,
        ]
      : []),
    ...(backupUrl === undefined
      ? [`There is no backup. To add one, set backup-url in ${FILES.configuration}.`]
      : []),
    ...(backupUrl?.startsWith("s3:") === true
      ? [
          "Each member needs access to the bucket: a role of its machine, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.\nFor a store other than AWS, also set AWS_ENDPOINT_URL.",
        ]
      : []),
    ...(backupUrl?.startsWith("file:") === true
      ? ["The folder of the backup must exist, and all members must share it."]
      : []),
  ];
  return `Wrote ${dir}. Whoever can read this folder controls the cluster, so give it to no client.

1. Keep a copy off the machines and apart from the backup, for example in a password manager.
   Without its ${FILES.backupKey}, nobody can restore the backup.

2. Copy the folder to each machine (scp -rp), and start the member there. Do not run init again.
${starts.join("\n")}

   With systemd and the Debian package, run this as root instead, with the name of that machine's member:
     cp -rT ${dir} /etc/walnut && chown -R etcd: /etc/walnut
     printf '%s\\n' ETCD_NAME=${members[0]!.name} ETCD_DATA_DIR=${SUGGESTED_DATA_DIR} WALNUT_CLUSTER_DIR=/etc/walnut >> /etc/default/walnut
     systemctl restart --no-block etcd

3. When all members run, check the cluster, and give each application a certificate:
     walnut doctor --cluster-dir ${dir}
     walnut certificate shop --cluster-dir ${dir} --readwrite /shop/ -o shop

${remarks.join("\n")}`;
}
