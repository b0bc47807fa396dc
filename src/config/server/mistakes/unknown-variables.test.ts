import assert from "node:assert/strict";
import { devNull } from "node:os";
import { test } from "node:test";
import type { Environment } from "../../environment/environment.ts";
import { parseArguments } from "../arguments.ts";
import { parseConfigFile } from "../file/config-file.ts";
import { gatherFlags } from "../../gather-flags.ts";

const WITH_FILE = { ETCD_CONFIG_FILE: devNull };
const warned = async (environment: Environment): Promise<string> =>
  JSON.stringify((await gatherFlags(new Map(), environment)).warnings);

test("a variable that sets nothing is named with the setting that was meant, and without its value", async () => {
  for (const [variable, meant] of Object.entries({
    ETCD_PASSWORD: /does not enable authentication.*--initial-root-password-file/,
    ETCD_CLIENT_CERT_AUTH_FILE: /client-cert-auth/,
    ETCD_CFG_AUTO_TLS: /auto-tls/,
    ETCD_DISASTER_RECOVERY: /--backup-url/,
    ETCD_START_FROM_SNAPSHOT: /walnut snapshot restore/,
    WALNUT_AUTO_PILOT: /WALNUT_AUTOPILOT or/,
    WALNUT_MEMBERS_FILE: /--autopilot-members-file/,
    WALNUT_QUOTA_BACKEND_BYTE: /quota-backend-bytes/,
    WALNUT_SOMETHING_ELSE: /^(?!.*advice)/,
  })) {
    for (const others of [{}, WITH_FILE]) {
      const text = await warned({ ...others, [variable]: "hunter2" });
      assert.match(text, meant);
      assert.ok(text.includes(`"${variable}"`) && !text.includes("hunter2"), text);
    }
  }
});

test("the advice names a setting that applies, with or without a configuration file", async () => {
  const environment = { WALNUT_AUTO_TLS: "true" };
  assert.match(await warned(environment), /ETCD_AUTO_TLS or --auto-tls/);
  assert.match(
    await warned({ ...environment, ...WITH_FILE }),
    /client-transport-security.auto-tls in the/,
  );
  assert.throws(
    () => parseArguments(["--root-password=a"]),
    /did you mean --initial-root-password-file/,
  );
});

test("variables that Walnut reads, and those of Kubernetes' Services, cause no warning", async () => {
  for (const environment of [
    {
      WALNUT_EMULATE: "3.6",
      WALNUT_IGNORED_SIGNALS: "1",
      WALNUT_MEMORY_LIMIT: "1G",
      ETCDCTL_API: "3",
    },
    {
      WALNUT_PORT: "tcp://10.0.0.1:2379",
      WALNUT_PORT_2379_TCP_PROTO: "tcp",
      WALNUT_A_SERVICE_PORT_CLIENT: "2379",
    },
    { ETCD_SERVICE_HOST: "10.0.0.1", ALLOW_NONE_AUTHENTICATION: "yes" },
    { ALLOW_NONE_AUTHENTICATION: "no", WALNUT_INITIAL_ROOT_PASSWORD_FILE: "/p" },
  ]) {
    assert.equal(await warned(environment), "[]");
  }
  assert.match(await warned({ WALNUT_PORT: "2379" }), /WALNUT_PORT/);
});

test("an unknown key of the configuration file is named with the key that was meant", () => {
  for (const [yaml, meant] of Object.entries({
    "root-password: hunter2": /path in initial-root-password-file/,
    "initial-root-password-file:": /does not enable authentication/,
    "client-cert-auth: true": /mean client-transport-security.client-cert-auth\?/,
    "client_transport_security: {a: 1}": /mean client-transport-security\?/,
    "peer-transport-security: {ca-file: a}": /mean peer-transport-security.trusted-ca-file\?/,
    "peer-transport-security: {peer-cert-file: a}": /mean peer-transport-security.cert-file\?/,
    "peer-transport-security: {certFile: a}": /mean peer-transport-security.cert-file\?/,
    "memoryLimit: 1G": /mean memory-limit\?/,
  })) {
    const text = JSON.stringify(parseConfigFile(yaml, "f").warnings);
    assert.match(text, meant);
    assert.doesNotMatch(text, /hunter2/);
  }
});

test("a variable with a comment is named without its value, which is used as it is", async () => {
  const backup = { WALNUT_BACKUP_URL: "s3://bucket/prod" };
  for (const variable of ["ETCD_NAME", "ETCD_DISCOVERY_PASSWORD", "AWS_SECRET_ACCESS_KEY"]) {
    const text = await warned({ ...backup, [variable]: "hunter2\t# first" });
    assert.match(text, new RegExp(`seems to end with a comment.*"${variable}"`));
    assert.doesNotMatch(text, /hunter2|first/);
  }
  assert.equal(
    (await gatherFlags(new Map(), { ETCD_NAME: "m1 # first" })).given.get("name"),
    "m1 # first",
  );
  assert.equal(
    await warned({ ETCD_NAME: "m#1", PS1: "root # ", AWS_REGION: "unused # here" }),
    "[]",
  );
});
