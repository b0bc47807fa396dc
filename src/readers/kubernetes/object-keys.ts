/**
 * Derives the kind and the name of a Kubernetes object from its key in etcd. The summaries of
 * requests in the log (`tools/history/`) need that for a request without a value, such as a
 * deletion. The key is `/registry/RESOURCE/NAMESPACE/NAME`. An object without a namespace lacks
 * that part, and a custom resource has its group before the resource.
 */
import { latin1FromBytes } from "../../base/binary/text.ts";
import { knownKinds } from "./schema.ts";

/** An object as people name it, such as the kind `Pod` and the name `shop/web-1`. */
export interface ObjectName {
  readonly kind: string;
  readonly name: string;
}

/**
 * Captures the resource and the name of a key. The key begins with the default of the API server's
 * `--etcd-prefix`, or with a prefix of OpenShift. The resource may have two parts.
 */
const OBJECT_KEY =
  /^\/(?:registry|kubernetes\.io|openshift\.io)\/((?:services\/|[^/]*\.[^/]*\/)?[^/]+)\/([^/]+(?:\/[^/]+)?)$/;

/** The kinds that are not stored under their plain plural. */
const IRREGULAR_RESOURCES: readonly (readonly [resource: string, kind: string])[] = [
  ["minions", "Node"],
  ["controllers", "ReplicationController"],
  ["ingress", "Ingress"],
  ["podsecuritypolicy", "PodSecurityPolicy"],
  ["services/specs", "Service"],
  ["services/endpoints", "Endpoints"],
  ["apiextensions.k8s.io/customresourcedefinitions", "CustomResourceDefinition"],
  ["apiregistration.k8s.io/apiservices", "APIService"],
];

/** The kind of each built-in resource. It is created when the first key needs it. */
let kindByResource: ReadonlyMap<string, string> | undefined;

/**
 * Returns the object that a key belongs to, or undefined if it is no key of Kubernetes. The key of
 * a custom resource does not show its kind, so `kind` is then the name of the resource, as kubectl
 * accepts it: `widgets.example.com`.
 */
export function objectAtKey(key: string): ObjectName | undefined {
  const [, resource, name] = OBJECT_KEY.exec(key) ?? [];
  if (resource === undefined || name === undefined) return undefined;

  kindByResource ??= createKindByResource();
  const kind = kindByResource.get(resource) ?? maybeCustomKind(resource);
  return kind === undefined ? undefined : { kind, name };
}

function createKindByResource(): Map<string, string> {
  const regularResources = knownKinds().map((kind) => [pluralOf(kind), kind] as const);
  return new Map([...regularResources, ...IRREGULAR_RESOURCES]);
}

/** Converts `example.com/widgets` to `widgets.example.com`. */
function maybeCustomKind(resource: string): string | undefined {
  const [group = "", plural] = resource.split("/");
  if (!group.includes(".") || plural === undefined) return undefined;
  return `${plural}.${group}`;
}

/** Returns the resource of a kind, such as `networkpolicies` for `NetworkPolicy`. */
function pluralOf(kind: string): string {
  return `${kind.toLowerCase().replace(/s$/, "se").replace(/y$/, "ie")}s`;
}

/** The parts of a key such as `/registry/pods/shop/web-1` or `/registry/example.com/widgets/shop/a`. */
export interface ObjectKey {
  /** The key prefix of the API server, with both slashes. */
  readonly root: string;
  /** For example `pods`, `example.com/widgets` or `services/specs`. */
  readonly resource: string;
  /** Undefined for a cluster-wide object. */
  readonly namespace: string | undefined;
  readonly name: string;
}

/**
 * Matches `/ROOT/[GROUP/]RESOURCE/[NAMESPACE/]NAME`. The name of an API group has a dot, and the
 * name of a resource has none. `services/` is treated like a group.
 */
const KEY_PARTS = /^(\/[^/]+\/)((?:[^/]*\.[^/]*\/|services\/)?[^/]+)\/(?:([^/]+)\/)?([^/]+)$/;

/** Splits the key of an object into its parts. Returns undefined for a key of another form. */
export function objectKeyOf(key: Uint8Array): ObjectKey | undefined {
  const match = KEY_PARTS.exec(latin1FromBytes(key));
  if (match === null) return undefined;
  return { root: match[1]!, resource: match[2]!, namespace: match[3], name: match[4]! };
}

/** Whether a key is that of the Namespace object with this name. */
export function isNamespaceKey(object: ObjectKey, name: string): boolean {
  return object.resource === "namespaces" && object.namespace === undefined && object.name === name;
}
