import assert from "node:assert/strict";
import { test } from "node:test";
import { keysOfFile } from "./read-keys.ts";
import { directoryWith, read } from "./test-support/files.ts";

const CIPHERTEXT = "ENC[AES256_GCM,data:MTA=,iv:MQ==,tag:Mg==,type:int]";
const SOPS = /encrypted with SOPS; .*`sops --decrypt FILE`/;
const ETCD_PAIR = '{"value":"MQ==","mod_revision":2,"key":"YQ=="}';
const CONSUL_PAIR = '{"key":"a","flags":0,"value":"MQ=="}';

for (const [title, name, content, error] of [
  ["a YAML file of SOPS", "k.yaml", `a: ${CIPHERTEXT}\nsops:\n  mac: ${CIPHERTEXT}\n`, SOPS],
  ["a JSON file of SOPS", "k.json", `{"a":"${CIPHERTEXT}","sops":{"mac":"${CIPHERTEXT}"}}`, SOPS],
  ["a nested ciphertext", "k.yaml", `a:\n  password: ${CIPHERTEXT}\n`, SOPS],
  ["a ciphertext in a JSON line", "k.jsonl", `{"key":"a","value":"${CIPHERTEXT}"}`, SOPS],
  ["a file of git-crypt", "k.yaml", "\0GITCRYPT\0abc", /`git-crypt unlock`/],
  [
    "a file of Ansible Vault",
    "k.yaml",
    "$ANSIBLE_VAULT;1.1;AES256\n6162\n",
    /`ansible-vault decrypt FILE`/,
  ],
  [
    "a range in another order",
    "k.json",
    `{"count":1,"kvs":[${ETCD_PAIR}]}`,
    /`get -w json`.*'\.kvs\[\] \| /,
  ],
  ["an empty range", "dump", '{"header":{"revision":1,"cluster_id":"1"}}', /`get -w json`/],
  ["a range as a JSON line", "k.jsonl", `{"kvs":[${ETCD_PAIR}]}`, /`get -w json`.*'\.kvs\[\] \| /],
  ["a range in YAML", "k.yaml", "kvs:\n  - key: YQ==\n    mod_revision: 2\n", /`get -w json`/],
  ["the keys of a range", "k.json", `[${ETCD_PAIR}]`, /`get -w json`.*'\.\[\] \| /],
  [
    "Consul's export",
    "k.json",
    `[${CONSUL_PAIR}]`,
    /consul kv export.*'\.\[\] \| \{key, valueBase64: \.value\}'/,
  ],
  [
    "Consul's export in lines",
    "dump",
    `${CONSUL_PAIR}\n${CONSUL_PAIR}`,
    /consul kv export.*'\{key, valueBase64/,
  ],
  ["one key of Consul", "k.json", CONSUL_PAIR, /consul kv export/],
  [
    "Consul's response in lines",
    "k.json",
    '{"Key":"a","Flags":0}\n{"Key":"b","Flags":0}',
    /response of Consul/,
  ],
  [
    "a ConfigMap",
    "k.yaml",
    "apiVersion: v1\nkind: ConfigMap\nmetadata: {}\ndata: {a: b}\n",
    /`yq \.data FILE`/,
  ],
  [
    "a Secret",
    "k.yaml",
    "apiVersion: v1\nkind: Secret\nmetadata: {}\ndata: {a: Yg==}\n",
    /Kubernetes.*@base64d/,
  ],
  [
    "a response of Vault",
    "k.json",
    '{"request_id":"1","lease_duration":0,"data":{}}',
    /response of Vault/,
  ],
  ["a response of etcd v2", "k.json", '{"action":"get","node":{"dir":true}}', /v2 API/],
  ["a list of our lines", "k.json", '[{"key":"a","value":"1"}]', /`jq -c '\.\[\]' FILE`/],
  [
    "a line with another field",
    "k.jsonl",
    '{"key":"a","value":"MQ==","encoding":"base64"}',
    /"encoding" is not known/,
  ],
] as const) {
  test(`${title} is rejected by name`, (t) => assert.rejects(read(t, name, content), error));
}

test("a directory is rejected if a file is still encrypted, or is only a pointer", async (t) => {
  for (const [content, error] of [
    [`A=${CIPHERTEXT}\nsops_mac=${CIPHERTEXT}\n`, SOPS],
    [`{"data": "${CIPHERTEXT}", "sops": {"mac": "${CIPHERTEXT}"}}`, SOPS],
    ["\0GITCRYPT\0abc", /secret: this is encrypted with git-crypt/],
    ["version https://git-lfs.github.com/spec/v1\noid sha256:1\n", /`git lfs pull`/],
  ] as const) {
    await assert.rejects(keysOfFile(directoryWith(t, { secret: content })), error);
  }
});

test("ordinary keys may have the names of those fields, and an exported ciphertext goes back", async (t) => {
  const keys = {
    sops: "on",
    header: "X-Id",
    kvs: "3",
    apiVersion: "v1",
    kind: "shop",
    key: "a",
    flags: "-v",
    value: "1",
  };
  assert.deepEqual(await read(t, "k.json", JSON.stringify(keys, null, 2)), keys);
  assert.deepEqual(await read(t, "k.jsonl", `{"key":"a","revision":2,"value":"${CIPHERTEXT}"}`), {
    a: CIPHERTEXT,
  });
});
