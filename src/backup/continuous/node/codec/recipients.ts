/**
 * Decides with which keys the backup is encrypted (`age.ts`). A backup is unencrypted only on
 * explicit request, so that a setting that gets lost cannot expose the data.
 */
import { BackupError } from "../../../service/errors.ts";

/** The recipient that asks for no encryption. */
const PLAIN_RECIPIENT = "none";

/** Whether these recipients ask for a backup without encryption. */
export function choosesPlain(recipients: readonly string[] = []): boolean {
  return recipients.length > 0 && recipients.every((recipient) => recipient === PLAIN_RECIPIENT);
}

/**
 * Checks a writer's settings, and returns the public keys among them. The list is empty for a
 * backup without encryption, and if the keys come from the identity file.
 *
 * @throws BackupError `BACKUP_SETTING_INVALID` if there is no key, or if a key is given together
 *   with the recipient `none`
 */
export function recipientsToWriteFor(
  recipients: readonly string[],
  identityFile: string | undefined,
): readonly string[] {
  if (choosesPlain(recipients) && identityFile === undefined) return [];
  if (recipients.includes(PLAIN_RECIPIENT)) {
    throw new BackupError(
      "BACKUP_SETTING_INVALID",
      "the recipient none chooses a backup without encryption, but a key is given too: remove none to encrypt the backup, or remove the key",
    );
  }
  if (recipients.length === 0 && identityFile === undefined) {
    throw new BackupError(
      "BACKUP_SETTING_INVALID",
      "the backup has no key. Give --backup-identity-file FILE, with the same key wherever this backup is written. If there is no such file yet, make it with " +
        "`age-keygen -o FILE`, and keep a copy off this machine. For a backup without encryption, set --backup-recipient=none. " +
        "In a program that starts a member, these options are backup.identityFile and backup.recipients",
    );
  }
  return recipients;
}
