/** Runs `helm` on the chart, and reads what it renders. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { parseAllDocuments } from "yaml";
import { PROJECT } from "../../support/binaries.ts";
import { missingPrograms } from "../../support/control-plane.ts";
import { run, type Output } from "../../support/tools.ts";

export const CHART = join(PROJECT, "packaging/chart/walnut");
export const PROGRAMS =
  process.env["WALNUT_KUBERNETES_DIR"] ?? join(PROJECT, ".cache/kubernetes/bin");

const missing = [
  ...missingPrograms(PROGRAMS),
  ...["helm", "promtool"].filter((name) => !existsSync(join(PROGRAMS, name))),
];
assert.equal(
  missing.length,
  0,
  `${PROGRAMS} lacks ${missing.join(", ")}: run scripts/install/kubernetes.sh --promtool`,
);

/** The fields of a pod's specification that the tests read. */
export interface PodSpec {
  readonly imagePullSecrets: readonly object[];
  readonly affinity: object;
  readonly topologySpreadConstraints: readonly object[];
  readonly securityContext: Readonly<Record<string, unknown>>;
  readonly containers: readonly {
    readonly image: string;
    readonly env: readonly { readonly name: string; readonly value?: string }[];
    readonly command: readonly string[];
    readonly args: readonly string[];
    readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
    readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
    readonly startupProbe: Probe;
    readonly livenessProbe: Probe;
    readonly readinessProbe: Probe;
  }[];
  readonly volumes: readonly {
    readonly name: string;
    readonly configMap?: { readonly name: string };
    readonly secret?: { readonly secretName: string };
  }[];
}

export interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string };
}

/** A rendered object. Which fields it has depends on its kind. */
export interface Manifest {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly labels: Readonly<Record<string, string>> };
  readonly data: Readonly<Record<string, string>>;
  readonly spec: {
    readonly template: { readonly metadata: { readonly labels: object }; readonly spec: PodSpec };
    readonly selector: object;
    readonly volumeClaimTemplates: readonly {
      readonly spec: { readonly storageClassName?: string };
    }[];
    readonly groups: readonly { readonly rules: readonly { readonly expr: string }[] }[];
    readonly secretName: string;
    readonly policyTypes: readonly string[];
    readonly podSelector: object;
    readonly ingress: readonly {
      readonly from?: readonly object[];
      readonly ports: readonly {
        readonly protocol: string;
        readonly port?: number;
        readonly endPort?: number;
      }[];
    }[];
    readonly dnsNames: readonly string[];
  };
}

export function helm(args: readonly string[], values: object): Promise<Output> {
  return run(join(PROGRAMS, "helm"), [...args, "--values", "-"], { input: JSON.stringify(values) });
}

/** The objects of the release `walnut` in the namespace `shop`. @throws with helm's error */
export async function renderAsGiven(
  values: object,
  flags: readonly string[] = [],
  chart = CHART,
): Promise<Manifest[]> {
  const { code, stdout, stderr } = await helm(
    ["template", "walnut", chart, "--namespace", "shop", ...flags],
    values,
  );
  assert.equal(code, 0, stderr);
  return parseAllDocuments(stdout).map((document) => document.toJS() as Manifest);
}

/**
 * The same with `insecure`, which needs no Secret from a cluster, so that the objects have only
 * what the values ask for.
 */
export function render(
  values: object,
  flags: readonly string[] = [],
  chart = CHART,
): Promise<Manifest[]> {
  return renderAsGiven(values, ["--set=insecure=true", ...flags], chart);
}

export function mustFind(manifests: readonly Manifest[], kind: string, name = "walnut"): Manifest {
  const found = manifests.find((each) => each.kind === kind && each.metadata.name === name);
  assert.ok(found !== undefined, `the chart renders no ${kind} ${name}`);
  return found;
}
