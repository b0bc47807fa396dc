/**
 * Writes the commands that switch a member to Walnut, and the commands that go back to etcd. They
 * are meant for a shell of the user who has run the check. Nothing here does I/O.
 */
import { posix } from "node:path";
import { shellWord } from "../../../base/display/shell-word.ts";
import { VERSION } from "../../../host/version.ts";
import { nameOf } from "../../doctor/cluster/cluster-view.ts";
import { LONG_COMMAND } from "../../../readers/cluster/command-lines.ts";
import { isKnown } from "../../../readers/cluster/facts.ts";
import { type Step, step } from "../../doctor/cluster/finding.ts";
import type { ClusterReport } from "../../doctor/cluster/judge-cluster.ts";
import { needsRoot } from "../member-checks.ts";
import { shownValue } from "../../../config/environment/given-passwords.ts";
import { flagOfVariable } from "../../../config/server/flags.ts";
import type { EtcdProcess } from "./etcd-process.ts";
import type { SwitchFacts } from "./facts.ts";
import type { StaticPod, Unit } from "./service.ts";

/** The steps in both directions. Both lists are empty while the member must not be switched. */
export interface Plan {
  readonly switch: readonly Step[];
  readonly goBack: readonly Step[];
}

const IMAGE = `localhost/walnut:${VERSION}`;

/**
 * The variables that name directories for the native library. Walnut must get etcd's values of
 * them, because the check has relied on those.
 */
const DIRECTORY_VARIABLES = ["TMPDIR", "TMP", "TEMP", "RUNTIME_DIRECTORY", "HOME"];

const STOP_CLIENTS =
  "Stop all clients that lack the role root. Then add WALNUT_ALLOW_ETCD_DIFFERENCES=true to the variables of this member, or Walnut does not start";

/**
 * Returns the whole plan: save a snapshot, restart the member with Walnut, and verify the result.
 *
 * @param uid the user who runs the commands
 */
export function planSwitch(
  facts: SwitchFacts,
  { findings }: ClusterReport<string>,
  uid: number,
): Plan {
  // A critical finding blocks the switch. The exception is `etcd-applies-differently`: one way out
  // of it is to stop the clients, which no check can see. So that becomes a step of the plan.
  const { member } = facts;
  const criticalFindings = findings.filter(({ severity }) => severity === "critical");
  const isBlocked = criticalFindings.some(({ code }) => code !== "etcd-applies-differently");
  if (isBlocked || !isKnown(member) || member.own === undefined) return { switch: [], goBack: [] };
  const precautions = criticalFindings.length === 0 ? [] : [step(STOP_CLIENTS)];

  const { cluster, own } = member;
  const contact = own.isLearner ? cluster.contacts().slice(0, 1) : [own];
  const userFlags = needsRoot(member) ? { user: "root" } : {};

  // The name of the file gets the time, so that a repeated step cannot replace the first snapshot.
  const saveCommand = cluster
    .command(["snapshot", "save", `before-walnut-${own.id}.db`], contact, {
      flags: { ...LONG_COMMAND.flags, ...userFlags },
    })
    .replace(".db", "-$(date +%Y%m%d-%H%M%S).db");

  const verify = (preposition: "with" | "without"): Step =>
    step(
      `Repeat this until it lists ${nameOf(own)} ${preposition} a version of Walnut, and all members respond`,
      cluster.command(["doctor"], contact, { flags: userFlags }),
    );

  const restart = planRestart(facts, uid);
  return {
    switch: [
      step("Save a snapshot", saveCommand),
      ...precautions,
      ...restart.switch,
      verify("with"),
    ],
    goBack: [...restart.goBack, verify("without")],
  };
}

/** Returns the steps that exchange the program, which depend on what starts etcd. */
function planRestart({ etcd, service, program }: SwitchFacts, uid: number): Plan {
  switch (service.kind) {
    case "systemd":
      return planUnit(service, etcd, program);
    case "static-pod":
      return planStaticPod(service);
    case "container":
      return planContainer();
    case "process":
      return planProcess(etcd, program, uid);
  }
}

/**
 * Returns the steps for a systemd unit. A drop-in overrides the unit's command, so that removing
 * one file goes back to etcd. If a script starts etcd, the user must edit that script instead.
 */
function planUnit(unit: Unit, etcd: EtcdProcess, program: readonly string[]): Plan {
  const { name, startLine, dropIn } = unit;
  const walnut = program.map(shellWord).join(" ");
  const restartCommands = ["systemctl daemon-reload", `systemctl restart ${shellWord(name)}`];
  const editScript = (from: string, to: string): Step[] => {
    if (startLine !== undefined) return [];
    const title = `In the script or the settings with which ${name} starts etcd, replace ${from} with ${to}`;
    return [step(title)];
  };
  const editToWalnut = editScript(etcd.program, walnut);
  const editToEtcd = editScript(walnut, etcd.program);

  const settings = dropInSettings(unit, walnut);
  if (settings.length === 0) {
    const restart = step("As root, restart the unit", ...restartCommands);
    return { switch: [...editToWalnut, restart], goBack: [...editToEtcd, restart] };
  }

  const quotedLines = ["[Service]", ...settings].map(shellWord).join(" ");
  const addDropIn = step(
    "As root, add a drop-in to the unit, and restart it",
    `mkdir -p ${shellWord(posix.dirname(dropIn))}`,
    `printf '%s\\n' ${quotedLines} > ${shellWord(dropIn)}`,
    ...restartCommands,
  );
  const removeDropIn = step(
    "As root, remove the drop-in, and restart the unit",
    `rm ${shellWord(dropIn)}`,
    ...restartCommands,
  );
  return { switch: [...editToWalnut, addDropIn], goBack: [...editToEtcd, removeDropIn] };
}

