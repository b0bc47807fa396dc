/** What may be shown of a value: everything but credentials. */
import { MASK } from "../../base/mask.js";
import { withoutCredentials } from "./credentials.js";
import { type DecodeLatin1, readValue, type StoredValue } from "./read-value.js";

export interface ShownOptions {
  /** Show the values of Secrets and other credentials. */
  readonly showSecrets?: boolean;
  /** The platform's decoder, for callers with many values: it is much faster than that of a pure module. */
  readonly decodeLatin1?: DecodeLatin1;
}

/** Keys of Kubernetes' Secrets, below any prefix. Their values are masked even if they cannot be decoded. */
const SECRET_KEY = /\/secrets\//;

/** Reads a value, with its credentials masked unless they are requested. */
export function readShownValue(
  key: string,
  value: Uint8Array,
  { showSecrets = false, decodeLatin1 }: ShownOptions,
): StoredValue {
  const stored = readValue(value, decodeLatin1);
  if (showSecrets || stored.kind === "encrypted" || stored.kind === "damaged") return stored;
  if (stored.kind === "object") return { kind: "object", object: withoutCredentials(stored.object) };
  return SECRET_KEY.test(key) ? { kind: "text", text: MASK } : stored;
}
