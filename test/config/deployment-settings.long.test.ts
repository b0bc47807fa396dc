/**
 * A member starts with the settings that kubeadm, k3s and Bitnami's chart give to etcd, and with
 * the variables that Kubernetes adds. Only the paths, addresses and ports are those of the test.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import { stringify } from "yaml";
import { HANG_MS } from "../../src/base/test-support/until.ts";
import { TestAuthority } from "../../src/net/tls/test-support/authority.ts";
import { walnut } from "../support/binaries.ts";
import { freePort } from "../support/ports.ts";
import { Running } from "../support/running.ts";
import { TestServers } from "../support/servers.ts";
import { type Output, run } from "../support/tools.ts";

type Variables = Readonly<Record<string, string>>;

/** A machine with certificates and free ports. */
class Machine {
  readonly #servers: TestServers;
  readonly folder: string;
  readonly dataDir: string;
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  readonly addresses: Readonly<Record<"client" | "peer" | "metrics" | "http", string>>;

  static async create(t: TestContext): Promise<Machine> {
    const address = async (): Promise<string> => `127.0.0.1:${await freePort()}`;
    return new Machine(t, {
      client: await address(),
      peer: await address(),
      metrics: await address(),
      http: await address(),
    });
  }

  private constructor(t: TestContext, addresses: Machine["addresses"]) {
    this.#servers = TestServers.for(t);
    this.folder = this.#servers.folder;
    this.dataDir = join(this.folder, "data");
    this.addresses = addresses;
    const authority = TestAuthority.for(t);
    const { certificate, key } = authority.issue();
    this.ca = authority.trustedAuthority.path;
    this.cert = certificate.path;
    this.key = key.path;
  }

  async start(flags: readonly string[], variables: Variables = {}): Promise<void> {
    const member = this.#servers.own(
      new Running([...walnut().command, ...flags], variables, this.folder),
    );
    await member.mustStart(HANG_MS, () => member.summary("the member"));
  }

  put(scheme: "http" | "https", ...flags: readonly string[]): Promise<Output> {
    const [program, ...args] = walnut().command;
    const connection = [
      `--endpoints=${scheme}://${this.addresses.client}`,
      "--dial-timeout=30s",
      "--command-timeout=30s",
    ];
    return run(program!, [...args, "put", "a", "1", ...connection, ...flags]);
  }

  async assertServesWithCertificate(): Promise<void> {
    const { stdout, stderr } = await this.put(
      "https",
      `--cacert=${this.ca}`,
      `--cert=${this.cert}`,
      `--key=${this.key}`,
    );
    assert.equal(stdout, "OK\n", stderr);
  }
}

test("a member starts with the flags of kubeadm", async (t) => {
  const machine = await Machine.create(t);
  const { client, peer, metrics } = machine.addresses;
  const flagsOfPort = (prefix: string): string[] => [
    `${prefix}cert-file=${machine.cert}`,
    `${prefix}key-file=${machine.key}`,
    `${prefix}trusted-ca-file=${machine.ca}`,
    `${prefix}client-cert-auth=true`,
  ];
  await machine.start([
    "--name=node",
    `--data-dir=${machine.dataDir}`,
    `--listen-client-urls=https://${client}`,
    `--advertise-client-urls=https://${client}`,
    `--listen-peer-urls=https://${peer}`,
    `--initial-advertise-peer-urls=https://${peer}`,
    `--initial-cluster=node=https://${peer}`,
    `--listen-metrics-urls=http://${metrics}`,
    "--feature-gates=InitialCorruptCheck=true",
    "--snapshot-count=10000",
    "--watch-progress-notify-interval=5s",
    ...flagsOfPort("--"),
    ...flagsOfPort("--peer-"),
  ]);
  await machine.assertServesWithCertificate();
});

test("a member starts with the configuration file of k3s", async (t) => {
  const machine = await Machine.create(t);
  const { client, peer, metrics, http } = machine.addresses;
  const security = {
    "cert-file": machine.cert,
    "key-file": machine.key,
    "trusted-ca-file": machine.ca,
    "client-cert-auth": true,
  };
  const settings = {
    name: "node-34eb565b",
    "data-dir": machine.dataDir,
    "listen-client-urls": `https://${client}`,
    "listen-client-http-urls": `https://${http}`,
    "advertise-client-urls": `https://${client}`,
    "listen-peer-urls": `https://${peer}`,
    "initial-advertise-peer-urls": `https://${peer}`,
    "initial-cluster": `node-34eb565b=https://${peer}`,
    "initial-cluster-state": "new",
    "listen-metrics-urls": `http://${metrics}`,
    "client-transport-security": security,
    "peer-transport-security": { ...security },
    "election-timeout": 5000,
    "heartbeat-interval": 500,
    "experimental-initial-corrupt-check": true,
    "experimental-watch-progress-notify-interval": 5_000_000_000,
    "snapshot-count": 10_000,
    "socket-options": { "reuse-address": true, "reuse-port": true },
    logger: "zap",
    "log-outputs": ["stderr"],
  };
  writeFileSync(join(machine.folder, "config"), stringify(settings));
  await machine.start(["--config-file=config"]);
  await machine.assertServesWithCertificate();
});

