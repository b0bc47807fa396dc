/**
 * Encrypts and decrypts the objects of a backup in the format of age.
 *
 * age calls a public key a _recipient_, and a private key an _identity_. An object is encrypted for
 * a set of recipients, and the identity of any of them opens it. So a member can upload without
 * holding a private key.
 *
 * The library's own error messages may quote a key, so they are not passed on.
 */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { Decrypter, Encrypter, generateX25519Identity, identityToRecipient } from "age-encryption";
import { kibibytes } from "../../../../base/units.ts";
import { BackupError } from "../../../service/errors.ts";
import { blocksOf, printable, type Parts } from "../stores.ts";
import { readIdentities } from "./identity-file.ts";

const BLOCK_BYTES = kibibytes(256);
/**
 * The limit for an object's age header, which is enough for a thousand recipients. The library
 * would keep a header of any length in memory.
 */
const HEADER_BYTES_MAX = 4 * BLOCK_BYTES;

/** Generates a key, and returns it in the form in which `age-keygen` writes it. */
export async function newIdentityText(): Promise<string> {
  const identity = await generateX25519Identity();
  return `# public key: ${await identityToRecipient(identity)}\n${identity}\n`;
}

/** The recipients of the settings, and the identities that the identity file had at one time. */
export class AgeKeys {
  readonly identityFile: string | undefined;
  /** Whether objects are also encrypted for former keys, none of which is in the file any more. */
  encryptsForFormerKeys = false;

  /** The recipients as the settings give them. */
  readonly #configuredRecipients: readonly string[];
  /** All recipients for which `#encrypter` encrypts. */
  readonly #recipients = new Set<string>();
  /** The private keys in the identity file, in their order. */
  readonly #identities: string[] = [];
  /** The public keys of `#identities`. */
  readonly #recipientsOfIdentities = new Set<string>();
  /** The private keys from `backup-key.old.txt`, which have been replaced. They only decrypt. */
  readonly #replacedIdentities = new Set<string>();
  readonly #encrypter = new Encrypter();
  readonly #decrypter = new Decrypter();

  private constructor(recipients: readonly string[], identityFile: string | undefined) {
    this.#configuredRecipients = recipients;
    this.identityFile = identityFile;
  }

