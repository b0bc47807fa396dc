/**
 * `walnut authority add|switch|remove`: the three steps that replace the authorities of a cluster
 * directory. `secrets.ts` has what the first two do for the backup's key and root's password.
 *
 * | after  | certificates | keys     |
 * | ------ | ------------ | -------- |
 * | add    | old, new     | old, new |
 * | switch | old, new     | new, old |
 * | remove | new          | new      |
 *
 * Invariant: each file of a step fits the other file of the step before, so a crash or a
 * half-finished copy leaves a valid folder.
 */
import { X509Certificate } from "node:crypto";
import { truncate } from "node:fs/promises";
import { recipientsIdOf } from "../../backup/continuous/node/dependencies.ts";
import { wallNow } from "../../base/platform/node/real-time.ts";
import { shellPath } from "../../base/display/shell-word.ts";
import { type Authority, createAuthority, type OwnAuthorities } from "../../net/tls/authority.ts";
import { removalLines } from "../../net/tls/revocation/removed-authorities.ts";
import { cleanPem, pemBlocks } from "../../net/tls/x509/pem.ts";
import { gatherFacts } from "../../tools/doctor/cluster/gather/gather.ts";
import { whyStepIsUnsafe } from "../../tools/doctor/cluster/checks/authorities.ts";
import { whyOldKeyIsNeeded } from "../../tools/doctor/cluster/checks/backup.ts";
import { openClient } from "../connection/global-flags.ts";
import { cleanEnvironment } from "../environment.ts";
import { globalsOf } from "../connection/client-flags.ts";
import { print } from "../print/print.ts";
import { ClusterDir } from "./cluster-dir.ts";
import { FILES, mustClusterDir, type Port, PORTS, refuse, type Secret, SECRETS } from "./layout.ts";
import { lockFolder } from "./lock-folder.ts";
import { changeRootPassword, isAdded, SECRET_FILES, secretFilesAfter } from "./secrets.ts";
import { type Files, writeFiles } from "./write-files.ts";
import type { OwnContext } from "../command-line/command.ts";

type Step = "add" | "switch" | "remove";

export interface AuthorityFlags {
  readonly clusterDir?: string;
  readonly only?: Port | Secret;
  readonly all?: boolean;
  readonly force?: boolean;
}

/** What one step replaces. */
interface Parts {
  readonly ports: readonly Port[];
  readonly secrets: readonly Secret[];
}

const commandFor =
  <Name extends keyof AuthorityFlags>(step: Step) =>
  (
    _context: OwnContext,
    _args: [],
    flags: Pick<AuthorityFlags, Name | "clusterDir">,
  ): Promise<void> =>
    runAuthority(step, flags);
export const authorityAdd = commandFor<"only" | "all">("add");
export const authoritySwitch = commandFor<"force">("switch");
export const authorityRemove = commandFor<"force">("remove");

/**
 * @throws ClusterDirError, TlsError, BackupError, or an error of the client; no file is changed
 *   then
 */
async function runAuthority(step: Step, flags: AuthorityFlags): Promise<void> {
  const dir = mustClusterDir(flags.clusterDir, cleanEnvironment());
  const folder = new ClusterDir(dir);
  await lockFolder(folder.path);
  const { ports, secrets } = partsOf(step, flags, folder, dir);
  if (step !== "add" && !flags.force) {
    const why = await whyUnsafe({ ports, secrets }, folder, flags);
    if (why !== undefined) {
      refuse(`this step is not safe yet. ${why}. --force takes the step anyway`);
    }
  }
  const files = [
    ...(await Promise.all(
      secrets.map((secret) => secretFilesAfter(step === "add" ? step : "switch", secret, folder)),
    )),
    ...ports.map((port) => filesAfter(step, port, folder.authorities(port), folder)),
  ];
  await writeFiles(
    folder.path,
    Object.fromEntries(files.flatMap((each) => Object.entries(each))),
    async () => {
      if (step !== "switch" || !secrets.includes("root-password")) return;
      const client = openClient(await globalsOf({ ...flags }));
      await changeRootPassword(client, folder).finally(() => client.close());
    },
  );
  // An empty file, unlike a deleted one, replaces an outdated secret when the folder is copied over
  // an older one.
  if (step === "switch") {
    for (const secret of secrets) await truncate(folder.pathOf(SECRET_FILES[secret].next));
  }
  print(...stepsAfter(step, { ports, secrets }, shellPath(dir)));
}

/** @throws ClusterDirError if no part is ready for this step */
function partsOf(
  step: Step,
  { only, all }: AuthorityFlags,
  folder: ClusterDir,
  dir: string,
): Parts {
  const next = new Map<Port | Secret, Step>([
    ...PORTS.map((port) => [port, nextStep(folder.authorities(port))] as const),
    ...SECRETS.map((secret) => [secret, isAdded(secret, folder) ? "switch" : "add"] as const),
  ]);
  const chosen =
    only === undefined ? [...PORTS, ...(step === "add" && !all ? [] : SECRETS)] : [only];
  const isDue = (part: Port | Secret): boolean => chosen.includes(part) && next.get(part) === step;
  if (chosen.some(isDue)) return { ports: PORTS.filter(isDue), secrets: SECRETS.filter(isDue) };
  const due = chosen.map((part) => next.get(part)).find((each) => each !== "add") ?? "add";
  return refuse(
    `the steps are add, switch and remove, and the next one for ${dir} is \`walnut authority ${due}\``,
  );
}

