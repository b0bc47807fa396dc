/**
 * `walnut authority add`, `switch` and `remove`: the three steps that replace the certificate
 * authorities of a cluster directory. `secrets.ts` has what the first two steps do for the key of
 * the backup and for root's password.
 *
 * The copies of the directory change one at a time. If a member used a new authority before all
 * others trusted it, it would be locked out. So the trust is extended first, the signer changes
 * next, and the old authority goes last. The first key in the file of keys is the signer:
 *
 * | after  | certificates | keys     |
 * | ------ | ------------ | -------- |
 * | add    | old, new     | old, new |
 * | switch | old, new     | new, old |
 * | remove | new          | new      |
 *
 * No other state is stored, because the files show which step is next. `switch` and `remove` first
 * ask the members whether the previous step has reached them all.
 *
 * Each of a step's two files also fits the other file as the previous step has left it. So a crash,
 * or a copy that is only half finished, leaves a valid directory.
 */
import { X509Certificate } from "node:crypto";
import { truncate } from "node:fs/promises";
import { recipientsIdOf } from "../../backup/continuous/node/dependencies.ts";
import { shellPath } from "../../base/display/shell-word.ts";
import { wallNow } from "../../base/platform/node/real-time.ts";
import { type Authority, createAuthority, type OwnAuthorities } from "../../net/tls/authority.ts";
import { removalLines } from "../../net/tls/revocation/removed-authorities.ts";
import { cleanPem, pemBlocks } from "../../net/tls/x509/pem.ts";
import { whyStepIsUnsafe } from "../doctor/cluster/checks/authorities.ts";
import { whyOldKeyIsNeeded } from "../doctor/cluster/checks/backup.ts";
import { gatherFacts } from "../doctor/cluster/gather/gather.ts";
import type { OwnContext } from "../../cli/command/command.ts";
import { globalsOf } from "../../cli/connection/client-flags.ts";
import { openClient } from "../../cli/connection/global-flags.ts";
import { cleanEnvironment } from "../../config/environment/environment.ts";
import { print } from "../../cli/print/print.ts";
import { ClusterDir } from "../../config/cluster-dir/cluster-dir.ts";
import {
  FILES,
  mustClusterDir,
  type Port,
  PORTS,
  rejectCommand,
  type Secret,
  SECRETS,
} from "../../config/cluster-dir/layout.ts";
import { describeRotationStep, type RotatedParts, type RotationStep } from "./authority-report.ts";
import { lockDirectory } from "./lock-directory.ts";
import { changeRootPassword, hasPendingSecret, SECRET_FILES, secretFilesAfter } from "./secrets.ts";
import { type Files, writeFiles } from "./write-files.ts";

interface AuthorityFlags {
  readonly clusterDir?: string;
  /** Replaces only this authority or secret. */
  readonly only?: Port | Secret;
  /** Replaces the secrets as well as both authorities. */
  readonly all?: boolean;
  /** Takes the step without checking that it is safe. */
  readonly force?: boolean;
}

/** `walnut authority add` */
export function authorityAdd(
  _context: OwnContext,
  _args: [],
  flags: Pick<AuthorityFlags, "clusterDir" | "only" | "all">,
): Promise<void> {
  return takeStep("add", flags);
}

/** `walnut authority switch` */
export function authoritySwitch(
  _context: OwnContext,
  _args: [],
  flags: Pick<AuthorityFlags, "clusterDir" | "force">,
): Promise<void> {
  return takeStep("switch", flags);
}

/** `walnut authority remove` */
export function authorityRemove(
  _context: OwnContext,
  _args: [],
  flags: Pick<AuthorityFlags, "clusterDir" | "force">,
): Promise<void> {
  return takeStep("remove", flags);
}

/**
 * Takes one step for all authorities and secrets for which it is due.
 *
 * @throws ClusterDirError, TlsError, BackupError, or an error of the client. No file is changed
 *   then, unless the disk fails after the first file has been renamed (`write-files.ts`).
 */
async function takeStep(step: RotationStep, flags: AuthorityFlags): Promise<void> {
  const givenPath = mustClusterDir(flags.clusterDir, cleanEnvironment());
  const directory = new ClusterDir(givenPath);
  await lockDirectory(directory.path);

  // 1. Find what is due, and check that the step locks nobody out.
  const parts = partsDueFor(step, flags, directory, givenPath);
  if (step !== "add" && !flags.force) {
    const danger = await maybeDanger(parts, directory, flags);
    if (danger !== undefined) {
      rejectCommand(`this step is not safe yet. ${danger}. --force takes the step anyway`);
    }
  }

  // 2. Compute the new files. No secret is ever due for `remove`.
  const secretStep = step === "add" ? "add" : "switch";
  const secretFiles = await Promise.all(
    parts.secrets.map((secret) => secretFilesAfter(secretStep, secret, directory)),
  );
  const authorityFiles = parts.ports.map((port) => authorityFilesAfter(step, port, directory));
  const fileEntries = [...secretFiles, ...authorityFiles].flatMap((files) => Object.entries(files));

  // 3. Write the files. Root's password changes in the cluster just before they appear.
  const changesPassword = step === "switch" && parts.secrets.includes("root-password");
  await writeFiles(directory.path, Object.fromEntries(fileEntries), async () => {
    if (!changesPassword) return;
    const client = openClient(await globalsOf({ ...flags }));
    await changeRootPassword(client, directory).finally(() => client.close());
  });

  // 4. Empty the files of the secrets that are now in use. Unlike a deleted file, an empty file
  //    replaces an outdated secret when the directory is copied over an older copy.
  if (step === "switch") {
    for (const secret of parts.secrets) await truncate(directory.pathOf(SECRET_FILES[secret].next));
  }
  print(...describeRotationStep(step, parts, shellPath(givenPath)));
}

