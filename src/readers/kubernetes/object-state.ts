/**
 * Summarizes the state of a Kubernetes object in a few words, for the list of keys in `walnut
 * open`. The words come from the status and a few other fields. They never come from the object's
 * data, which may be secret.
 */
import { counted } from "../../base/display/counted.ts";
import { fieldsOf, textOf, type Json, type JsonObject } from "./json.ts";

/** The types of conditions that summarize an object. The first type that applies is shown. */
const SUMMARY_CONDITIONS = ["Failed", "Complete", "Ready", "Available", "Established"];

/** Returns a text such as `Running, 1 of 2 ready`. It is empty for an object without a state. */
export function objectState(object: JsonObject): string {
  const isBeingDeleted = textOf(fieldsOf(object["metadata"])["deletionTimestamp"]) !== "";
  if (isBeingDeleted) return "Terminating";

  const status = fieldsOf(object["status"]);
  const state = stateByKind(object, fieldsOf(object["spec"]), status);
  if (state !== "") return state;

  const phase = textOf(status["phase"]);
  return phase === "" ? conditionText(status) : phase;
}

/** Returns the state for the kinds that have a summary of their own, and otherwise no text. */
function stateByKind(object: JsonObject, spec: JsonObject, status: JsonObject): string {
  switch (textOf(object["kind"])) {
    case "Pod":
      return podState(status);
    case "Deployment":
    case "ReplicaSet":
    case "StatefulSet":
      return readyText(status["readyReplicas"], spec["replicas"]);
    case "DaemonSet":
      return readyText(status["numberReady"], status["desiredNumberScheduled"]);
    case "Service":
      return joinParts(textOf(spec["type"]), textOf(spec["clusterIP"]));
    case "Event":
      return joinParts(textOf(object["type"]), textOf(object["reason"]));
    case "Lease": {
      const holder = textOf(spec["holderIdentity"]);
      return holder === "" ? "" : `held by ${holder}`;
    }
    case "ConfigMap":
    case "Secret":
      return counted(
        Object.keys({ ...fieldsOf(object["data"]), ...fieldsOf(object["binaryData"]) }).length,
        "entry",
        "entries",
      );
    default:
      return "";
  }
}

/**
 * Returns a Pod's state. The reason why a container waits takes precedence over the phase, because
 * a Pod whose container keeps crashing is `Running`.
 */
function podState(status: JsonObject): string {
  const containers = itemsOf(status["containerStatuses"]);
  const waiting = [...itemsOf(status["initContainerStatuses"]), ...containers]
    .map(({ state }) => textOf(fieldsOf(fieldsOf(state)["waiting"])["reason"]))
    .find((reason) => reason !== "");
  const podReason = textOf(status["reason"]);
  const readyCount = containers.filter((container) => container["ready"] === true).length;
  const restarts = containers.reduce((sum, { restartCount }) => sum + numberOf(restartCount), 0);

  return joinParts(
    podReason === "" ? (waiting ?? textOf(status["phase"])) : podReason,
    containers.length === 0 ? "" : readyText(readyCount, containers.length),
    restarts === 0 ? "" : counted(restarts, "restart"),
  );
}

/** Returns a text such as `Ready` or `Not ready`. A condition `Failed` counts only if it is true. */
function conditionText(status: JsonObject): string {
  const conditions = itemsOf(status["conditions"]);
  for (const name of SUMMARY_CONDITIONS) {
    const condition = conditions.find(({ type }) => type === name);
    if (condition?.["status"] === "True") return name;
    if (condition !== undefined && name !== "Failed") return `Not ${name.toLowerCase()}`;
  }
  return "";
}

function readyText(readyCount: Json | undefined, totalCount: Json | undefined): string {
  return `${numberOf(readyCount)} of ${numberOf(totalCount)} ready`;
}

function joinParts(...parts: string[]): string {
  return parts.filter((part) => part !== "").join(", ");
}

/** Returns the items of a list of objects, or no items if the value is no list. */
function itemsOf(json: Json | undefined): JsonObject[] {
  return Array.isArray(json) ? json.map(fieldsOf) : [];
}

/** Returns the value if it is a number, and otherwise 0. */
function numberOf(json: Json | undefined): number {
  return typeof json === "number" ? json : 0;
}
