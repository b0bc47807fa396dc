/** What a pod's specification asks for: its command and environment, and whether the stand-in can do all of it. */
import assert from "node:assert/strict";
import type { Container, Data, Pod } from "./objects.js";

/** `resources` are only scheduled, not enforced. The last three change nothing here. */
const CONTAINER_FIELDS = [
  "name",
  "image",
  "command",
  "args",
  "env",
  "envFrom",
  "ports",
  "volumeMounts",
  "securityContext",
  "resources",
  "startupProbe",
  "livenessProbe",
  "readinessProbe",
  "imagePullPolicy",
  "terminationMessagePath",
  "terminationMessagePolicy",
];
const PROBE_FIELDS = ["httpGet", "periodSeconds", "timeoutSeconds", "failureThreshold", "successThreshold"];

/** @throws for a pod with anything that the stand-in would ignore, so that a change of the chart is not tested by half */
export function mustGetContainer({ metadata, spec }: Pod): Container {
  const lacks = (what: string): string => `pod ${metadata.name}: the stand-in for the kubelet does not support ${what}`;
  const onlyHas = (object: object, known: readonly string[]): void => {
    for (const field of Object.keys(object)) assert.ok(known.includes(field), lacks(field));
  };
  assert.ok(spec.containers.length === 1 && !("initContainers" in spec), lacks("several containers"));
  assert.equal(spec.securityContext.fsGroup, spec.securityContext.runAsGroup, lacks("two groups"));
  const container = spec.containers[0]!;
  onlyHas(container, CONTAINER_FIELDS);
  onlyHas(container.securityContext, ["allowPrivilegeEscalation", "capabilities", "readOnlyRootFilesystem"]);
  for (const probe of [container.startupProbe, container.livenessProbe, container.readinessProbe])
    onlyHas(probe ?? {}, PROBE_FIELDS);
  for (const mount of container.volumeMounts) onlyHas(mount, ["name", "mountPath", "readOnly"]);
  for (const source of container.envFrom ?? []) onlyHas(source, ["secretRef"]);
  for (const { valueFrom } of container.env ?? [])
    assert.ok(valueFrom === undefined || valueFrom.fieldRef?.fieldPath === "metadata.name", lacks("this valueFrom"));
  for (const volume of spec.volumes) {
    onlyHas(volume, ["name", "emptyDir", "configMap", "secret", "persistentVolumeClaim"]);
    onlyHas(volume.configMap ?? volume.secret ?? {}, ["name", "secretName", "defaultMode"]);
  }
  return container;
}

/** A command with all its variables. */
export interface Invocation {
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

/** @returns undefined while a Secret is missing */
export function invocationOf(
  podName: string,
  { command, args = [], env = [], envFrom = [] }: Container,
  secrets: ReadonlyMap<string, Data>,
): Invocation | undefined {
  const variables: Record<string, string> = {};
  const expand = (text: string): string =>
    text.replaceAll(/\$\$|\$\((\w+)\)/g, (whole, name?: string) =>
      name === undefined ? "$" : (variables[name] ?? whole),
    );
  for (const { secretRef } of envFrom) {
    const secret = secrets.get(secretRef.name);
    if (secret === undefined) return undefined;
    for (const [name, value] of Object.entries(secret.data ?? {}))
      variables[name] = Buffer.from(value, "base64").toString();
  }
  for (const { name, value = "", valueFrom } of env) variables[name] = valueFrom ? podName : expand(value);
  return { command: [...command, ...args].map(expand), env: variables };
}
