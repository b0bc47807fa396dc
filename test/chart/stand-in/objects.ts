/** The objects of Kubernetes that the stand-in reads, with the fields that it knows. */
import type { KubeApi, KubeObject } from "../../support/kube-api.js";

/** The only namespace whose pods are run. */
export const NAMESPACE = "default";
export const IN_NAMESPACE = `/api/v1/namespaces/${NAMESPACE}`;
/** The DNS domain of its services. */
export const DOMAIN = `${NAMESPACE}.svc.cluster.local`;

type Strings = Readonly<Record<string, string>>;

export interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string | number };
  readonly periodSeconds: number;
  readonly timeoutSeconds: number;
  readonly failureThreshold: number;
}

export interface Container {
  readonly name: string;
  readonly image: string;
  readonly command: readonly string[];
  readonly args?: readonly string[];
  readonly env?: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: { readonly fieldRef?: { readonly fieldPath: string } };
  }[];
  readonly envFrom?: readonly { readonly secretRef: { readonly name: string } }[];
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string; readonly readOnly?: boolean }[];
  readonly securityContext: { readonly readOnlyRootFilesystem?: boolean };
  readonly startupProbe?: Probe;
  readonly livenessProbe?: Probe;
  readonly readinessProbe?: Probe;
}

export interface Volume {
  readonly name: string;
  readonly emptyDir?: object;
  readonly configMap?: { readonly name: string; readonly defaultMode: number };
  readonly secret?: { readonly secretName: string; readonly defaultMode: number };
  readonly persistentVolumeClaim?: { readonly claimName: string };
}

export interface Pod extends KubeObject {
  readonly metadata: KubeObject["metadata"] & { readonly deletionGracePeriodSeconds?: number };
  readonly spec: {
    readonly nodeName?: string;
    readonly subdomain: string;
    readonly containers: readonly Container[];
    readonly volumes: readonly Volume[];
    readonly securityContext: {
      readonly runAsUser: number;
      readonly runAsGroup: number;
      readonly fsGroup: number;
      readonly fsGroupChangePolicy?: string;
    };
  };
}

/** A ConfigMap, or a Secret with its values in base64. */
export interface Data extends KubeObject {
  readonly data?: Strings;
}

export interface Service extends KubeObject {
  readonly spec: { readonly clusterIP: string; readonly ports: readonly Port[] };
}

interface Port {
  readonly name: string;
  readonly port: number;
}

interface EndpointSlice extends KubeObject {
  readonly metadata: KubeObject["metadata"] & { readonly labels: Strings };
  readonly ports: readonly Port[] | null;
  readonly endpoints:
    | readonly {
        readonly addresses: readonly string[];
        readonly hostname?: string;
        readonly conditions: { readonly ready: boolean };
      }[]
    | null;
}

/** A pod to which a service leads. */
export interface Backend {
  readonly address: string;
  readonly hostname: string | undefined;
  readonly ports: readonly Port[];
}

export interface Claim extends KubeObject {
  readonly metadata: KubeObject["metadata"] & { readonly annotations?: Strings };
  readonly spec: { readonly volumeName?: string; readonly resources: { readonly requests: Strings } };
}

interface PersistentVolume extends KubeObject {
  readonly spec: { readonly local: { readonly path: string } };
  readonly status: { readonly phase: string };
}

/** The present objects, by name. */
export class Objects {
  readonly pods = new Map<string, Pod>();
  readonly configMaps = new Map<string, Data>();
  readonly secrets = new Map<string, Data>();
  readonly services = new Map<string, Service>();
  readonly claims = new Map<string, Claim>();
  readonly volumes = new Map<string, PersistentVolume>();
  readonly #slices = new Map<string, EndpointSlice>();

  /** Keeps them current until `api` is closed. */
  async follow(api: KubeApi): Promise<void> {
    const collections: Record<string, Map<string, KubeObject>> = {
      [`${IN_NAMESPACE}/pods`]: this.pods,
      [`${IN_NAMESPACE}/configmaps`]: this.configMaps,
      [`${IN_NAMESPACE}/secrets`]: this.secrets,
      [`${IN_NAMESPACE}/services`]: this.services,
      [`${IN_NAMESPACE}/persistentvolumeclaims`]: this.claims,
      "/api/v1/persistentvolumes": this.volumes,
      [`/apis/discovery.k8s.io/v1/namespaces/${NAMESPACE}/endpointslices`]: this.#slices,
    };
    await Promise.all(Object.entries(collections).map(([path, objects]) => api.follow(path, objects, () => undefined)));
  }

  /** Those that Kubernetes publishes as ready. */
  backendsOf(service: string): Backend[] {
    return [...this.#slices.values()]
      .filter(({ metadata }) => metadata.labels["kubernetes.io/service-name"] === service)
      .flatMap(({ endpoints, ports }) =>
        (endpoints ?? [])
          .filter(({ conditions }) => conditions.ready)
          .map(({ addresses, hostname }) => ({ address: addresses[0]!, hostname, ports: ports ?? [] })),
      );
  }

  /** The folder of a claim; undefined until it is bound. */
  folderOf(claim: string): string | undefined {
    return this.volumes.get(this.claims.get(claim)?.spec.volumeName ?? "")?.spec.local.path;
  }
}