  /**
   * Checks the recipients, and reads the identity file. Without recipients, the result encrypts for
   * the identities of the file.
   *
   * @throws BackupError `BACKUP_SETTING_INVALID`
   */
  static async open(
    recipients: readonly string[],
    identityFile: string | undefined,
  ): Promise<AgeKeys> {
    const keys = new AgeKeys(recipients, identityFile);
    for (const [position, recipient] of recipients.entries()) {
      const name = recipients.length === 1 ? "the recipient" : `recipient ${position + 1}`;
      await checkRecipient(recipient.trim(), name);
      keys.#addRecipient(recipient.trim());
    }
    if (identityFile === undefined) return keys;

    readIdentities(identityFile, (identity) => {
      keys.#decrypter.addIdentity(identity);
      keys.#identities.push(identity);
    });
    for (const identity of keys.#identities) {
      keys.#recipientsOfIdentities.add(await identityToRecipient(identity));
    }

    if (recipients.length === 0) {
      for (const recipient of keys.#recipientsOfIdentities) keys.#addRecipient(recipient);
    } else if (!(await keys.#opensOwnObjects())) {
      throw invalid(
        `no identity in ${printable(identityFile)} belongs to a recipient, so it could not open the backup: \`age-keygen -y FILE\` prints the recipients of a file`,
      );
    }
    return keys;
  }

  /**
   * Returns the keys of the identity file as it is now, or `this` if they are the same.
   *
   * The _present keys_ are those of `this`. If the file has none of them, it may have been
   * overwritten by mistake, or the former file may be lost. While the keys are in use, the result
   * therefore encrypts for both sets of keys, so that either file opens what is uploaded from now
   * on.
   *
   * @param isInUse whether a backup may have been encrypted for the present keys
   * @throws BackupError `BACKUP_SETTING_INVALID`
   */
  async reopen(isInUse: boolean): Promise<AgeKeys> {
    const identities: string[] = [];
    readIdentities(this.identityFile!, (identity) => identities.push(identity));
    this.#checkNoReplacedKeyReturns(identities);
    if (identities.join() === this.#identities.join()) return this;

    const newKeys = await AgeKeys.open(this.#configuredRecipients, this.identityFile);
    if (isInUse && newKeys.#recipients.isDisjointFrom(this.#recipients)) {
      newKeys.encryptsForFormerKeys = true;
      for (const recipient of this.#recipients) newKeys.#addRecipient(recipient);
    }
    return newKeys;
  }

  /** A fingerprint of the whole set of recipients. */
  get recipientsId(): string {
    return fingerprintOf([...this.#recipients].sort().join());
  }

  /** A fingerprint of each recipient and of each identity's public key, sorted. */
  get keyIds(): string[] {
    return [...this.#recipients.union(this.#recipientsOfIdentities)].map(fingerprintOf).sort();
  }

  async *encrypt(parts: Parts): AsyncGenerator<Uint8Array, void> {
    const input = new InputStream(parts);
    try {
      yield* await this.#encrypter.encrypt(input.stream);
    } finally {
      input.close();
    }
  }

  /**
   * Decrypts an object. The keys must have an identity file.
   *
   * @throws BackupError `BACKUP_WRONG_KEY`, `BACKUP_DAMAGED`, or the error of `parts`
   */
  async *decrypt(parts: Parts): AsyncGenerator<Uint8Array, void> {
    const input = new InputStream(parts, HEADER_BYTES_MAX);
    const replacedKeysFault = this.#loadReplacedKeys();
    let isHeaderRead = false;
    try {
      const plain = await this.#decrypter.decrypt(input.stream);
      isHeaderRead = true;
      input.bytesMax = Infinity;
      yield* plain;
    } catch (error) {
      if (input.failure !== undefined) throw input.failure.error;
      if (isWrongKey(error)) {
        const alsoFault = replacedKeysFault === undefined ? "" : `, and ${replacedKeysFault}`;
        throw new BackupError(
          "BACKUP_WRONG_KEY",
          `no identity in ${printable(this.identityFile!)} opens it${alsoFault}`,
        );
      }
      throw new BackupError(
        "BACKUP_DAMAGED",
        isHeaderRead
          ? "its encrypted data was changed or ends early"
          : "it has no valid age header",
      );
    } finally {
      input.close();
    }
  }

  /**
   * Adds the keys of `backup-key.old.txt` to the decrypter, so that older objects still open. That
   * is the file to which `walnut authority` moves replaced keys.
   *
   * @returns why that file cannot be used, or undefined if it was read or does not exist
   */
  #loadReplacedKeys(): string | undefined {
    const path = this.identityFile!.replace(/\bbackup-key\.txt$/, "backup-key.old.txt");
    if (path === this.identityFile || !existsSync(path)) return undefined;
    try {
      readIdentities(path, (identity) => {
        if (!this.#replacedIdentities.has(identity)) this.#decrypter.addIdentity(identity);
        this.#replacedIdentities.add(identity);
      });
      return undefined;
    } catch (error) {
      return (error as BackupError).detail;
    }
  }

  /**
   * Rejects an identity file that brings back a replaced key, as an older copy of the cluster
   * directory would. The key may have been replaced because it has leaked.
   *
   * @throws BackupError `BACKUP_SETTING_INVALID`
   */
  #checkNoReplacedKeyReturns(newIdentities: readonly string[]): void {
    this.#loadReplacedKeys();
    // The file of replaced keys ends with the key that has replaced them.
    const replaced = [...this.#replacedIdentities].slice(0, -1);
    const bringsKeyBack = newIdentities.some(
      (identity) => replaced.includes(identity) && !this.#identities.includes(identity),
    );
    if (!bringsKeyBack) return;
    throw invalid(
      `${printable(this.identityFile!)} is outdated, because it has a key that was replaced: copy the current cluster directory to this machine`,
    );
  }

  #addRecipient(recipient: string): void {
    this.#recipients.add(recipient);
    this.#encrypter.addRecipient(recipient);
  }

  /** Whether one of the identities opens an object that is encrypted for the recipients. */
  async #opensOwnObjects(): Promise<boolean> {
    try {
      await this.#decrypter.decryptHeader(await this.#encrypter.encrypt(""));
      return true;
    } catch (error) {
      if (isWrongKey(error)) return false;
      throw error;
    }
  }
}

/**
 * Turns parts into the web stream that the library reads. It remembers an error of the parts, so
 * that a failure of the storage is not taken for an error of the library.
 */
class InputStream {
  /** The stream ends once it has delivered at least this many bytes. */
  bytesMax: number;
  /** The error that the parts have thrown, if any. */
  failure: { readonly error: unknown } | undefined;
  readonly stream = new ReadableStream<Uint8Array>(
    { pull: (controller) => this.#pull(controller) },
    { highWaterMark: 0 },
  );
  readonly #blocks: AsyncGenerator<Uint8Array, void>;
  #deliveredBytes = 0;

  constructor(parts: Parts, bytesMax = Infinity) {
    this.#blocks = blocksOf(parts, BLOCK_BYTES);
    this.bytesMax = bytesMax;
  }

  /**
   * Releases the parts. It does not wait for that, because the library reads ahead, and that read
   * may be waiting for the storage.
   */
  close(): void {
    // The caller has its result or its error already, so a failure to release changes nothing.
    this.#blocks.return().catch(() => {});
  }

  async #pull(controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> {
    if (this.#deliveredBytes >= this.bytesMax) return controller.close();
    const next = await this.#blocks.next().catch((error: unknown) => {
      this.failure = { error };
      throw error;
    });
    if (next.done === true) return controller.close();
    this.#deliveredBytes += next.value.length;
    controller.enqueue(next.value);
  }
}

/**
 * Checks that a text is a recipient for which the library can encrypt. An invalid text may be a
 * secret, so the error quotes it only if it has the form of a recipient.
 *
 * @param name the words that name the recipient in an error
 */
async function checkRecipient(recipient: string, name: string): Promise<void> {
  if (/AGE-SECRET-KEY-/i.test(recipient)) {
    throw invalid(
      `${name} is a private key: give the public one, age1…, which \`age-keygen -y FILE\` prints`,
    );
  }
  if (!/^age1[a-z\d]*$/.test(recipient)) {
    throw invalid(
      `${name} is not of the form age1…: \`age-keygen\` makes a key pair; SSH keys and files are not supported`,
    );
  }
  try {
    const encrypter = new Encrypter();
    encrypter.addRecipient(recipient);
    await encrypter.encrypt("");
  } catch {
    throw invalid(
      `${name}, ${printable(recipient)}, is mistyped or needs a plugin: copy what \`age-keygen -y FILE\` prints`,
    );
  }
}

/**
 * Returns a short hash of recipients. They are shown only in this form, because whoever knows a
 * recipient can encrypt a forged object for it.
 */
function fingerprintOf(recipients: string): string {
  return createHash("sha256").update(recipients).digest("hex").slice(0, 16);
}

function isWrongKey(error: unknown): boolean {
  return error instanceof Error && error.message.startsWith("no identity matched");
}

function invalid(detail: string): BackupError {
  return new BackupError("BACKUP_SETTING_INVALID", detail);
}
