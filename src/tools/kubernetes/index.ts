/**
 * Objects that Kubernetes stores in etcd.
 *
 *   describeValue("/registry/pods/shop/web-0", value)      YAML, credentials masked
 *   const stored = readValue(value);
 *   if (stored.kind === "object") fieldManagers(stored.object);
 */
export { withoutCredentials } from "./credentials.js";
export { type DescribeOptions, describeValue } from "./describe-value.js";
export { KubernetesError } from "./errors.js";
export { type ExportedPair, jsonLine, yamlDocument } from "./export-pair.js";
export { type FieldManager, fieldManagers } from "./field-managers.js";
export { formatJson, type Json, type JsonObject } from "./json.js";
export { Omissions } from "./omissions.js";
export { readValue, type StoredValue } from "./read-value.js";
