/**
 * Finds out what starts etcd, since that is where the switch is made: a systemd unit, kubeadm's
 * static pod, another container, or nothing known.
 */
import { spawnSync } from "node:child_process";
import { existsSync, realpathSync, statSync } from "node:fs";
import { basename } from "node:path";
import { maybeRead } from "../../../base/platform/node/maybe-read.ts";
import { assignmentsIn, type EtcdProcess, maybeFileId, maybeUnitOf } from "./etcd-process.ts";
import {
  fatalCalls,
  givesArguments,
  lastDropIn,
  nextEnvironment,
  splitStartLine,
} from "./unit-text.ts";

/** The systemd unit that starts etcd. */
export interface Unit {
  readonly kind: "systemd";
  readonly name: string;
  /** Its `ExecStart` before and after the path of etcd, or undefined if a script starts etcd. */
  readonly startLine: readonly [before: string, after: string] | undefined;
  /** Whether it has `MemoryDenyWriteExecute=yes`, which forbids Node to compile code. */
  readonly deniesWriteExecute: boolean;
  /** The system calls of Node for which its `SystemCallFilter` would kill the process. */
  readonly fatalCalls: readonly string[];
  /**
   * What was edited after etcd was started, as paths or in words. A restart may then run another
   * command than the command that was checked.
   */
  readonly edits: readonly string[];
  /**
   * Whether all flags and variables of the next start are known. That is so if systemd starts etcd
   * without a shell or a script in between, and each `EnvironmentFile` could be read.
   */
  readonly isDirect: boolean;
  /** The path for a new drop-in that overrides all others. */
  readonly dropIn: string;
  /** The variables of the next start. Unless `isDirect`, they are those of the running process. */
  readonly environment: EtcdProcess["environment"];
}

/** The static pod in which kubeadm runs etcd. */
export interface StaticPod {
  readonly kind: "static-pod";
  /** The path of the pod's manifest. */
  readonly manifest: string;
  /** The image that the manifest names. */
  readonly image: string;
  /** The content of `/proc/PID/cgroup`, which names the container runtime. */
  readonly cgroups: string;
}

/** What starts etcd. A `process` has no unit of its own, and is in no container. */
export type Service = Unit | StaticPod | { readonly kind: "container" | "process" };

/** The properties of a unit, as `systemctl show` prints them. */
type Properties = Readonly<Record<string, string>>;

const KUBEADM_MANIFEST = "/etc/kubernetes/manifests/etcd.yaml";

/** Finds the service by asking systemd, or by reading kubeadm's manifest. */
export function serviceOf(etcd: EtcdProcess): Service {
  const hasSameRoot = maybeFileId(`/proc/${etcd.pid}/root/`) === maybeFileId("/");
  if (hasSameRoot) return maybeUnit(etcd) ?? { kind: "process" };
  return maybeStaticPod(etcd) ?? { kind: "container" };
}

/**
 * Returns the words that start this Walnut without a `PATH`: the path of the executable, or the
 * paths of Node and the script.
 */
export function walnutProgram(): string[] {
  const isExecutable = process.getBuiltinModule("node:sea").isSea();
  if (isExecutable) return [process.execPath];
  return [process.execPath, realpathSync(process.argv[1] ?? "")];
}