/**
 * Returns the selected authorities and secrets whose next step is `step`.
 *
 * @throws ClusterDirError if there are none
 */
function partsDueFor(
  step: RotationStep,
  flags: AuthorityFlags,
  directory: ClusterDir,
  givenPath: string,
): RotatedParts {
  const nextSteps = new Map<Port | Secret, RotationStep>();
  for (const port of PORTS) nextSteps.set(port, nextStepOf(directory.authorities(port)));
  for (const secret of SECRETS) {
    nextSteps.set(secret, hasPendingSecret(secret, directory) ? "switch" : "add");
  }

  const selectedParts = selectedPartsOf(step, flags);
  const isDue = (part: Port | Secret): boolean =>
    selectedParts.includes(part) && nextSteps.get(part) === step;
  if (selectedParts.some(isDue)) {
    return { ports: PORTS.filter(isDue), secrets: SECRETS.filter(isDue) };
  }

  // Suggest to finish a replacement that has begun, or else to begin one.
  const selectedSteps = selectedParts.map((part) => nextSteps.get(part));
  const dueStep = selectedSteps.find((nextStep) => nextStep !== "add") ?? "add";
  return rejectCommand(
    `the steps are add, switch and remove, and the next one for ${givenPath} is \`walnut authority ${dueStep}\``,
  );
}

/** By default, `add` selects both authorities. The later steps continue whatever was added. */
function selectedPartsOf(
  step: RotationStep,
  { only, all }: AuthorityFlags,
): readonly (Port | Secret)[] {
  if (only !== undefined) return [only];
  return step === "add" && !all ? PORTS : [...PORTS, ...SECRETS];
}

/** Reads the next step for a port from its authorities, by the table in the header. */
function nextStepOf({ all, signer }: OwnAuthorities): RotationStep {
  if (all.length === 1) return "add";
  return signer === all.at(-1) ? "remove" : "switch";
}

/** Asks the members, and returns why the next step is not safe. Returns undefined if it is safe. */
async function maybeDanger(
  { ports, secrets }: RotatedParts,
  directory: ClusterDir,
  flags: AuthorityFlags,
): Promise<string | undefined> {
  const { client } = await globalsOf({ ...flags });
  const facts = await gatherFacts(client, ["hashes", "certificates", "peer-certificates"]);

  for (const port of ports) {
    const { all, signer } = directory.authorities(port);
    const expectedAuthorities = all.map((authority) => ({
      id: authority.certificate.x509.fingerprint256,
      isSigner: authority === signer,
    }));
    const danger = whyStepIsUnsafe(facts, port, expectedAuthorities);
    if (danger !== undefined) return danger;
  }

  if (!secrets.includes("backup-key")) return undefined;
  return whyOldKeyIsNeeded(facts, await recipientsIdOf(directory.pathOf(FILES.backupKey)));
}

/**
 * Returns the files that a step writes for one port. A trusted authority whose key is not in the
 * directory is never removed.
 */
function authorityFilesAfter(step: RotationStep, port: Port, directory: ClusterDir): Files {
  const { all, signer } = directory.authorities(port);
  const { certificates, keys } = FILES[port];
  const certificatesFile = directory.read(certificates);
  const trustedBlocks = pemBlocks(certificatesFile);

  switch (step) {
    case "add": {
      const newAuthority = createAuthority(port, wallNow());
      const oldText = removalLines(certificatesFile, []) + trustedBlocks.map(cleanPem).join("");
      return {
        [keys]: keyPemOf(signer) + newAuthority.key,
        [certificates]: oldText + newAuthority.cert,
      };
    }

    case "switch":
      return { [keys]: all.toReversed().map(keyPemOf).join("") };

    case "remove": {
      const oldAuthorities = all.filter((authority) => authority !== signer);
      const isOld = (der: Buffer): boolean =>
        oldAuthorities.some(({ key }) => new X509Certificate(der).checkPrivateKey(key));
      const keptBlocks = trustedBlocks.filter(({ bytes }) => !isOld(bytes));
      const removedCertificates = trustedBlocks.map(({ bytes }) => bytes).filter(isOld);
      return {
        [certificates]:
          removalLines(certificatesFile, removedCertificates) + keptBlocks.map(cleanPem).join(""),
        [keys]: keyPemOf(signer),
      };
    }
  }
}

function keyPemOf({ key }: Authority): string {
  return key.export({ type: "pkcs8", format: "pem" });
}
