/**
 * `walnut authority add|switch|remove`: the three steps that replace the authorities of a cluster directory.
 *
 * | after  | certificates | keys     |
 * | ------ | ------------ | -------- |
 * | add    | old, new     | old, new |
 * | switch | old, new     | new, old |
 * | remove | new          | new      |
 *
 * Invariant: each file of a step fits the other file of the step before, so a crash or a half-finished copy leaves a valid folder.
 */
import { X509Certificate } from "node:crypto";
import { wallNow } from "../../base/platform/node/real-time.js";
import { shellPath } from "../../base/shell-word.js";
import { type Authority, cleanPem, createAuthority, type OwnAuthorities, pemBlocks } from "../../net/tls/index.js";
import { gatherFacts } from "../../tools/cluster-doctor/gather/index.js";
import { whyStepIsUnsafe } from "../../tools/cluster-doctor/index.js";
import { cleanEnvironment } from "../environment.js";
import { globalsOf } from "../offline/client-flags.js";
import { print } from "../offline/print.js";
import { ClusterDir } from "./cluster-dir.js";
import { FILES, mustClusterDir, type Port, PORTS, refuse } from "./layout.js";
import { type Files, writeFiles } from "./write-files.js";

type Step = "add" | "switch" | "remove";

export interface AuthorityFlags {
  readonly clusterDir?: string;
  readonly only?: Port;
  readonly force?: true;
}

/** @throws ClusterDirError, TlsError, or an error of the client; no file is changed then */
export async function runAuthority(step: Step, flags: AuthorityFlags): Promise<void> {
  const dir = mustClusterDir(flags.clusterDir, cleanEnvironment());
  const folder = new ClusterDir(dir);
  const own = { peer: folder.authorities("peer"), client: folder.authorities("client") };
  const chosen = flags.only === undefined ? PORTS : [flags.only];
  const ports = chosen.filter((port) => nextStep(own[port]) === step);
  if (ports.length === 0) {
    const next = chosen.map((port) => nextStep(own[port])).find((each) => each !== "add") ?? "add";
    refuse(`the steps are add, switch and remove, and the next one for ${dir} is \`walnut authority ${next}\``);
  }
  if (step !== "add" && flags.force === undefined) {
    const facts = await gatherFacts((await globalsOf({ ...flags })).client, [
      "hashes",
      "certificates",
      "peer-certificates",
    ]);
    for (const port of ports) {
      const authorities = own[port].all.map((each) => ({
        id: each.certificate.x509.fingerprint256,
        isSigner: each === own[port].signer,
      }));
      const why = whyStepIsUnsafe(facts, port, authorities);
      if (why !== undefined) refuse(`this step is not safe yet. ${why}. --force takes the step anyway`);
    }
  }
  const files = ports.flatMap((port) => Object.entries(filesAfter(step, port, own[port], folder)));
  await writeFiles(folder.path, Object.fromEntries(files));
  print(...stepsAfter(step, ports, shellPath(dir)));
}

function nextStep({ all, signer }: OwnAuthorities): Step {
  if (all.length === 1) return "add";
  return signer === all.at(-1) ? "remove" : "switch";
}

/** Trusted authorities whose keys are not in the folder stay. */
function filesAfter(step: Step, port: Port, { all, signer }: OwnAuthorities, folder: ClusterDir): Files {
  const { certificates, keys } = FILES[port];
  const trusted = pemBlocks(folder.read(certificates));
  const keyOf = ({ key }: Authority): string => key.export({ type: "pkcs8", format: "pem" }) as string;
  if (step === "switch") return { [keys]: all.toReversed().map(keyOf).join("") };
  if (step === "add") {
    const added = createAuthority(port, wallNow());
    return { [keys]: keyOf(signer) + added.key, [certificates]: trusted.map(cleanPem).join("") + added.cert };
  }
  const isOld = (bytes: Buffer): boolean =>
    all.some((each) => each !== signer && new X509Certificate(bytes).checkPrivateKey(each.key));
  const kept = trusted.filter(({ bytes }) => !isOld(bytes));
  return { [certificates]: kept.map(cleanPem).join(""), [keys]: keyOf(signer) };
}

function stepsAfter(step: Step, ports: readonly Port[], dir: string): string[] {
  const which = ports.length === 1 ? `${ports[0]} authority` : "peer and client authorities";
  const done = {
    add: `Added the new ${which}`,
    switch: `Switched to the new ${which}`,
    remove: `Removed the old ${which}`,
  };
  const renewal = `\`walnut certificate NAME --cluster-dir ${dir} --force\``;
  const ofClients = {
    add: [`Give each client new files with ${renewal}, and restart it. Add --gateway where it had that.`],
    switch: ["Restart the commands that run all the time with --cluster-dir, such as `walnut archive run`."],
    remove: [
      `If the old key has leaked, copy ${FILES.client.certificates} over each client's ca.pem, which still trusts it.`,
    ],
  };
  const check = `\`walnut doctor --cluster-dir ${dir}\``;
  const next = `\`walnut authority ${step === "add" ? "switch" : "remove"} --cluster-dir ${dir}\``;
  const steps = [
    "Copy the folder to each machine, and to your copy off the machines. The members need no restart.",
    ...(step === "remove"
      ? ["Delete each older copy. Members that start from one, also after a restore, trust the old certificates again."]
      : []),
    ...(ports.includes("client") ? ofClients[step] : []),
    step === "remove" ? `Check the result with ${check}.` : `Run ${next}. ${check} says when that is safe.`,
  ];
  return [`${done[step]} in ${dir}.`, "", ...steps.map((text, i) => `${i + 1}. ${text}`)];
}