/** Returns kubeadm's pod if its manifest has all arguments of the process. */
function maybeStaticPod({ pid, args }: EtcdProcess): StaticPod | undefined {
  const text = maybeRead(KUBEADM_MANIFEST) ?? "";
  const image = /^[ -]*image: *["']?([\w./:@-]+)/m.exec(text)?.[1];
  const hasArguments = args.length > 0 && args.every((word) => text.includes(word));
  if (image === undefined || !hasArguments) return undefined;

  const cgroups = maybeRead(`/proc/${pid}/cgroup`) ?? "";
  return { kind: "static-pod", manifest: KUBEADM_MANIFEST, image, cgroups };
}

/** Returns the unit whose main process is etcd or the parent of etcd. */
function maybeUnit(etcd: EtcdProcess): Unit | undefined {
  const name = maybeUnitOf(etcd.pid);
  if (name === undefined) return undefined;
  const shown = systemctl("show", name);
  const properties = assignmentsIn(shown.split("\n"));

  // A process that was started by hand can be in the group of another service, such as that of SSH.
  const mainPid = Number(properties["MainPID"]);
  if (mainPid !== etcd.pid && mainPid !== etcd.parentPid) return undefined;

  // 1. Find out whether the next start can be predicted. Before the path of etcd, only systemd's
  //    own prefixes may stand, because a shell in between may set any variable.
  const startLine = splitStartLine(systemctl("cat", name), (path) => isProgramOf(etcd, path));
  const variableFiles = [...shown.matchAll(/^EnvironmentFiles=(.*) \(/gm)].map(([, path]) => path!);
  const variableTexts = variableFiles.map(maybeReadVariableFile);
  const isDirect =
    startLine !== undefined &&
    /^[-+!]*$/.test(startLine[0]) &&
    variableTexts.every((text) => text !== undefined);

  // 2. Find the variables of the next start.
  const command = /argv\[]=(.*) ; ignore_errors/.exec(properties["ExecStart"] ?? "")?.[1] ?? "";
  const environment = isDirect
    ? nextEnvironment(
        etcd.environment,
        unitVariables(properties),
        variableTexts.join("\n"),
        command,
      )
    : etcd.environment;

  // 3. Find what was edited since etcd started. If the next start cannot be predicted, any change
  //    to a file of variables or to a script counts.
  const dropInDirectory = `/etc/systemd/system/${name}.d`;
  const dropIns = (properties["DropInPaths"] ?? "").split(" ");
  const unitFiles = [properties["FragmentPath"] ?? "", dropInDirectory, ...dropIns];
  const opaqueFiles = isDirect ? [] : [...variableFiles, ...command.split(" ", 2).filter(isScript)];
  const edits = [...unitFiles, ...opaqueFiles].filter((path) => wasEdited(path, etcd.startedAt));
  if (isDirect) {
    if (!givesArguments(command, environment, etcd.args)) edits.push("its flags");
    if (!keepsWorkingDirectory(etcd, properties)) edits.push("its working directory");
  }
  if (edits.length === 0 && properties["NeedDaemonReload"] === "yes") {
    edits.push("files that systemd has not reloaded");
  }

  return {
    kind: "systemd",
    name,
    startLine,
    deniesWriteExecute: properties["MemoryDenyWriteExecute"] === "yes",
    fatalCalls: fatalCalls(
      properties["SystemCallFilter"] ?? "",
      properties["SystemCallErrorNumber"] ?? "",
    ),
    edits,
    isDirect,
    dropIn: `${dropInDirectory}/${lastDropIn(dropIns)}`,
    environment,
  };
}

/** Whether a word of a command names the executable of the process. */
function isProgramOf({ pid, program }: EtcdProcess, path: string): boolean {
  if (path === program || path === basename(program)) return true;
  return maybeFileId(path) === maybeFileId(`/proc/${pid}/exe`);
}

/**
 * Returns the text of an `EnvironmentFile`. A missing file counts as empty. Returns undefined for a
 * file that cannot be read, and for a pattern, which is not expanded here.
 */
function maybeReadVariableFile(path: string): string | undefined {
  const isMissing = !existsSync(path) && !path.includes("*");
  return isMissing ? "" : maybeRead(path);
}

/** Returns the assignments that systemd makes: its global `ETCD_` variables, then the unit's own. */
function unitVariables(properties: Properties): string {
  const globalVariables = systemctl("show-environment").match(/^ETCD_.*/gm) ?? [];
  return `${globalVariables.join(" ")} ${properties["Environment"] ?? ""}`;
}

function wasEdited(path: string, since: number): boolean {
  // `systemctl set-property` writes to `system.control`. It changes only resources, and at once.
  if (path.includes("/system.control/")) return false;
  return existsSync(path) && statSync(path).ctimeMs > since;
}

/** Whether the unit's next start has the same working directory as the running process. */
function keepsWorkingDirectory({ pid, environment }: EtcdProcess, properties: Properties): boolean {
  const next = (properties["WorkingDirectory"] ?? "")
    .replace(/^[-!]/, "")
    .replace(/^~$/, environment["HOME"] ?? "");
  return maybeFileId(`/proc/${pid}/root${next}/`) === maybeFileId(`/proc/${pid}/cwd/`);
}

/** Whether a path is a readable text file. A binary has zero bytes. */
function isScript(path: string): boolean {
  return maybeRead(path)?.includes("\0") === false;
}

/** Returns the output of `systemctl`, or an empty string if it fails. */
function systemctl(verb: string, ...units: string[]): string {
  const { status, stdout } = spawnSync("systemctl", [verb, "--", ...units], { encoding: "utf8" });
  return status === 0 ? stdout : "";
}
