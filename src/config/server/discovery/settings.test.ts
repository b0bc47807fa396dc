import assert from "node:assert/strict";
import { test } from "node:test";
import { parseArguments } from "../arguments.ts";
import { parseConfigFile } from "../file/config-file.ts";
import { type ServerSettings, settingsOf } from "../settings/settings.ts";

const settings = (...args: string[]): ServerSettings => settingsOf(parseArguments(args).given);
const SERVICE = ["--discovery-token=t", "--discovery-endpoints=a:1,b:2"];

test("the token of the service replaces that of the cluster, and a member with the default name keeps its URLs", () => {
  const { member } = settings(
    ...SERVICE,
    "--initial-cluster-token=x",
    "--initial-cluster=",
    "--initial-advertise-peer-urls=http://h:1",
  );
  assert.equal(member.initialClusterToken, "t");
  assert.deepEqual(member.initialCluster, new Map([["default", ["http://h:1"]]]));
  assert.equal(settings("--discovery-user=u").discoveryService, undefined);
});

test("flags and the configuration file set the same connection", () => {
  const expected = {
    token: "t",
    endpoints: ["a:1", "b:2"],
    dialTimeoutMs: 1,
    requestTimeoutMs: 2,
    keepAliveMs: 3,
    keepAliveTimeoutMs: 4,
    tls: {
      files: { cert: "c", key: "k", cacert: "ca" },
      isOffByDefault: false,
      anyServer: false,
      serverName: "s",
    },
    user: { name: "u", password: "p" },
  };
  const flags =
    "dial-timeout=1ms request-timeout=2ms keepalive-time=3ms keepalive-timeout=4ms cert=c key=k cacert=ca server-name=s insecure-transport=false user=u password=p";
  assert.deepEqual(
    settings(...SERVICE, ...flags.split(" ").map((flag) => `--discovery-${flag}`)).discoveryService,
    expected,
  );
  const file = `
initial-cluster: default=http://localhost:2380
discovery-config:
  token: t
  client:
    endpoints: ["a:1", "b:2"]
    dial-timeout: 1000000
    request-timeout: 2000000
    keepalive-time: 3000000
    keepalive-timeout: 4000000
    secure: { cert: c, key: k, cacert: ca, server-name: s, insecure-transport: false, insecure-skip-tls-verify: false }
    auth: { username: u, password: p }
`;
  const { given, warnings } = parseConfigFile(file, "etcd.yml");
  assert.deepEqual(warnings, []);
  assert.deepEqual(settingsOf(given).discoveryService, expected);
});

test("skipping the verification selects TLS; the user may contain the password", () => {
  assert.equal(settings(...SERVICE).discoveryService?.tls.isOffByDefault, true);
  const service = settings(
    ...SERVICE,
    "--discovery-insecure-skip-tls-verify",
    "--discovery-user=u:p:q",
  ).discoveryService;
  assert.equal(service?.tls.isOffByDefault, false);
  assert.deepEqual(service.user, { name: "u", password: "p:q" });
});

test("incomplete and contradicting flags are rejected with etcd's errors", () => {
  const both = /^both --discovery-token and --discovery-endpoints must be set$/;
  const multiple = /^multiple discovery or bootstrap flags are set.*"discovery-endpoints"/;
  for (const [flags, detail] of [
    [["--discovery-token=t"], both],
    [["--discovery-endpoints=a:1"], both],
    [[...SERVICE, "--discovery-endpoints=a:1, "], /must not contain empty endpoints/],
    [[...SERVICE, "--initial-cluster=default=http://localhost:2380"], multiple],
    [[...SERVICE, "--discovery-srv=x"], multiple],
    [[...SERVICE, "--discovery=x"], multiple],
    [["--discovery-proxy=x", "--discovery-user=u"], /^both v2 discovery settings/],
  ] as const) {
    assert.throws(() => settings(...flags), { code: "FLAG_INVALID", exitCode: 1, detail });
  }
});

test("a password of the wrong type is not shown in the error", () => {
  const file = "discovery-config: { client: { auth: { password: 1234 } } }";
  assert.throws(() => parseConfigFile(file, "etcd.yml"), {
    detail: /password in etcd.yml is of another type: it must be a string/,
  });
});
