/** Tells the operator what a step of `walnut authority` has done, and what to do next. */
import { FILES, type Port, type Secret } from "../../config/cluster-dir/layout.ts";

/** The steps that replace an authority, in their order. `authority.ts` explains them. */
export type RotationStep = "add" | "switch" | "remove";

/** What one step replaces: the authorities of these ports, and these secrets. */
export interface RotatedParts {
  readonly ports: readonly Port[];
  readonly secrets: readonly Secret[];
}

const RESULT_OF_STEP: Readonly<Record<RotationStep, string>> = {
  add: "Added the new",
  switch: "Switched to the new",
  remove: "Removed the old",
};

/** What the operator must know after the step `switch` for each secret. */
const ADVICE_AFTER_SWITCH: Readonly<Record<Secret, string>> = {
  "backup-key": `Keep ${FILES.oldBackupKeys} in the directory. It opens the earlier points in time of the backup.`,
  "root-password": `Root now has the password in ${FILES.rootPassword}. Give it to the clients that log in as root.`,
};

/**
 * Returns the lines to print after a step: its result, and a numbered list of tasks.
 *
 * @param dir the path of the cluster directory, quoted for a shell
 */
export function describeRotationStep(
  step: RotationStep,
  parts: RotatedParts,
  dir: string,
): string[] {
  const tasks = [
    "Copy the directory to each machine, and to your copy off the machines. The members need no restart.",
  ];
  if (step === "remove") {
    tasks.push(
      "Delete each older copy. A member on a new disk cannot know of the removal, and would trust the old certificates.",
    );
  }
  if (parts.ports.includes("client")) tasks.push(taskForClients(step, dir));
  if (step !== "add") tasks.push(...parts.secrets.map((secret) => ADVICE_AFTER_SWITCH[secret]));

  // Secrets have no step `remove`.
  const isLastStep = step === "remove" || (step === "switch" && parts.ports.length === 0);
  if (isLastStep) {
    tasks.push(`Check the result with \`walnut doctor --cluster-dir ${dir}\`.`);
  } else {
    const nextStep = step === "add" ? "switch" : "remove";
    tasks.push(
      `Run \`walnut authority ${nextStep} --cluster-dir ${dir}\`. It first asks the members whether that is safe.`,
    );
  }

  const result = `${RESULT_OF_STEP[step]} ${describeParts(parts)} in ${dir}.`;
  return [result, "", ...tasks.map((task, index) => `${index + 1}. ${task}`)];
}

/** Names the parts, as in "peer authority, backup key and root password". */
function describeParts({ ports, secrets }: RotatedParts): string {
  const names: string[] = [];
  if (ports.length === 1) names.push(`${ports[0]} authority`);
  if (ports.length > 1) names.push("peer and client authorities");
  names.push(...secrets.map((secret) => secret.replace("-", " ")));

  const lastName = names.pop()!;
  return names.length === 0 ? lastName : `${names.join(", ")} and ${lastName}`;
}

/** Returns what must be done for the clients after a step of the client authority. */
function taskForClients(step: RotationStep, dir: string): string {
  switch (step) {
    case "add":
      return `Give each client new files with \`walnut certificate NAME --cluster-dir ${dir} --force\`, and restart it. Add --gateway where it had that.`;
    case "switch":
      return "Restart the commands that run all the time with --cluster-dir, such as `walnut archive run`.";
    case "remove":
      return `If the old key has leaked, copy ${FILES.client.certificates} over each client's ca.pem, which still trusts it.`;
  }
}
