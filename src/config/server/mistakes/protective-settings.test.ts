import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { Environment } from "../../environment/environment.ts";
import { parseArguments } from "../arguments.ts";
import { gatherFlags } from "../../gather-flags.ts";

const directory = mkdtempSync(join(tmpdir(), "walnut-protective-"));
after(() => rmSync(directory, { recursive: true }));

interface Start {
  readonly file?: string;
  readonly flags?: readonly string[];
  readonly variables?: Environment;
}

async function gather({ file, flags = [], variables = {} }: Start): Promise<void> {
  const path = join(directory, "etcd.yml");
  writeFileSync(path, file ?? "");
  const args = file === undefined ? flags : [`--config-file=${path}`, ...flags];
  await gatherFlags(parseArguments(args).given, variables);
}

const CLIENT_AUTH = "client-transport-security.client-cert-auth";
const PEER_AUTH = "peer-transport-security.client-cert-auth";

test("a protective setting without effect stops the start, and the error names its right place", async () => {
  const cases: readonly (readonly [Start, string])[] = [
    [{ file: "client-cert-auth: true" }, CLIENT_AUTH],
    [{ file: "peer-client-cert-auth: true" }, PEER_AUTH],
    [{ file: `${PEER_AUTH}: true` }, PEER_AUTH],
    [{ file: "peer-transport-security: { client_cert_auth: true }" }, PEER_AUTH],
    [{ file: "client-transport-securty: { client-cert-auth: true }" }, CLIENT_AUTH],
    [{ file: "name: a\n---\nclient-transport-security: { client-cert-auth: true }" }, CLIENT_AUTH],
    [
      { file: "client-transport-security: { ca-file: ca.pem }" },
      "client-transport-security.trusted-ca-file",
    ],
    [{ file: "peer-transport-security: { crl-file: list }" }, "peer-crl-file"],
    [{ file: "peer-transport-security: { data-dir: /data }" }, "data-dir"],
    [{ file: "client-transport-security: { cipher-suites: [a] }" }, "cipher-suites"],
    [{ file: "backup_url: s3://bucket" }, "WALNUT_BACKUP_URL"],
    [{ file: "", flags: ["--client-cert-auth"] }, CLIENT_AUTH],
    [
      {
        file: "client-transport-security: { client-cert-auth: false }",
        flags: ["--client-cert-auth"],
      },
      CLIENT_AUTH,
    ],
    [{ file: "", variables: { ETCD_DATA_DIR: "/data" } }, "data-dir in the configuration file"],
    [{ variables: { ETCD_DATADIR: "/data" } }, "ETCD_DATA_DIR"],
    [{ variables: { WALNUT_DATA_DIR: "/data" } }, "ETCD_DATA_DIR"],
    [{ variables: { ETCD_CONFIGFILE: "etcd.yml" } }, "ETCD_CONFIG_FILE"],
    [{ variables: { ETCD_INTIAL_CLUSTER: "a=http://a:1" } }, "ETCD_INITIAL_CLUSTER"],
    [{ variables: { ETCD_CLIENT_CERT_AUHT: "true" } }, "ETCD_CLIENT_CERT_AUTH"],
    [{ variables: { ETCD_CFG_PEER_TRUSTED_CA_FILE: "ca.pem" } }, "ETCD_PEER_TRUSTED_CA_FILE"],
  ];
  for (const [start, place] of cases) {
    const message = new RegExp(`has no effect: replace it with ${RegExp.escape(place)}`);
    await assert.rejects(gather(start), { code: "FLAG_INVALID", message }, JSON.stringify(start));
  }
});

test("a setting that asks for nothing, is also set in the right way, or belongs to a script is accepted", async () => {
  const ofScripts = [
    "SSL_DIR",
    "CA_DIR",
    "CONF_FILE",
    "CLUSTER_ID",
    "CACERT",
    "CA_CERT_FILE",
    "BACKUP_DIR",
    "CERT",
  ];
  ofScripts.push("CLIENT_CERT_PATH", "CLIENT_CERTFILE", "PEER_CERTFILE", "PEER_CRT_FILE");
  const starts: readonly Start[] = [
    { file: "client-cert-auth: false\ntrusted-ca-file:\nclient-cert-file: a" },
    { file: "client-cert-auth: true\nclient-transport-security: { client-cert-auth: true }" },
    {
      file: "data-dir: /data",
      variables: { ETCD_DATA_DIR: "/other", ETCD_CLIENT_CERT_AUTH: "false" },
    },
    { file: "", flags: ["--host-whitelist=*"], variables: { ETCD_CONFIGFILE: "etcd.yml" } },
    { flags: ["--data-dir=/data"], variables: { ETCD_DATADIR: "/data" } },
    { variables: { ETCD_DATA_DIR: "", ETCD_TRUSTED_CA_FILE: "" } },
    { variables: Object.fromEntries(ofScripts.map((name) => [`ETCD_${name}`, "/path"])) },
  ];
  for (const start of starts) await assert.doesNotReject(gather(start), JSON.stringify(start));
});

test("a misplaced client-cert-auth is accepted where a trusted CA closes the port by itself", async () => {
  for (const port of ["peer", "client"]) {
    const file = (urls: string, authority: string): string =>
      `listen-${port}-urls: ${urls}
${port}-transport-security: { ${authority} ${port}-client-cert-auth: true, client_cert_auth: true }`;
    const authority = "trusted-ca-file: ca.pem,";
    await gather({ file: file("https://10.0.0.1:1", authority) });
    await gather({ file: file("https://10.0.0.1:1,http://127.0.0.1:2", authority) });

    const openPorts = [
      file("https://10.0.0.1:1", ""),
      file("http://127.0.0.1:1", authority),
      file("https://10.0.0.1:1, http://10.0.0.1:2", authority),
    ];
    for (const text of openPorts) {
      await assert.rejects(gather({ file: text }), { code: "FLAG_INVALID" }, text);
    }
  }
});
