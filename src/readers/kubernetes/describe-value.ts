/** Converts any value in etcd into readable text, for the web page of `walnut open`. */
import { formatJson } from "./json.ts";
import { readShownValue, type ShownOptions } from "./shown-value.ts";
import { formatYaml } from "./yaml.ts";

export interface DescribeOptions extends ShownOptions {
  /** Leave out `metadata.managedFields`, as `kubectl get` does. */
  readonly hideManagedFields?: boolean;
}

/** How many bytes of binary data are shown. */
const SHOWN_BYTES_MAX = 64;

/**
 * Returns the text of a value. It may have several lines, and no line end is added.
 *
 * An object of Kubernetes becomes YAML, with its credentials masked. Other JSON is indented, text
 * stays as it is, and binary data is shown in hexadecimal. An encrypted or damaged object becomes a
 * comment that says why it cannot be shown.
 *
 * @param key the value's key in etcd, which shows whether the value is a Secret
 */
export function describeValue(
  key: string,
  value: Uint8Array,
  options: DescribeOptions = {},
): string {
  const shown = readShownValue(key, value, options);
  switch (shown.kind) {
    case "object":
      return formatYaml(shown.object, options.hideManagedFields).trimEnd();
    case "encrypted":
    case "damaged":
      return `# ${shown.why}: ${value.length} bytes`;
    case "json":
      return formatJson(shown.json, 2);
    case "text":
      return shown.text;
    case "bytes":
      return hexadecimalText(value);
  }
}

/** Returns the bytes as `0x00ff`. A long value is cut, and its length is added. */
function hexadecimalText(value: Uint8Array): string {
  const head = [...value.subarray(0, SHOWN_BYTES_MAX)]
    .map((byte) => byte.toString(16).padStart(2, "0"))
    .join("");
  return value.length > SHOWN_BYTES_MAX ? `0x${head}… (${value.length} bytes)` : `0x${head}`;
}
