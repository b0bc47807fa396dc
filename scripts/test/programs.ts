/** The programs that tests need beside Node. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";

/** For each Debian package, a shell command that succeeds if it is installed. */
const PACKAGES = {
  age: "command -v age-keygen",
  bsdutils: "command -v script",
  curl: "command -v curl",
  "easy-rsa": "test -x /usr/share/easy-rsa/easyrsa",
  faketime: "command -v faketime",
  "golang-cfssl": "command -v cfssl",
  haproxy: "test -x /usr/sbin/haproxy",
  iproute2: "command -v ip",
  nftables: "command -v nft",
  "nghttp2-client": "command -v nghttp",
  nginx: "test -x /usr/sbin/nginx",
  openssl: "command -v openssl",
  patroni: "command -v patroni",
  postgresql: "ls /usr/lib/postgresql/*/bin/postgres",
  "python3-etcd3": "/usr/bin/python3 -c 'import etcd3'",
  "python3-etcd3gw": "/usr/bin/python3 -c 'import etcd3gw'",
  "python3-grpcio": "/usr/bin/python3 -c 'import grpc'",
  "python3-seccomp": "/usr/bin/python3 -c 'import seccomp'",
  strace: "command -v strace",
  tmux: "command -v tmux",
  "util-linux": "command -v setpriv",
  "xz-utils": "command -v xz",
};

export type DebianPackage = keyof typeof PACKAGES;

export const ALL_PACKAGES = Object.keys(PACKAGES) as DebianPackage[];

/** The programs that a suite or a campaign needs. */
export interface Needs {
  /** The suites of Debian whose etcd must be unpacked. */
  readonly etcd?: readonly string[];
  readonly packages?: readonly DebianPackage[];
  /** Whether an S3 server is used. */
  readonly seaweedfs?: boolean;
  readonly qemu?: boolean;
}

const CACHE = join(import.meta.dirname, "../../.cache");

const etcdOf = (suite: string): string =>
  join(process.env["WALNUT_ETCD_DIR"] ?? join(CACHE, "etcd"), suite, "usr/bin/etcd");

const REFERENCE_PATCH = 30;

/** The test files that compare responses which are different in 3.5.16 and in 3.5.33. */
const NEED_THE_PATCH = [
  "test/server/api/auth.core.test.ts",
  "test/server/api/gateway.core.test.ts",
  "test/server/api/metrics.compat.test.ts",
  "test/server/cluster/peer.compat.test.ts",
];
const NEED_NO_LATER_PATCH = [...NEED_THE_PATCH, "test/server/api/maintenance.compat.test.ts"];
const NEED_NO_EARLIER_PATCH = [
  ...NEED_THE_PATCH,
  "test/server/api/watch.core.test.ts",
  "test/server/transport/transport.compat.test.ts",
  "test/tools/switch/check-switch.compat.test.ts",
];

/**
 * Returns the test files that cannot pass with the installed patch of etcd 3.5.
 * `scripts/install-etcd.sh` installs another patch when Debian no longer has the reference.
 */
export function filesForOtherPatch(): { paths: string[]; reason: string } {
  const { stdout } = spawnSync(etcdOf("sid"), ["--version"], { encoding: "utf8" });
  const patch = Number(/^etcd Version: 3\.5\.(\d+)/.exec(stdout ?? "")?.[1] ?? REFERENCE_PATCH);
  if (patch === REFERENCE_PATCH) return { paths: [], reason: "" };

  return {
    paths: patch > REFERENCE_PATCH ? NEED_NO_LATER_PATCH : NEED_NO_EARLIER_PATCH,
    reason: `it compares with etcd 3.5.${REFERENCE_PATCH}, and 3.5.${patch} is installed`,
  };
}

export function isMissing(name: DebianPackage): boolean {
  return spawnSync("/bin/sh", ["-c", PACKAGES[name]]).status !== 0;
}

/** Returns the commands that install the missing programs. */
export function installCommands({ etcd = [], packages = [], seaweedfs, qemu }: Needs): string[] {
  const commands: string[] = [];

  const weed = process.env["WALNUT_WEED"] ?? join(CACHE, "seaweedfs/bin/weed");
  if (seaweedfs && !existsSync(weed)) commands.push("scripts/install/seaweedfs.sh");
  if (qemu && !existsSync(join(CACHE, "qemu/.complete"))) commands.push("scripts/install/qemu.sh");

  const missingSuites = etcd.filter((suite) => !existsSync(etcdOf(suite)));
  if (missingSuites.length > 0) {
    const directory = process.env["WALNUT_ETCD_DIR"] ?? ".cache/etcd";
    commands.push(`scripts/install-etcd.sh ${directory} ${missingSuites.join(" ")}`);
  }

  const missingPackages = packages.filter(isMissing);
  if (missingPackages.length > 0) commands.push(`apt-get install ${missingPackages.join(" ")}`);
  return commands;
}
