/**
 * Parses the objects of Kubernetes, so that `walnut undo` can decide which objects to put back, and
 * in which order.
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { formatJson, isJsonObject, type Json } from "../../../readers/kubernetes/json.ts";
import { readValue } from "../../../readers/kubernetes/read-value.ts";
import type { KeyState } from "../key-history.ts";

/** The default of the API server's `--etcd-prefix`. */
export const DEFAULT_ROOT = "/registry/";

/** The fields of an object that decide whether and when it is put back. */
export interface ObjectFacts {
  readonly uid: string | undefined;
  /** The UIDs of the object's owners. */
  readonly owners: readonly string[];
  /** Whether the object has a `deletionTimestamp`. */
  readonly isTerminating: boolean;
  /** For a PersistentVolume, the claim to which it is bound. */
  readonly claim:
    | { readonly namespace: string | undefined; readonly uid: string | undefined }
    | undefined;
  /** Returns the spec as JSON, so that two versions of the object can be compared. */
  readonly spec: () => string;
}

/**
 * Decodes an object. Returns undefined if the value is absent, is encrypted, or is not a Kubernetes
 * object.
 */
export function factsOf(state: KeyState): ObjectFacts | undefined {
  const stored = typeof state === "string" ? undefined : readValue(state.value);
  if (stored?.kind !== "object") return undefined;

  const metadata = stored.object["metadata"];
  const spec = stored.object["spec"];
  const references = fieldOf(metadata, "ownerReferences");
  const claim = fieldOf(spec, "claimRef");
  return {
    uid: textOf(metadata, "uid"),
    owners: Array.isArray(references)
      ? references.flatMap((owner) => textOf(owner, "uid") ?? [])
      : [],
    isTerminating: textOf(metadata, "deletionTimestamp") !== undefined,
    claim: isJsonObject(claim)
      ? { namespace: textOf(claim, "namespace"), uid: textOf(claim, "uid") }
      : undefined,
    spec: () => formatJson(spec ?? null),
  };
}

/** Whether a namespace is being deleted. Returns undefined if its value is encrypted or absent. */
export function isTerminating(state: KeyState): boolean | undefined {
  if (typeof state === "string" || readValue(state.value).kind === "encrypted") return undefined;
  // If the value cannot be decoded as an object, its bytes may still have the phase as plain text.
  return factsOf(state)?.isTerminating ?? latin1FromBytes(state.value).includes("Terminating");
}

function fieldOf(json: Json | undefined, name: string): Json | undefined {
  return isJsonObject(json) ? json[name] : undefined;
}

function textOf(json: Json | undefined, name: string): string | undefined {
  const field = fieldOf(json, name);
  return typeof field === "string" ? field : undefined;
}
