/**
 * Generates `src/readers/kubernetes/generated/schema.ts`: the fields of Kubernetes' built-in kinds
 * as they are stored in etcd, and their names in JSON.
 *
 * ```sh
 * node scripts/generate/kubernetes.ts DIR [OUT]   # OUT is another output file, for a test
 * ```
 *
 * DIR contains Kubernetes' packages `k8s.io/api` and `k8s.io/apimachinery`, and optionally
 * `k8s.io/kube-aggregator`, at any depth. Debian has them:
 *
 * ```sh
 * apt-get download golang-k8s-api-dev golang-k8s-apimachinery-dev
 * for package in *.deb; do dpkg-deb -x "$package" DIR; done
 * ```
 *
 * The script keeps the kinds and fields that the file already has and DIR does not, because
 * upgraded clusters still store them. So a new version of Kubernetes needs only one run.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { KubernetesSources, type ProtoField } from "./kubernetes-sources.ts";
import {
  emptyTable,
  type FieldTexts,
  formatTable,
  parseTable,
  type SchemaTable,
} from "./kubernetes-table.ts";
import { ROOT } from "../project/manifest.ts";

/** The kinds of these groups are requests, which are never stored. */
const REQUEST_GROUPS =
  /^(admission|apidiscovery|authentication|authorization|imagepolicy|testapigroup)\//;

/** The messages that have a JSON form of their own, and the decoder's name for that form. */
const SPECIAL_FORMS: Readonly<Record<string, string>> = {
  "intstr.IntOrString": "intorstring",
  "meta/v1.Duration": "duration",
  "meta/v1.FieldsV1": "json",
  "meta/v1.MicroTime": "microtime",
  "meta/v1.Time": "time",
  "resource.Quantity": "quantity",
  "runtime.RawExtension": "json",
};

const SHAPE_PREFIXES = { single: "", repeated: "[]", map: "{}" };

const [sourceDirectory, outputArgument] = process.argv.slice(2);
if (sourceDirectory === undefined) {
  console.error(
    "usage: node scripts/generate/kubernetes.ts DIR [OUT]      DIR contains k8s.io/api and k8s.io/apimachinery",
  );
  process.exit(1);
}
const output = resolve(outputArgument ?? join(ROOT, "src/readers/kubernetes/generated/schema.ts"));

const sources = KubernetesSources.read(sourceDirectory);
const storedMessages = findStoredMessages();
if (storedMessages.size === 0) {
  throw new Error(
    `${sourceDirectory}: no generated.proto of k8s.io/api and k8s.io/apimachinery below this folder`,
  );
}

const table = existsSync(output) ? parseTable(readFileSync(output, "utf8")) : emptyTable();
for (const name of storedMessages) updateMessage(table, name);
updateApiVersions(table);
mkdirSync(dirname(output), { recursive: true });
writeFileSync(output, formatTable(table));

const totalCount = table.messagesByPackage.values().reduce((sum, { size }) => sum + size, 0);
console.log(`${output}: ${storedMessages.size} messages read, ${totalCount} in all`);

/** Returns what a stored object can contain: the kinds with an `ObjectMeta`, and their parts. */
function findStoredMessages(): Set<string> {
  const names = new Set<string>();
  for (const [name, { fields }] of sources.messages) {
    const isKind = sources.maybeStruct(name)?.isKind === true;
    const hasObjectMeta = fields[0]?.type === "meta/v1.ObjectMeta";
    if (isKind && hasObjectMeta && !REQUEST_GROUPS.test(name)) names.add(name);
  }
  // The loop also visits the messages that it adds to the set.
  for (const name of names) {
    for (const { type } of sources.messages.get(name)!.fields) {
      if (isPlainMessage(type)) names.add(type);
    }
  }
  return names;
}

/** Whether a type is a message whose JSON form is an object with its fields. */
function isPlainMessage(type: string): boolean {
  const message = sources.messages.get(type);
  return message !== undefined && !message.isStringList && !(type in SPECIAL_FORMS);
}

/** Writes the current fields of a message into the table, followed by those that were removed. */
function updateMessage({ messagesByPackage }: SchemaTable, name: string): void {
  const [packageName, shortName] = name.split(".") as [string, string];
  const messages = messagesByPackage.getOrInsert(packageName, new Map());

  const fields: FieldTexts = new Map();
  for (const field of sources.messages.get(name)!.fields) {
    fields.set(field.number, formatField(name, field));
  }
  for (const [number, text] of messages.get(shortName) ?? []) {
    // New objects do not have a removed field. The mark `*` shows it only where it is stored.
    if (!fields.has(number)) fields.set(number, text.replace(/[*!]*:/, "*:"));
  }
  messages.set(shortName, fields);
}

function updateApiVersions({ packageByApiVersion, messagesByPackage }: SchemaTable): void {
  for (const [apiVersion, packageName] of sources.packageByApiVersion) {
    // `meta/v1` has only parts of other kinds.
    if (!messagesByPackage.has(packageName) || packageName === "meta/v1") continue;
    packageByApiVersion.set(apiVersion, packageName);
  }
}

/** Returns `NUMBER NAME MARKS : TYPE` without the spaces, for a field of the message `owner`. */
function formatField(owner: string, { number, name, shape, type }: ProtoField): string {
  const goField = sources.maybeStruct(owner)?.fields.get(number);
  if (goField === undefined) {
    throw new Error(`${owner}: the Go type has no field ${number} (${name})`);
  }
  const { jsonName, jsonOptions, isPointer } = goField;

  // Go's `omitempty` has no effect on a struct. Only `omitzero` omits one.
  const hasStructType = isPlainMessage(type) || type in SPECIAL_FORMS;
  const isStruct = shape === "single" && !isPointer && hasStructType;
  const isOmittedIfEmpty = jsonOptions.includes(isStruct ? "omitzero" : "omitempty");

  let marks = "";
  if (isPointer && shape === "single") marks += "*";
  if (!isOmittedIfEmpty && !jsonOptions.includes("inline")) marks += "!";
  return `${number}${jsonName}${marks}:${SHAPE_PREFIXES[shape]}${formatType(owner, type)}`;
}

/** Returns the table's name for a type. A message of the owner's package needs no package name. */
function formatType(owner: string, type: string): string {
  const specialForm = SPECIAL_FORMS[type];
  if (specialForm !== undefined) return specialForm;
  if (sources.messages.get(type)?.isStringList) return "strings";
  const ownPrefix = `${owner.split(".")[0]}.`;
  if (isPlainMessage(type) && type.startsWith(ownPrefix)) return type.slice(ownPrefix.length);
  return type;
}