/** What Kubernetes sets for a Service with the ports `client` and `peer`. */
function variablesOfService(name: string): Variables {
  const host = "10.96.0.7";
  const ofPorts = ["2379", "2380"].flatMap((port): [string, string][] => [
    [`${name}_PORT_${port}_TCP`, `tcp://${host}:${port}`],
    [`${name}_PORT_${port}_TCP_PROTO`, "tcp"],
    [`${name}_PORT_${port}_TCP_PORT`, port],
    [`${name}_PORT_${port}_TCP_ADDR`, host],
  ]);
  return {
    [`${name}_SERVICE_HOST`]: host,
    [`${name}_SERVICE_PORT`]: "2379",
    [`${name}_SERVICE_PORT_CLIENT`]: "2379",
    [`${name}_SERVICE_PORT_PEER`]: "2380",
    [`${name}_PORT`]: `tcp://${host}:2379`,
    ...Object.fromEntries(ofPorts),
  };
}

/** The variables in a pod of Bitnami's chart with one replica, which has no initial cluster. */
function variablesOfBitnami(machine: Machine, scheme: "http" | "https"): Variables {
  const { client, peer } = machine.addresses;
  const home = "/opt/bitnami/etcd";
  const ofImage = {
    ETCD_BASE_DIR: home,
    ETCD_BIN_DIR: `${home}/bin`,
    ETCD_TMP_DIR: `${home}/tmp`,
    ETCD_CONF_DIR: `${home}/conf`,
    ETCD_DEFAULT_CONF_DIR: `${home}/conf.default`,
    ETCD_CONF_FILE: `${home}/conf/etcd.yaml`,
    ETCD_VOLUME_DIR: "/bitnami/etcd",
    ETCD_SNAPSHOTS_DIR: "/snapshots",
    ETCD_INIT_SNAPSHOTS_DIR: "/init-snapshot",
    ETCD_SNAPSHOT_HISTORY_LIMIT: "1",
    ETCD_NEW_MEMBERS_ENV_FILE: `${machine.dataDir}/new_member_envs`,
    ETCD_DAEMON_USER: "etcd",
    ETCD_DAEMON_GROUP: "etcd",
    ETCD_INITIAL_CLUSTER: "",
    ETCD_INITIAL_CLUSTER_TOKEN: "",
    ETCD_EXTRA_AUTH_FLAGS: "",
    ETCD_TRUSTED_CA_FILE: "",
    ETCD_CLIENT_CERT_AUTH: "false",
    ETCD_AUTO_TLS: "false",
    ETCD_PEER_AUTO_TLS: "false",
  };
  const ofChart = {
    ETCDCTL_API: "3",
    ETCD_ON_K8S: "yes",
    ETCD_START_FROM_SNAPSHOT: "no",
    ETCD_DISASTER_RECOVERY: "yes",
    ETCD_CLUSTER_DOMAIN: "etcd-headless.default.svc.cluster.local",
    ETCD_NAME: "etcd-0",
    ETCD_DATA_DIR: machine.dataDir,
    ETCD_LOG_LEVEL: "info",
    ETCD_LISTEN_CLIENT_URLS: `${scheme}://${client}`,
    ETCD_ADVERTISE_CLIENT_URLS: `${scheme}://${client}`,
    ETCD_LISTEN_PEER_URLS: `${scheme}://${peer}`,
    ETCD_INITIAL_ADVERTISE_PEER_URLS: `${scheme}://${peer}`,
  };
  return {
    ...variablesOfService("ETCD"),
    ...variablesOfService("ETCD_METRICS"),
    ...ofImage,
    ...ofChart,
  };
}

test("a member starts with the variables of Bitnami's chart, if it gets root's password as a file", async (t) => {
  const machine = await Machine.create(t);
  writeFileSync(join(machine.folder, "password"), "secret");
  await machine.start(["--initial-root-password-file=password"], {
    ...variablesOfBitnami(machine, "http"),
    ALLOW_NONE_AUTHENTICATION: "no",
    ETCD_ROOT_PASSWORD: "secret",
    ETCD_AUTH_TOKEN: `jwt,priv-key=${machine.key},sign-method=ES256,ttl=10m`,
  });
  assert.equal((await machine.put("http", "--user=root:secret")).stdout, "OK\n");
  assert.match((await machine.put("http")).stderr, /user name is empty/);
});

test("a member starts with the variables of Bitnami's chart for client certificates and automatic peer TLS", async (t) => {
  const machine = await Machine.create(t);
  await machine.start([], {
    ...variablesOfBitnami(machine, "https"),
    ALLOW_NONE_AUTHENTICATION: "yes",
    ETCD_CERT_FILE: machine.cert,
    ETCD_KEY_FILE: machine.key,
    ETCD_TRUSTED_CA_FILE: machine.ca,
    ETCD_CLIENT_CERT_AUTH: "true",
    ETCD_PEER_AUTO_TLS: "true",
  });
  await machine.assertServesWithCertificate();
});