async function whyUnsafe(
  { ports, secrets }: Parts,
  folder: ClusterDir,
  flags: AuthorityFlags,
): Promise<string | undefined> {
  const { client } = await globalsOf({ ...flags });
  const facts = await gatherFacts(client, ["hashes", "certificates", "peer-certificates"]);
  for (const port of ports) {
    const { all, signer } = folder.authorities(port);
    const authorities = all.map((each) => ({
      id: each.certificate.x509.fingerprint256,
      isSigner: each === signer,
    }));
    const why = whyStepIsUnsafe(facts, port, authorities);
    if (why !== undefined) return why;
  }
  if (!secrets.includes("backup-key")) return undefined;
  return whyOldKeyIsNeeded(facts, await recipientsIdOf(folder.pathOf(FILES.backupKey)));
}

function nextStep({ all, signer }: OwnAuthorities): Step {
  if (all.length === 1) return "add";
  return signer === all.at(-1) ? "remove" : "switch";
}

/** Trusted authorities whose keys are not in the folder stay. */
function filesAfter(
  step: Step,
  port: Port,
  { all, signer }: OwnAuthorities,
  folder: ClusterDir,
): Files {
  const { certificates, keys } = FILES[port];
  const file = folder.read(certificates);
  const trusted = pemBlocks(file);
  const keyOf = ({ key }: Authority): string => key.export({ type: "pkcs8", format: "pem" });
  if (step === "switch") return { [keys]: all.toReversed().map(keyOf).join("") };
  if (step === "add") {
    const added = createAuthority(port, wallNow());
    const text = removalLines(file, []) + trusted.map(cleanPem).join("") + added.cert;
    return { [keys]: keyOf(signer) + added.key, [certificates]: text };
  }
  const isOld = (bytes: Buffer): boolean =>
    all.some((each) => each !== signer && new X509Certificate(bytes).checkPrivateKey(each.key));
  const kept = trusted.filter(({ bytes }) => !isOld(bytes));
  const removed = trusted.map(({ bytes }) => bytes).filter(isOld);
  return {
    [certificates]: removalLines(file, removed) + kept.map(cleanPem).join(""),
    [keys]: keyOf(signer),
  };
}

function stepsAfter(step: Step, { ports, secrets }: Parts, dir: string): string[] {
  const names = [
    ...(ports.length === 0
      ? []
      : [ports.length === 1 ? `${ports[0]} authority` : "peer and client authorities"]),
    ...secrets.map((secret) => secret.replace("-", " ")),
  ];
  const which = [names.slice(0, -1).join(", "), names.at(-1)].filter(Boolean).join(" and ");
  const done = {
    add: `Added the new ${which}`,
    switch: `Switched to the new ${which}`,
    remove: `Removed the old ${which}`,
  };
  const ofSecrets = {
    "backup-key":
      step === "add"
        ? []
        : [
            `Keep ${FILES.oldBackupKeys} in the folder. It opens the earlier moments of the backup.`,
          ],
    "root-password":
      step === "add"
        ? []
        : [
            `Root now has the password in ${FILES.rootPassword}. Give it to the clients that log in as root.`,
          ],
  };
  const isLast = step === "remove" || (step === "switch" && ports.length === 0);
  const renewal = `\`walnut certificate NAME --cluster-dir ${dir} --force\``;
  const ofClients = {
    add: [
      `Give each client new files with ${renewal}, and restart it. Add --gateway where it had that.`,
    ],
    switch: [
      "Restart the commands that run all the time with --cluster-dir, such as `walnut archive run`.",
    ],
    remove: [
      `If the old key has leaked, copy ${FILES.client.certificates} over each client's ca.pem, which still trusts it.`,
    ],
  };
  const check = `\`walnut doctor --cluster-dir ${dir}\``;
  const next = `\`walnut authority ${step === "add" ? "switch" : "remove"} --cluster-dir ${dir}\``;
  const steps = [
    "Copy the folder to each machine, and to your copy off the machines. The members need no restart.",
    ...(step === "remove"
      ? [
          "Delete each older copy. A member on a new disk cannot know of the removal, and would trust the old certificates.",
        ]
      : []),
    ...(ports.includes("client") ? ofClients[step] : []),
    ...secrets.flatMap((secret) => ofSecrets[secret]),
    isLast
      ? `Check the result with ${check}.`
      : `Run ${next}. It first asks the members whether that is safe.`,
  ];
  return [`${done[step]} in ${dir}.`, "", ...steps.map((text, i) => `${i + 1}. ${text}`)];
}
