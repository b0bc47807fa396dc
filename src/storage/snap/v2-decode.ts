/**
 * Decodes and validates the JSON of the v2 store (docs/internals/formats/v2-store.md).
 *
 * Every function throws a `SnapshotError` with the code `SNAP_STORE_MALFORMED` for invalid input.
 * The parameter `location` tells the error's reader where in the document the value is.
 */
import { textFromUtf8 } from "../../base/binary/text.ts";
import { describeError } from "../../base/errors.ts";
import { isObject } from "../../base/input/json.ts";
import { SnapshotError } from "./errors.ts";
import { V2_STORE_VERSION } from "./v2-encode.ts";
import { makeStatistics, type V2History } from "./v2-history.ts";
import { parseExpireTime, V2Tree, type V2Event, type V2Node } from "./v2-tree.ts";

type JsonObject = Record<string, unknown>;

/** Decodes the JSON document of a whole store. */
export function decodeStoreJson(bytes: Uint8Array): { tree: V2Tree; history: V2History } {
  const document = asObject(parseDocument(bytes), "document");
  const watcherHub = asObject(document["WatcherHub"], "WatcherHub");
  const eventHistory = asObject(watcherHub["EventHistory"], "EventHistory");
  const queue = asObject(eventHistory["Queue"], "Queue");
  const statistics = asObject(document["Stats"], "Stats");

  const version = asCount(document["CurrentVersion"], "CurrentVersion");
  if (version !== V2_STORE_VERSION) {
    const problem = `found version ${version}, only ${V2_STORE_VERSION} is supported`;
    throw malformedStoreError("CurrentVersion", problem);
  }

  const root = decodeNode(document["Root"], "Root");
  if (root.children === undefined) throw malformedStoreError("Root", "not a directory");
  const tree = new V2Tree(root, asCount(document["CurrentIndex"], "CurrentIndex"));

  const history: V2History = {
    ...decodeEventRing(queue),
    startIndex: asCount(eventHistory["StartIndex"], "StartIndex"),
    lastIndex: asCount(eventHistory["LastIndex"], "LastIndex"),
    statistics: makeStatistics((name) => asCount(statistics[name], name)),
  };
  return { tree, history };
}

/** Parses the value of a key that holds a JSON object, such as the attributes of a member. */
export function parseNodeValue(node: V2Node): JsonObject {
  let value: unknown;
  try {
    value = JSON.parse(node.value);
  } catch (error) {
    throw malformedStoreError(node.path, `its value is not JSON (${describeError(error)})`, error);
  }
  return asObject(value, node.path);
}

export function asString(value: unknown, location: string): string {
  if (typeof value !== "string") throw malformedStoreError(location, "expected a string");
  return value;
}

/** Checks a list of strings. A missing list and Go's `null` are both empty. */
export function asStringList(value: unknown, location: string): string[] {
  if (value === undefined || value === null) return [];
  return asArray(value, location).map((item) => asString(item, location));
}

export function malformedStoreError(
  location: string,
  problem: string,
  cause?: unknown,
): SnapshotError {
  const detail = `the v2 store in the snapshot: ${location}: ${problem}`;
  const options = cause === undefined ? undefined : { cause };
  return new SnapshotError("SNAP_STORE_MALFORMED", detail, options);
}

function parseDocument(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(textFromUtf8(bytes));
  } catch (error) {
    throw malformedStoreError("document", `not JSON (${describeError(error)})`, error);
  }
}

/** Decodes a node, and all nodes below it. */
function decodeNode(value: unknown, location: string): V2Node {
  const json = asObject(value, location);
  const path = asString(json["Path"], `${location}.Path`);
  const expireTime = asString(json["ExpireTime"], `${path}.ExpireTime`);
  if (parseExpireTime(expireTime) === undefined) {
    throw malformedStoreError(`${path}.ExpireTime`, "expected a time");
  }
  return {
    path,
    createdIndex: asCount(json["CreatedIndex"], `${path}.CreatedIndex`),
    modifiedIndex: asCount(json["ModifiedIndex"], `${path}.ModifiedIndex`),
    expireTime,
    value: asString(json["Value"], `${path}.Value`),
    children: decodeChildren(json["Children"], path),
  };
}

/** Decodes the children of the node at `path`. Returns undefined if the node is a key. */
function decodeChildren(value: unknown, path: string): Map<string, V2Node> | undefined {
  if (value === null || value === undefined) return undefined;

  const children = new Map<string, V2Node>();
  for (const [name, child] of Object.entries(asObject(value, `${path}.Children`))) {
    children.set(name, decodeNode(child, `${path}/${name}`));
  }
  return children;
}

function decodeEventRing(queue: JsonObject): Pick<V2History, "events" | "front" | "back" | "size"> {
  const slots = asArray(queue["Events"], "Events");
  const events = slots.map((event, slot) => decodeEvent(event, `Events[${slot}]`));
  const front = asCount(queue["Front"], "Front");
  const back = asCount(queue["Back"], "Back");
  const size = asCount(queue["Size"], "Size");
  const capacity = asCount(queue["Capacity"], "Capacity");

  const fitsCapacity =
    events.length === capacity && front < capacity && back < capacity && size <= capacity;
  if (!fitsCapacity) {
    const problem = `a ring buffer of ${events.length} events, expected ${capacity}`;
    throw malformedStoreError("Queue", problem);
  }
  return { events, front, back, size };
}

/** Decodes one slot of the ring. The fields inside an event's nodes are not validated. */
function decodeEvent(value: unknown, location: string): V2Event | null {
  if (value === null) return null;

  const json = asObject(value, location);
  const node = asOptionalObject(json["node"], `${location}.node`);
  const prevNode = asOptionalObject(json["prevNode"], `${location}.prevNode`);
  const action = asString(json["action"], `${location}.action`);
  return { action, node, prevNode, refresh: json["refresh"] === true };
}

function asObject(value: unknown, location: string): JsonObject {
  if (!isObject(value)) throw malformedStoreError(location, "expected an object");
  return value;
}

function asOptionalObject(value: unknown, location: string): JsonObject | undefined {
  return value === undefined ? undefined : asObject(value, location);
}

function asArray(value: unknown, location: string): unknown[] {
  if (!Array.isArray(value)) throw malformedStoreError(location, "expected an array");
  return value;
}

/** Checks an index or a counter, which must be a safe integer and not negative. */
function asCount(value: unknown, location: string): number {
  if (typeof value !== "number" || !Number.isSafeInteger(value)) {
    throw malformedStoreError(location, `${String(value)} is not an index`);
  }
  if (value < 0) throw malformedStoreError(location, `${value} is negative`);
  return value;
}
