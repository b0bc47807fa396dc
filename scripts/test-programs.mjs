// The programs that tests need beside Node. As a command, it prints the Debian packages of the missing ones, for .ci/run.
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
  iproute2: "command -v ip",
  nftables: "command -v nft",
  "nghttp2-client": "command -v nghttp",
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

const isMissing = (name) => spawnSync("/bin/sh", ["-c", PACKAGES[name]]).status !== 0;

/**
 * @param {{ etcd?: string[], packages?: string[], seaweedfs?: boolean, qemu?: boolean }} needs the Debian suites whose etcd must be unpacked, packages of the list
 *   above, and whether the S3 server and QEMU are used
 * @returns {string[]} the commands that install what is missing
 */
export function installCommands({ etcd = [], packages = [], seaweedfs = false, qemu = false }) {
  const folder = process.env.WALNUT_ETCD_DIR ?? ".cache/etcd";
  const path = process.env.WALNUT_ETCD_DIR ?? join(import.meta.dirname, "..", folder);
  const suites = etcd.filter((suite) => !existsSync(join(path, suite, "usr/bin/etcd")));
  const missing = packages.filter(isMissing);
  const weed = process.env.WALNUT_WEED ?? join(import.meta.dirname, "../.cache/seaweedfs/bin/weed");
  return [
    ...(seaweedfs && !existsSync(weed) ? ["scripts/install-seaweedfs.sh"] : []),
    ...(qemu && !existsSync(join(import.meta.dirname, "../.cache/qemu/.complete")) ? ["scripts/install-qemu.sh"] : []),
    ...(suites.length > 0 ? [`scripts/install-etcd.sh ${folder} ${suites.join(" ")}`] : []),
    ...(missing.length > 0 ? [`apt-get install ${missing.join(" ")}`] : []),
  ];
}

if (process.argv[1] === import.meta.filename)
  for (const name of Object.keys(PACKAGES).filter(isMissing)) console.log(name);
