/** The history of a key as text and as JSON lines. */
import { escapeLine } from "../../base/control-characters.js";
import { leaseText } from "../../base/lease-text.js";
import { base64FromBytes } from "../../base/proto/base64.js";
import { quoteBytes } from "../../base/go-quote.js";
import { utf8FromText } from "../../base/text.js";
import { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.js";
import type { KeyVersion } from "./key-history.js";
import {
  isKubernetesObject,
  isKubernetesSecret,
  SECRET_MASK,
  withoutKubernetesSecrets,
} from "../inspect/kubernetes-secrets.js";
import type { ObjectReader, ReadObject } from "./object-reader.js";
import { requestText } from "./plain-request.js";
import { describeTime, timeJson, type TimeText } from "./time-text.js";
import { describeChanges, textOf } from "./value-changes.js";

export interface HistoryLineOptions {
  readonly json: boolean;
  /** Shows the values of Kubernetes Secrets. */
  readonly showSecrets: boolean;
  readonly key?: Uint8Array;
  /** Reads the values that are objects of Kubernetes; without it, they are shown as bytes. */
  readonly objects?: ObjectReader | undefined;
}

/** What is shown of a version's value. */
interface ShownValue {
  readonly object: ReadObject | undefined;
  readonly changes: readonly string[];
}

/** Longer values are shortened in text; what changed in them is shown. */
const VALUE_BYTES_MAX = 300;

/** Returns the lines of one version after another, oldest first, without control characters. */
export function* historyLines(
  versions: readonly KeyVersion[],
  time: TimeText,
  options: HistoryLineOptions,
): Generator<string> {
  const { json, showSecrets, key = new Uint8Array(0), objects } = options;
  let previous: Uint8Array | undefined;
  let previousObject: ReadObject | undefined;
  for (const version of versions) {
    const { value } = version;
    const object = value !== undefined && isKubernetesObject(value) ? objects?.(key, value) : undefined;
    const isSecret = !showSecrets && version.value !== undefined && isKubernetesSecret(version.value);
    const shown = isSecret ? { ...version, value: SECRET_MASK } : version;
    const changes =
      object !== undefined && previousObject !== undefined
        ? changesOfObject(previousObject, object)
        : isSecret || previous === undefined || version.value === undefined
          ? []
          : describeChanges(previous, version.value);
    if (json) yield escapeLine(JSON.stringify(jsonOf(shown, changes, time, showSecrets)));
    else for (const line of textLines(shown, { object, changes }, time, options)) yield escapeLine(line);
    previousObject = object;
    previous = isSecret || version.deleted ? undefined : version.value;
  }
}

function* textLines(
  version: KeyVersion,
  { object, changes }: ShownValue,
  time: TimeText,
  { showSecrets, objects }: HistoryLineOptions,
): Generator<string> {
  const { revision, entry, isCertain } = version;
  yield `${revision === undefined ? "revision unknown" : `revision ${revision}`}: ${whatHappened(version)}`;
  if (entry === undefined) yield "  request   not in the log, or not certain";
  else {
    const user = entry.user === "" ? "" : `${entry.user} `;
    yield `  time      ${describeTime(entry.time, time)}`;
    yield `  request   ${user}through ${entry.member}, entry ${entry.index}: ${requestText(masked(entry.request, showSecrets), showSecrets, objects)}`;
  }
  if (!isCertain) yield "  uncertain its conditions may not have been met, or it was rejected";
  // The later versions of an object are shown by their changes, since an object has many lines.
  if (object !== undefined && changes.length === 0) yield* labelled("value", object.yaml.split("\n"));
  else if (object === undefined && version.value !== undefined) yield* labelled("value", valueLines(version.value));
  yield* labelled("changed", changes);
}

/** By the paths of the fields. */
function changesOfObject(before: ReadObject, after: ReadObject): string[] {
  if (before.json === after.json) return ["only fields that are not shown"];
  return describeChanges(utf8FromText(before.json), utf8FromText(after.json));
}

/** For example `changed, version 3`. */
export function whatHappened({ deleted, version, lease }: KeyVersion): string {
  if (deleted) return "deleted";
  const attached = lease === undefined || lease === 0n ? "" : `, lease ${leaseText(lease)}`;
  if (version === undefined) return `put${attached}`;
  return `${version === 1 ? "created" : `changed, version ${version}`}${attached}`;
}

function valueLines(value: Uint8Array): string[] {
  const shown = value.subarray(0, VALUE_BYTES_MAX);
  const text = shown.length === value.length ? textOf(value) : undefined;
  if (text !== undefined) return text === "" ? ['""'] : text.replace(/\n$/, "").split("\n");
  return [`${quoteBytes(shown)}${shown.length < value.length ? `… (${value.length} bytes)` : ""}`];
}

function* labelled(label: string, lines: readonly string[]): Generator<string> {
  for (const [i, line] of lines.entries()) {
    yield `  ${(i === 0 ? label : "").padEnd(10)}${line.replaceAll("\t", "  ").replaceAll("\r", "")}`;
  }
}

function masked(request: InternalRaftRequest, showSecrets: boolean): InternalRaftRequest {
  return showSecrets ? request : withoutKubernetesSecrets(request);
}

function jsonOf(version: KeyVersion, changes: readonly string[], time: TimeText, showSecrets: boolean): object {
  const { revision, deleted, value, lease, entry, isCertain } = version;
  const request = entry === undefined ? undefined : InternalRaftRequest.toJSON(masked(entry.request, showSecrets));
  return {
    revision,
    version: version.version,
    deleted,
    value: value === undefined ? undefined : base64FromBytes(value),
    lease: lease === undefined || lease === 0n ? undefined : leaseText(lease),
    changes: changes.length === 0 ? undefined : changes,
    certain: isCertain,
    index: entry?.index,
    ...(entry === undefined ? {} : timeJson(entry.time, time)),
    member: entry?.memberId,
    memberName: entry?.member,
    user: entry === undefined || entry.user === "" ? undefined : entry.user,
    request: withoutHeader(request),
  };
}

function withoutHeader(request: unknown): unknown {
  if (typeof request !== "object" || request === null) return undefined;
  return Object.fromEntries(Object.entries(request).filter(([name]) => name !== "header" && name !== "v2"));
}
