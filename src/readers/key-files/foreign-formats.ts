/**
 * Recognizes the files of other programs that `walnut import` would mistake for key files, which
 * are its own files of keys and values (`read-keys.ts`).
 *
 * They are valid YAML or JSON, but their values are encrypted or encoded, or their keys lie below
 * other fields. Imported as they are, they would replace the values that applications read.
 *
 * Each `maybe` function returns the text for an error, which names the format and the command that
 * converts it. It returns undefined if it recognizes nothing.
 */
import { isObject } from "../../base/input/json.ts";

type Fields = Readonly<Record<string, unknown>>;

const SOPS = "this is encrypted with SOPS; decrypt it with `sops --decrypt FILE`";
const RANGE_RESPONSE = "the output of `get -w json`";

/** The beginning of each value that SOPS has encrypted. */
const SOPS_CIPHERTEXT = "ENC[AES256_GCM,data:";
/** The encrypted checksum, which every file of SOPS has. */
const SOPS_CHECKSUM = /mac"?\s*[:=]\s*"?ENC\[AES256_GCM,data:/;

/** Each of these jq filters converts a key of another format into a JSON line of Walnut. */
const ETCD_FILTER = 'select(.lease == null) | {keyBase64: .key, valueBase64: (.value // "")}';
const CONSUL_EXPORT_FILTER = "{key, valueBase64: .value}";
const CONSUL_API_FILTER = '{key: .Key, valueBase64: (.Value // "")}';

/** The top-level names that `maybeForeignDocument` examines. Callers need parse only these. */
export const FOREIGN_FIELD_NAMES: ReadonlySet<string> = new Set(
  "sops header kvs apiVersion kind metadata request_id lease_duration action node key value flags mod_revision".split(
    " ",
  ),
);

/** How a file in a checkout begins until its program has decrypted or fetched the real content. */
const PLACEHOLDERS: readonly (readonly [start: string, finding: string])[] = [
  ["\0GITCRYPT\0", "this is encrypted with git-crypt; decrypt it with `git-crypt unlock`"],
  [
    "$ANSIBLE_VAULT;",
    "this is encrypted with Ansible Vault; decrypt it with `ansible-vault decrypt FILE`",
  ],
  [
    "version https://git-lfs.github.com/spec/",
    "this is a pointer of Git LFS; fetch its content with `git lfs pull`",
  ],
];
const PLACEHOLDER_BYTES_MAX = Math.max(...PLACEHOLDERS.map(([start]) => start.length));

/** Recognizes a map, or a JSON line, by its top-level fields. */
export function maybeForeignDocument(fields: Fields): string | undefined {
  const { sops, header, kvs, apiVersion, kind, metadata, node } = fields;
  if (isObject(sops) && "mac" in sops) return SOPS;

  const hasEtcdHeader = isObject(header) && "cluster_id" in header;
  const hasEtcdKeyValues = Array.isArray(kvs) && isEtcdKeyValue(kvs[0]);
  if (hasEtcdHeader || hasEtcdKeyValues) {
    return base64FormatText(RANGE_RESPONSE, `.kvs[] | ${ETCD_FILTER}`);
  }

  if (apiVersion !== undefined && kind !== undefined && isObject(metadata)) {
    const filter =
      kind === "Secret" ? "'(.data // {} | map_values(@base64d)) + (.stringData // {})'" : ".data";
    return `this is an object of Kubernetes; take the keys of a ConfigMap or a Secret with \`yq ${filter} FILE\``;
  }

  if ("request_id" in fields && "lease_duration" in fields) {
    return "this is a response of Vault; take its keys with `jq '.data.data // .data' FILE`";
  }
  if (fields["action"] === "get" && isObject(node)) {
    return "this is a response of etcd's v2 API; convert it with `jq -c '.. | objects | select(.value) | {key, value}' FILE`";
  }
  return maybeForeignKeyValue(fields, "");
}

/** Recognizes a file that is a JSON list, by its first item. */
export function maybeForeignList([first]: readonly unknown[]): string | undefined {
  if (!isObject(first)) return undefined;
  const foreignFormat = maybeForeignKeyValue(first, ".[] | ");
  if (foreignFormat !== undefined) return foreignFormat;

  const isListOfJsonLines = "key" in first || "keyBase64" in first;
  if (!isListOfJsonLines) return undefined;
  return "this is a list; convert it to JSON lines with `jq -c '.[]' FILE`";
}

/**
 * Recognizes a single value that SOPS has encrypted. The field `sops` is not enough to find such
 * values, because a file may have lost it in a merge.
 *
 * @param isNested whether the value is the JSON of a map or a list, in which any string counts
 */
export function maybeCiphertext(value: Uint8Array, isNested: boolean): string | undefined {
  const bytes = bufferOf(value);
  if (isNested) return bytes.includes(`"${SOPS_CIPHERTEXT}`) ? SOPS : undefined;

  // This runs for every value, so the first byte is checked before a string is made.
  if (value[0] !== SOPS_CIPHERTEXT.charCodeAt(0)) return undefined;
  const head = bytes.toString("latin1", 0, SOPS_CIPHERTEXT.length);
  return head === SOPS_CIPHERTEXT ? SOPS : undefined;
}

/** Recognizes a file of git-crypt, Ansible Vault or Git LFS by its first bytes. */
export function maybePlaceholder(content: Uint8Array): string | undefined {
  const head = bufferOf(content).toString("latin1", 0, PLACEHOLDER_BYTES_MAX);
  return PLACEHOLDERS.find(([start]) => head.startsWith(start))?.[1];
}

/** Recognizes a file in any format of SOPS, without parsing it. */
export function maybeSopsFile(content: Uint8Array): string | undefined {
  const bytes = bufferOf(content);
  const isSopsFile =
    bytes.includes(SOPS_CIPHERTEXT) && SOPS_CHECKSUM.test(bytes.toString("latin1"));
  return isSopsFile ? SOPS : undefined;
}

/**
 * Recognizes one key-value in the JSON of etcd or Consul.
 *
 * @param selection the start of a jq filter that selects such objects from the file
 */
function maybeForeignKeyValue(fields: Fields, selection: string): string | undefined {
  if (isEtcdKeyValue(fields)) return base64FormatText(RANGE_RESPONSE, selection + ETCD_FILTER);
  if ("key" in fields && "value" in fields && /^\d+$/.test(String(fields["flags"]))) {
    return base64FormatText("the output of `consul kv export`", selection + CONSUL_EXPORT_FILTER);
  }
  if ("Key" in fields && "Flags" in fields) {
    return base64FormatText("a response of Consul", selection + CONSUL_API_FILTER);
  }
  return undefined;
}

function isEtcdKeyValue(item: unknown): boolean {
  return isObject(item) && "key" in item && "mod_revision" in item;
}

function base64FormatText(format: string, filter: string): string {
  return `this is ${format}, which is in base64; convert it with \`jq -c '${filter}' FILE\``;
}

/** Returns the bytes as a `Buffer`, without copying them. */
function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}