/** Returns the lines of the drop-in's section `[Service]`. */
function dropInSettings({ startLine, deniesWriteExecute }: Unit, walnut: string): string[] {
  const settings: string[] = [];
  if (startLine !== undefined) {
    // The empty `ExecStart` clears the unit's command. A single `%` would begin a specifier.
    const [before, after] = startLine;
    settings.push("ExecStart=", `ExecStart=${before}${walnut.replaceAll("%", "%%")}${after}`);
  }
  if (deniesWriteExecute) settings.push("MemoryDenyWriteExecute=no");
  return settings;
}

/** Returns the steps that change the image of kubeadm's static pod. */
export function planStaticPod({ manifest, image, cgroups }: StaticPod): Plan {
  // The edited manifest is written one directory higher, because the kubelet would take a temporary
  // file among the manifests for another pod.
  const edited = posix.join(manifest, "../../etcd.yaml.new");
  const changeImage = (from: string, to: string): Step =>
    step(
      "As root, change the image in the manifest. The kubelet then restarts the pod",
      `sed ${shellWord(`/image:/s|${from}|${to}|`)} ${manifest} > ${edited} && chmod 600 ${edited} && mv ${edited} ${manifest}`,
    );

  // CRI-O has no command that imports an image, but it shares its images with Podman.
  const importCommand = cgroups.includes("/crio-")
    ? "podman load --input"
    : "ctr --namespace k8s.io images import";
  const importImage = step(
    "As root, import Walnut's image from the directory that has its file",
    `${importCommand} walnut-${VERSION}-image.tar`,
  );
  const keepImage = step(
    "From now on, add --etcd-upgrade=false to `kubeadm upgrade`, or it puts etcd back. It then no longer renews the certificates of etcd: do that with `kubeadm certs renew`",
  );
  return {
    switch: [importImage, changeImage(image, IMAGE), keepImage],
    goBack: [changeImage(IMAGE, image)],
  };
}

/** Returns steps without commands, because it is not known what starts the container. */
function planContainer(): Plan {
  const toWalnut = `Create the container again from the image ${IMAGE}, with the same command, variables and volumes`;
  const toEtcd = "Create the container again from the image that it has now";
  return { switch: [step(toWalnut)], goBack: [step(toEtcd)] };
}

/**
 * Returns the steps for a plain process. Either program is started with etcd's user, working
 * directory, variables and arguments.
 */
function planProcess(etcd: EtcdProcess, program: readonly string[], uid: number): Plan {
  const sudo = uid === etcd.uid ? [] : ["sudo", "-u", `#${etcd.uid}`];
  const startCommand = (programWords: readonly string[]): string => {
    const words = [
      ...sudo,
      "env",
      ...shownVariables(etcd),
      ...programWords,
      ...shownArguments(etcd),
    ];
    return `cd ${shellWord(etcd.workingDirectory)} && ${words.map(shellWord).join(" ")}`;
  };
  const stopEtcd = step(
    "Stop etcd. If a supervisor would start it again, change the program in the supervisor's settings instead",
    `kill ${etcd.pid} && while [ -e /proc/${etcd.pid}/exe ]; do sleep 1; done`,
  );
  return {
    switch: [stopEtcd, step("Start Walnut in a terminal of its own", startCommand(program))],
    goBack: [
      step("Stop Walnut with Ctrl-C, and start etcd in its terminal", startCommand([etcd.program])),
    ],
  };
}

/** Returns etcd's variables that matter to the server as `NAME=VALUE`, with secrets hidden. */
function shownVariables({ environment }: EtcdProcess): string[] {
  return Object.entries(environment).flatMap(([variable, value]) => {
    if (DIRECTORY_VARIABLES.includes(variable)) return `${variable}=${value}`;
    const flag = flagOfVariable(variable);
    return flag === undefined ? [] : `${variable}=${shownValue(flag, value)}`;
  });
}

/** Returns etcd's arguments with secrets hidden, both in `--flag value` and in `--flag=value`. */
function shownArguments({ args }: EtcdProcess): string[] {
  return args.map((word, position) => {
    if (!word.startsWith("-")) return shownValue(args[position - 1] ?? "", word);
    return word.replace(
      /^(.*?)=(.*)/s,
      (_, flag: string, value: string) => `${flag}=${shownValue(flag, value)}`,
    );
  });
}
