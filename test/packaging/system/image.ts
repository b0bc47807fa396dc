/**
 * The image as a container runtime starts it: its layers in a read-only root, the server as process
 * 1, with the volumes and arguments of kubeadm's static pod.
 */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "node:test";
import { IMAGE_NAME, PACKAGES, RELEASE, X64 } from "../../../packaging/release.ts";
import { reference } from "../../support/binaries.ts";
import { AUTHORITY, Openssl } from "../../support/openssl.ts";
import { run, skipWithout } from "../../support/tools.ts";
import { unpackImage } from "./image-layout.ts";
import { installLine } from "./install-line.ts";
import { host, type Program, type Start } from "./root.ts";

const NODE_ADDRESS = "127.0.0.2";
const PKI = "/etc/kubernetes/pki/etcd";
const DATA = "/var/lib/etcd";
const READY = "ready to serve client requests";
/** No such user is in the image. */
const ANY_USER = [54_321, 54_321] as const;

const KUBEADM = [
  "etcd",
  `--advertise-client-urls=https://${NODE_ADDRESS}:2379`,
  `--cert-file=${PKI}/server.crt`,
  "--client-cert-auth=true",
  `--data-dir=${DATA}`,
  `--initial-advertise-peer-urls=https://${NODE_ADDRESS}:2380`,
  `--initial-cluster=control-plane=https://${NODE_ADDRESS}:2380`,
  `--key-file=${PKI}/server.key`,
  `--listen-client-urls=https://127.0.0.1:2379,https://${NODE_ADDRESS}:2379`,
  "--listen-metrics-urls=http://127.0.0.1:2381",
  `--listen-peer-urls=https://${NODE_ADDRESS}:2380`,
  "--name=control-plane",
  `--peer-cert-file=${PKI}/peer.crt`,
  "--peer-client-cert-auth=true",
  `--peer-key-file=${PKI}/peer.key`,
  `--peer-trusted-ca-file=${PKI}/ca.crt`,
  "--snapshot-count=10000",
  `--trusted-ca-file=${PKI}/ca.crt`,
];

/** What kubeadm adds for each version of etcd, and the paths of its probes. */
const PODS = {
  "3.5": {
    flags: [
      "--experimental-initial-corrupt-check=true",
      "--experimental-watch-progress-notify-interval=5s",
    ],
    probes: [
      "/health?exclude=NOSPACE&serializable=true",
      "/health?serializable=false",
      "/livez",
      "/readyz",
    ],
  },
  "3.6": {
    flags: ["--feature-gates=InitialCorruptCheck=true", "--watch-progress-notify-interval=5s"],
    probes: ["/livez", "/readyz"],
  },
};

const { root, id, config } = unpackImage(X64);
addCertificates();
root.write("/etc/hosts", `127.0.0.1 localhost\n${NODE_ADDRESS} control-plane\n`);
host("mount", "--bind", root.folder, root.folder);
root.mountSystem();
host("mount", "-o", "remount,bind,ro", root.folder);

function addCertificates(): void {
  const openssl = new Openssl(mkdtempSync(join(tmpdir(), "pki-")));
  const ca = openssl.issue({ keyKind: "rsa:2048", subject: "/CN=etcd-ca", extensions: AUTHORITY });
  const names = `subjectAltName = DNS:control-plane, DNS:localhost, IP:127.0.0.1, IP:${NODE_ADDRESS}`;
  const member = [names, "extendedKeyUsage = serverAuth, clientAuth"];
  const leaves = {
    server: member,
    peer: member,
    "healthcheck-client": ["extendedKeyUsage = clientAuth"],
  };
  root.write(`${PKI}/ca.crt`, readFileSync(ca.certificate.path));
  for (const [name, extensions] of Object.entries(leaves)) {
    const { certificate, key } = openssl.issue({ keyKind: "rsa:2048", issuer: ca, extensions });
    root.write(`${PKI}/${name}.crt`, readFileSync(certificate.path));
    root.write(`${PKI}/${name}.key`, readFileSync(key.path));
  }
}

const tlsFlags = (pki: string): string[] => [
  `--cacert=${pki}/ca.crt`,
  `--cert=${pki}/healthcheck-client.crt`,
  `--key=${pki}/healthcheck-client.key`,
];

function inContainer(user: Start["user"]): Start {
  const env = Object.fromEntries(config.Env.map((entry) => entry.split("=") as [string, string]));
  return { env, cwd: config.WorkingDir, ...(user === undefined ? {} : { user }) };
}

