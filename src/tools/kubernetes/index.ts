/**
 * Objects that Kubernetes stores in etcd.
 *
 *   describeValue("/registry/pods/shop/web-0", value)      YAML, credentials masked
 *   const stored = readValue(value);
 *   if (stored.kind === "object") fieldManagers(stored.object);
 */
export { withoutCredentials } from "./credentials.js";
export { describeValue } from "./describe-value.js";
export { type ExportedPair, jsonLine, yamlDocument } from "./export-pair.js";
export { fieldManagers } from "./field-managers.js";
export { type JsonObject } from "./json.js";
export { Omissions } from "./omissions.js";
export { readValue } from "./read-value.js";
