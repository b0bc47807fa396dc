/**
 * Reads `metadata.managedFields` of a Kubernetes object, for the web page of `walnut open`. There,
 * the API server records which client has set which fields of the object, and when.
 */
import {
  fieldPath,
  fieldsOf,
  formatJson,
  isJsonObject,
  parseJson,
  textOf,
  type JsonObject,
} from "./json.ts";

/** A client, with the fields that it was the last to set. */
export interface FieldManager {
  /** The client, such as `kubectl`, `helm` or `kube-controller-manager`. */
  readonly manager: string;
  /** `Apply` or `Update`. */
  readonly operation: string;
  /** When it last changed one of the fields, such as `2026-03-14T09:26:53Z`. Empty if unknown. */
  readonly time: string;
  /** The subresource that it has changed, such as `status` or `scale`. Empty for the object itself. */
  readonly subresource: string;
  /**
   * The paths of the fields in their stored order, such as `spec.replicas` and
   * `spec.template.spec.containers[name="web"].image`.
   */
  readonly fields: readonly string[];
}

/** Returns the managers of an object, with the latest change first. */
export function fieldManagers(object: JsonObject): FieldManager[] {
  const entries = fieldsOf(object["metadata"])["managedFields"];
  if (!Array.isArray(entries)) return [];
  return entries.filter(isJsonObject).map(managerOf).sort(latestFirst);
}

function managerOf(entry: JsonObject): FieldManager {
  return {
    manager: textOf(entry["manager"]),
    operation: textOf(entry["operation"]),
    time: textOf(entry["time"]),
    subresource: textOf(entry["subresource"]),
    fields: [...pathsOf(fieldsOf(entry["fieldsV1"]), "")],
  };
}

function latestFirst(a: FieldManager, b: FieldManager): number {
  if (a.time < b.time) return 1;
  return a.time > b.time ? -1 : 0;
}

/**
 * Yields the path of each leaf in a tree of Kubernetes' format `FieldsV1`. The manager owns the
 * leaves. A name in the tree has one of these forms:
 *
 * - `f:NAME` is a field.
 * - `k:{…}` is the item of a list that has these keys.
 * - `v:VALUE` is the item of a list that has this value.
 * - `i:NUMBER` is the item of a list at this position.
 * - `.` is the enclosing field itself, which adds no path.
 */
function* pathsOf(tree: JsonObject, path: string): Generator<string> {
  for (const [name, subtree] of Object.entries(tree)) {
    if (name === ".") continue;
    const childPath = extendPath(path, name);
    const children = fieldsOf(subtree);
    const isLeaf = Object.keys(children).every((childName) => childName === ".");
    if (isLeaf) {
      yield childPath;
    } else {
      yield* pathsOf(children, childPath);
    }
  }
}

/** Appends one name of a `FieldsV1` tree to a path. */
function extendPath(path: string, name: string): string {
  const rest = name.slice(2);
  if (name.startsWith("f:")) return fieldPath(path, rest);

  const keys = name.startsWith("k:") ? parseJson(rest) : undefined;
  if (!isJsonObject(keys)) return `${path}[${rest}]`;
  const conditions = Object.entries(keys).map(([key, value]) => `${key}=${formatJson(value)}`);
  return `${path}[${conditions.join(",")}]`;
}