/** Starts a container with a new volume, which belongs to its user. */
function startContainer(command: readonly string[], user?: Start["user"]): Program {
  host("mount", "-t", "tmpfs", "-o", `mode=700,uid=${user?.[0] ?? 0}`, "tmpfs", root.path(DATA));
  return root.start(command, { ...inContainer(user), isFirstProcess: true });
}

/**
 * Runs a container during `body`, and then sends SIGTERM to its process 1, which must exit with 0.
 * Returns its log.
 */
async function withContainer(
  command: readonly string[],
  user: Start["user"],
  body: (container: Program) => Promise<void>,
): Promise<string> {
  const container = startContainer(command, user);
  try {
    await body(container);
  } finally {
    // It has no child if the server has ended by itself.
    const { stdout: pid } = await run("pgrep", ["--parent", String(container.pid)]);
    if (pid !== "") process.kill(Number(pid), "SIGTERM");
    await container.ended;
  }
  assert.equal((await container.ended).code, 0, container.describe());
  return container.stderr;
}

for (const [version, { flags, probes }] of Object.entries(PODS)) {
  for (const user of [undefined, ANY_USER]) {
    test(`kubeadm's pod for etcd ${version}, as ${user === undefined ? "root" : "any user"}: probes and etcdctl`, async (t) => {
      const log = await withContainer([...KUBEADM, ...flags], user, async (container) => {
        await container.prints(READY);
        for (const path of probes) {
          t.diagnostic(`${path} ${host("curl", "-sSf", `http://127.0.0.1:2381${path}`).trim()}`);
        }
        const outside = [`--endpoints=https://${NODE_ADDRESS}:2379`, ...tlsFlags(root.path(PKI))];
        assert.equal(host(reference().etcdctl, ...outside, "put", "/registry/a", "1"), "OK\n");
        // As with `kubectl exec`. The name shows that the image can resolve host names.
        const inside = [
          "etcdctl",
          "--endpoints=https://control-plane:2379",
          ...tlsFlags(PKI),
          "get",
          "/registry/a",
        ];
        assert.equal(await root.run(inside, inContainer(user)), "/registry/a\n1\n");
      });
      assert.match(log, /closed etcd server/);
    });
  }
}

test("the default command starts a server", async () => {
  assert.deepEqual(config.Cmd, ["/usr/local/bin/etcd"]);
  await withContainer(config.Cmd, ANY_USER, async (container) => {
    await container.prints(READY);
    assert.equal(host(reference().etcdctl, "user", "add", "ann:secret"), "User ann created\n");
  });
});

test("SIGTERM ends a container that still waits for its cluster", async () => {
  const cluster = "--initial-cluster=default=http://localhost:2380,absent=http://127.0.0.3:2380";
  await withContainer([...config.Cmd, cluster], ANY_USER, async (container) => {
    await container.prints("starting an etcd server");
  });
});

test("etcdctl without a command prints the help, and starts no server", async () => {
  assert.match(await root.run(["etcdctl"], inContainer(ANY_USER)), /^Usage:/);
});

test("the image has the public certificate authorities, with that of S3", () => {
  const bundle = readFileSync(root.path("/etc/ssl/certs/ca-certificates.crt"), "utf8");
  const names = bundle.split(/(?=-----BEGIN)/).map((text) => new X509Certificate(text).subject);
  assert.ok(names.length > 100);
  assert.ok(names.some((name) => name.includes("CN=Amazon Root CA 1")));
});

test("the manual's line loads the image, and the tarball has the same image as the folder", async () => {
  assert.equal(skipWithout("podman", "podman"), false);
  // Podman's own folders are hidden by empty ones, so that the machine keeps no image.
  const isolate = "for folder in /var/lib /run /dev/shm; do mount -t tmpfs tmpfs $folder; done";
  const script = [
    isolate,
    installLine(PACKAGES.image),
    `podman image inspect --format '{{.Id}}' ${IMAGE_NAME}`,
  ];
  const { code, stdout, stderr } = await run(
    "unshare",
    ["--mount", "sh", "-ec", script.join("\n")],
    {
      cwd: RELEASE,
      env: { STORAGE_DRIVER: "vfs" },
    },
  );
  assert.equal(code, 0, stderr);
  assert.equal(`sha256:${stdout.trim().split("\n").at(-1)}`, id);
});
