/** An object of Kubernetes as the log of a cluster and the history of a key show it. */
import { fieldManagers } from "./field-managers.js";
import { formatJson } from "./json.js";
import { readShownValue, type ShownOptions } from "./shown-value.js";
import { formatYaml, withoutManagedFields } from "./yaml.js";

/** Credentials are masked unless they were requested. */
export interface ReadableObject {
  /** The kind, and the client that changed the object last: `Deployment changed by kubectl`. */
  readonly summary: string;
  /** Without `metadata.managedFields`. The last line is not ended. */
  readonly yaml: string;
  /** The same, to compare versions. */
  readonly json: string;
}

/** Undefined for a value that is no object, is encrypted, or cannot be decoded. */
export function readableObject(key: string, value: Uint8Array, options: ShownOptions = {}): ReadableObject | undefined {
  const shown = readShownValue(key, value, options);
  if (shown.kind !== "object") return undefined;
  const { object } = shown;
  const [latest] = fieldManagers(object);
  const kind = typeof object["kind"] === "string" ? object["kind"] : "object";
  return {
    summary: latest === undefined || latest.manager === "" ? kind : `${kind} changed by ${latest.manager}`,
    get yaml() {
      return formatYaml(object, true).trimEnd();
    },
    get json() {
      return formatJson(withoutManagedFields(object));
    },
  };
}
