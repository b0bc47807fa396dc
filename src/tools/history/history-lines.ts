/** Formats the history of a key for `walnut history`, as text or as JSON lines. */
import { textFromUtf8, utf8FromText } from "../../base/binary/text.ts";
import { escapeLine, unicodeEscape } from "../../base/display/control-characters.ts";
import { leaseText } from "../../base/display/lease-text.ts";
import { quoteBytes } from "../../base/go/go-quote.ts";
import { intervalOfKey } from "../../base/key-ranges.ts";
import { base64FromBytes } from "../../base/proto/base64.ts";
import type { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { SECRET_MASK, withoutKubernetesSecrets } from "../../readers/log/kubernetes-secrets.ts";
import { formatJson, type JsonObject } from "../../readers/kubernetes/json.ts";
import { newestTime, readObjectFacts } from "../../readers/kubernetes/object-facts.ts";
import { readShownValue } from "../../readers/kubernetes/shown-value.ts";
import { formatYaml, withoutManagedFields } from "../../readers/kubernetes/yaml.ts";
import type { KeyVersion } from "./key-version.ts";
import { RequestSummaries } from "./kubernetes/request-summaries.ts";
import { expiryText, requestJson, requestText } from "./plain-request.ts";
import { describeTime, timeJson, type TimeText } from "../../readers/log/time-text.ts";
import { describeChanges, textOf } from "./value-changes.ts";

/** The text format shortens longer values. It still shows what has changed in them. */
const VALUE_BYTES_MAX = 300;
const LABEL_WIDTH = 10;

export interface HistoryLineOptions {
  readonly json: boolean;
  /** Whether to show the credentials in Kubernetes objects. */
  readonly showSecrets: boolean;
  /** The key that the versions belong to. A large transaction is reduced to this key's part. */
  readonly key?: Uint8Array;
}

/** A version, with everything that is shown about it. */
interface ShownVersion {
  /** The version. If its value is secret, a mask has replaced that value. */
  readonly version: KeyVersion;
  /** The decoded value, if it is a Kubernetes object. */
  readonly object: JsonObject | undefined;
  /**
   * The request in Kubernetes' words, such as `delete Pod shop/web-1`, if an API server has made
   * it.
   */
  readonly summary: string | undefined;
  /**
   * If the version's log entry is not known, this is the newest time in its Kubernetes object, in
   * milliseconds since 1970. Otherwise, and if there is no such time, it is 0.
   */
  readonly stampMs: number;
  /** The differences from the previous version. */
  readonly changes: readonly string[];
}

/** Yields the lines of all versions, oldest first. The lines have no control characters. */
export function* historyLines(
  versions: readonly KeyVersion[],
  timeText: TimeText,
  options: HistoryLineOptions,
): Generator<string> {
  for (const shown of shownVersions(versions, options)) {
    if (options.json) {
      yield escapeLine(JSON.stringify(jsonOf(shown, timeText, options.showSecrets)));
    } else {
      for (const line of textLines(shown, timeText, options)) yield escapeLine(line);
    }
  }
}

/** Describes the differences between two Kubernetes objects, by the paths of their fields. */
export function changesOfObject(before: JsonObject, after: JsonObject): string[] {
  const oldJson = formatJson(withoutManagedFields(before));
  const newJson = formatJson(withoutManagedFields(after));
  if (oldJson === newJson) return ["only fields that are not shown"];

  // Control characters must be escaped, or `describeChanges` would treat the texts as binary.
  const bytesOf = (json: string): Uint8Array =>
    utf8FromText(json.replace(/\p{C}/gu, unicodeEscape));
  return describeChanges(bytesOf(oldJson), bytesOf(newJson));
}

/** Returns a few words for a version, for example `changed, version 3`. */
export function whatHappened({ deleted, version, lease }: KeyVersion): string {
  if (deleted) return "deleted";
  const leaseSuffix = lease === undefined || lease === 0n ? "" : `, lease ${leaseText(lease)}`;
  if (version === undefined) return `put${leaseSuffix}`;
  if (version === 1) return `created${leaseSuffix}`;
  return `changed, version ${version}${leaseSuffix}`;
}

/** Decodes and masks each version, and compares it with the version before. */
function* shownVersions(
  versions: readonly KeyVersion[],
  { showSecrets, key = new Uint8Array(0) }: HistoryLineOptions,
): Generator<ShownVersion> {
  const summaries = new RequestSummaries({ seesEachWrite: true });
  let previousValue: Uint8Array | undefined;
  let previousObject: JsonObject | undefined;

  for (const version of versions) {
    const { value, entry } = version;
    const decoded =
      value === undefined ? undefined : readShownValue(textFromUtf8(key), value, { showSecrets });
    const object = decoded?.kind === "object" ? decoded.object : undefined;
    // `masked` is set if credentials in the value were masked, which `showSecrets` turns off. A
    // `damaged` Kubernetes object cannot be searched for credentials, so it counts as secret, too
    // (`../../readers/kubernetes/shown-value.ts`).
    const isSecret = decoded?.masked !== undefined || (decoded?.kind === "damaged" && !showSecrets);

    let changes: readonly string[] = [];
    if (object !== undefined && previousObject !== undefined) {
      changes = changesOfObject(previousObject, object);
    } else if (!isSecret && previousValue !== undefined && value !== undefined) {
      changes = describeChanges(previousValue, value);
    }

    // The summaries must see every value, in order to name the client of the next write.
    const summary = entry === undefined ? undefined : summaries.describe(entry.request, entry.time);
    if (value !== undefined && summary === undefined) summaries.onValue(key, value, entry?.time);

    const facts = value !== undefined && entry === undefined ? readObjectFacts(value) : undefined;
    yield {
      version: isSecret ? { ...version, value: SECRET_MASK } : version,
      object,
      summary,
      stampMs: facts === undefined ? 0 : newestTime(facts) * 1000,
      changes,
    };
    previousObject = object;
    previousValue = isSecret || version.deleted ? undefined : value;
  }
}

function* textLines(
  { version, object, summary, stampMs, changes }: ShownVersion,
  timeText: TimeText,
  { showSecrets, key }: HistoryLineOptions,
): Generator<string> {
  const { revision, entry, isCertain } = version;
  yield `revision ${revision ?? "unknown"}: ${whatHappened(version)}`;

  if (entry === undefined) {
    if (stampMs > 0) {
      yield `  time      unknown; the newest time in the object is ${timeText.local(stampMs)}`;
    }
    yield "  request   not in the log, or not certain";
  } else {
    const keys = key === undefined ? undefined : intervalOfKey(key);
    const request = entry.isExpiry
      ? expiryText(entry.request)
      : (summary ?? requestText(shownRequest(entry.request, showSecrets), showSecrets, keys));
    const user = entry.user === "" ? "" : `${entry.user} `;
    yield `  time      ${describeTime(entry.time, timeText)}`;
    yield `  request   ${user}through ${entry.member?.name ?? "-"}, entry ${entry.index}: ${request}`;
  }
  if (!isCertain) yield "  uncertain its conditions may not have been met, or it was rejected";

  // An object has many lines, so its later versions are shown only by their changes.
  if (object !== undefined && changes.length === 0) {
    yield* labelled("value", formatYaml(object, true).trimEnd().split("\n"));
  } else if (object === undefined && version.value !== undefined) {
    yield* labelled("value", valueLines(version.value));
  }
  yield* labelled("changed", changes);
}

/** Shows a short text as it is. A long or binary value becomes one quoted line. */
function valueLines(value: Uint8Array): string[] {
  if (value.length > VALUE_BYTES_MAX) {
    return [`${quoteBytes(value.subarray(0, VALUE_BYTES_MAX))}… (${value.length} bytes)`];
  }
  const text = textOf(value);
  if (text === undefined) return [quoteBytes(value)];
  if (text === "") return ['""'];
  return text.replace(/\n$/, "").split("\n");
}

/** Indents lines, and puts the label before the first line. */
function* labelled(label: string, lines: readonly string[]): Generator<string> {
  for (const [position, line] of lines.entries()) {
    const margin = (position === 0 ? label : "").padEnd(LABEL_WIDTH);
    yield `  ${margin}${line.replaceAll("\t", "  ").replaceAll("\r", "")}`;
  }
}

function shownRequest(request: InternalRaftRequest, showSecrets: boolean): InternalRaftRequest {
  return showSecrets ? request : withoutKubernetesSecrets(request);
}

function jsonOf(
  { version, summary, changes }: ShownVersion,
  timeText: TimeText,
  showSecrets: boolean,
): object {
  const { revision, deleted, value, lease, entry, isCertain } = version;
  return {
    revision,
    version: version.version,
    deleted,
    value: value === undefined ? undefined : base64FromBytes(value),
    lease: lease === undefined || lease === 0n ? undefined : leaseText(lease),
    changes: changes.length === 0 ? undefined : changes,
    certain: isCertain,
    index: entry?.index,
    ...(entry === undefined ? {} : timeJson(entry.time, timeText)),
    member: entry?.member?.id,
    memberName: entry?.member?.name,
    user: entry?.user === "" ? undefined : entry?.user,
    expired: entry?.isExpiry === true ? true : undefined,
    summary,
    request:
      entry === undefined ? undefined : requestJson(shownRequest(entry.request, showSecrets)),
  };
}
