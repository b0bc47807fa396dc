/**
 * Replaces the key of the backup and root's password, in the steps of `walnut authority`.
 *
 * A secret needs only two of the steps. `add` writes the new secret to a file of its own, and
 * `switch` puts it in the place of the old secret. Between the steps, the backup is encrypted for
 * both keys.
 *
 * An interrupted step can be repeated, because a password is on the disk before the cluster gets
 * it, and no key is ever deleted.
 */
import { randomBytes } from "node:crypto";
import { newIdentityFile } from "../../backup/continuous/node/dependencies.ts";
import { passwordOfFile } from "../../base/input/password-file.ts";
import { AuthDefinition } from "../../base/proto/generated/etcdserverpb/auth.ts";
import type { Client } from "../../client/client.ts";
import type { ClusterDir } from "../../config/cluster-dir/cluster-dir.ts";
import { readConfiguration } from "../../config/cluster-dir/configuration.ts";
import { FILES, rejectCommand, type Secret } from "../../config/cluster-dir/layout.ts";
import type { Files } from "./write-files.ts";

/** For each secret, the file that is in use, and the file with its successor. */
export const SECRET_FILES = {
  "backup-key": { current: FILES.backupKey, next: FILES.newBackupKey },
  "root-password": { current: FILES.rootPassword, next: FILES.newRootPassword },
} as const;

export function randomPassword(): string {
  return randomBytes(20).toString("hex");
}

/**
 * Whether a new secret waits for the step `switch`. Its file remains after that step, so the
 * content decides: it must be neither empty nor the current secret.
 */
export function hasPendingSecret(secret: Secret, directory: ClusterDir): boolean {
  const { current, next } = SECRET_FILES[secret];
  // The files are compared word by word, because their line endings may differ.
  const wordsOf = (name: string): string => readSecretText(directory, name).split(/\s+/).join(" ");
  const currentWords = wordsOf(current);
  const nextWords = wordsOf(next);
  return nextWords !== "" && nextWords !== currentWords;
}

/**
 * Returns the files that a step writes for one secret.
 *
 * @throws ClusterDirError
 */
export async function secretFilesAfter(
  step: "add" | "switch",
  secret: Secret,
  directory: ClusterDir,
): Promise<Files> {
  const { current, next } = SECRET_FILES[secret];
  const { given } = readConfiguration(directory);
  const currentText = readSecretText(directory, current);
  const nextText = readSecretText(directory, next);

  if (secret === "root-password") {
    return step === "add" ? { [next]: `${randomPassword()}\n` } : { [current]: nextText };
  }

  if (step === "add") {
    const keySetting = (["backup-recipient", "backup-identity-file"] as const).find((name) =>
      given.has(name),
    );
    if (keySetting !== undefined) {
      rejectCommand(
        `${FILES.configuration} sets ${keySetting}, so ${current} does not decide the backup's key: remove that setting first`,
      );
    }
    // The members encrypt for every key in the current file.
    const newKey = await newIdentityFile();
    return { [current]: `${directory.text(current).trimEnd()}\n${newKey}`, [next]: newKey };
  }

  if (!currentText.includes(nextText)) {
    rejectCommand(
      `${current} lacks the key of ${next}, so the backup was not encrypted for it: delete ${next}, and begin again with add`,
    );
  }
  // The old keys are saved before their file is replaced. The older part of the backup needs them.
  return {
    [FILES.oldBackupKeys]: readSecretText(directory, FILES.oldBackupKeys) + currentText,
    [current]: nextText,
  };
}

/**
 * Gives root the new password in the cluster. It does nothing if there is no user root, as in a
 * cluster that is still being moved to TLS.
 *
 * @throws an error of the client
 */
export async function changeRootPassword(client: Client, directory: ClusterDir): Promise<void> {
  const { userList, userChangePassword } = AuthDefinition.methods;
  const { password } = passwordOfFile(directory.read(FILES.newRootPassword));
  const { users } = await client.auth(userList, {});
  if (!users.includes("root")) return;
  await client.auth(userChangePassword, { name: "root", password, hashedPassword: "" });
}

/** Returns the text of a file with one final line break, or "" if the file is blank or missing. */
function readSecretText(directory: ClusterDir, name: string): string {
  const text = directory.has(name) ? directory.text(name).trimEnd() : "";
  return text === "" ? "" : `${text}\n`;
}
