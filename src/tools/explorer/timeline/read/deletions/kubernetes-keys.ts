/**
 * Reads the resource and the namespace from a key of Kubernetes, such as `/registry/pods/shop/api`.
 * The Timeline of `walnut open` groups deletions by their namespace.
 */
import { latin1FromBytes } from "../../../../../base/binary/text.ts";
import { objectKeyOf } from "../../../../../readers/kubernetes/object-keys.ts";
import { SLASH } from "../../../name.ts";

/** The prefixes below which Kubernetes and OpenShift store their objects. */
const ROOT_PREFIXES = ["/registry/", "/kubernetes.io/", "/openshift.io/"];
const DOT = 0x2e;

interface KubernetesObject {
  /** Missing for an object outside of any namespace. A Namespace counts as a part of itself. */
  readonly namespace?: string;
  /** The resource, such as `pods`. */
  readonly resource: string;
}

/** Returns what a key says about its object, or undefined if it is no key of Kubernetes. */
export function kubernetesObjectOf(key: Uint8Array): KubernetesObject | undefined {
  const object = key[0] === SLASH ? objectKeyOf(key) : undefined;
  if (object === undefined || !ROOT_PREFIXES.includes(object.root)) return undefined;

  const { resource } = object;
  const namespace = object.namespace ?? (resource === "namespaces" ? object.name : undefined);
  if (namespace === undefined || !isNamespaceName(namespace)) return { resource };
  return { namespace, resource };
}

/** Returns whether `walnut undo --namespace` accepts the text. */
export function isNamespaceName(text: string): boolean {
  return /^[a-z\d]([a-z\d-]*[a-z\d])?$/.test(text);
}

/** Returns whether all keys with this prefix are Events, which expire by design. */
export function isPrefixOfEvents(prefix: Uint8Array): boolean {
  return /^\/[^/]+\/events\//.test(latin1FromBytes(prefix));
}

/** How many of the keys with some prefix are wanted. `some` means any number of them. */
export type Overlap = "all" | "some" | "none";

/**
 * Returns how many keys with this prefix are objects of the namespace. A prefix that has only
 * Events, and names no namespace, does not count.
 */
export function namespaceOverlap(prefix: Uint8Array, namespace: string): Overlap {
  const text = latin1FromBytes(prefix);
  const containsRoot = ROOT_PREFIXES.some((root) => root.startsWith(text));
  if (containsRoot) return "some";
  const isBelowRoot = ROOT_PREFIXES.some((root) => text.startsWith(root));
  if (!isBelowRoot) return "none";

  // Append a name, so that the prefix can be parsed as a key: `/registry/pods/shop/.` is in `shop`.
  const prefixNamespace = kubernetesObjectOf(Uint8Array.of(...prefix, DOT))?.namespace;
  if (prefixNamespace !== undefined) return prefixNamespace === namespace ? "all" : "none";
  return isPrefixOfEvents(prefix) ? "none" : "some";
}
