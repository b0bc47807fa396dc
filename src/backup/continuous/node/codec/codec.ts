/**
 * Packs the snapshots and entries that a backup uploads, and unpacks them again. This
 * implementation of `Codec` compresses with gzip, and then encrypts with age. Both are standard
 * formats, so `age -d | gzip -d` opens an object without Walnut.
 */
import { statSync } from "node:fs";
import { BackupError } from "../../../service/errors.ts";
import type { Codec, KeyFault } from "../../codec.ts";
import { printable, type Parts } from "../stores.ts";
import type { AgeKeys } from "./age.ts";
import { compress, decompress } from "./gzip.ts";

/**
 * Returns the codec for these keys. Without a recipient and an identity file, it only compresses,
 * and the age library is not loaded.
 *
 * @throws BackupError `BACKUP_SETTING_INVALID`
 */
export async function openCodec(
  recipients: readonly string[],
  identityFile: string | undefined,
): Promise<Codec> {
  if (recipients.length === 0 && identityFile === undefined) return new NodeCodec(undefined);
  const { AgeKeys } = await import("./age.ts");
  return new NodeCodec(await AgeKeys.open(recipients, identityFile));
}

class NodeCodec implements Codec {
  readonly encrypts: boolean;
  readonly canDecrypt: boolean;
  recipientsId: string | undefined;
  keyIds: readonly string[] | undefined;
  keyFault: KeyFault | undefined;

  /** Whether the identity file can be read again. A pipe can be read only once. */
  readonly #canReload: boolean;
  /** The current keys, or undefined without encryption. A reload replaces them. */
  #keys: AgeKeys | undefined;
  /** The reload that is in progress, which concurrent calls share. */
  #reloading: Promise<void> | undefined;

  constructor(keys: AgeKeys | undefined) {
    const identityFile = keys?.identityFile;
    this.encrypts = keys !== undefined;
    this.canDecrypt = identityFile !== undefined;
    this.#canReload = identityFile !== undefined && isRegularFile(identityFile);
    if (keys !== undefined) this.#useKeys(keys);
  }

  async reload(isInUse: boolean): Promise<void> {
    if (!this.#canReload) return;
    this.#reloading ??= this.#reloadKeys(isInUse).finally(() => {
      this.#reloading = undefined;
    });
    await this.#reloading;
  }

  pack(parts: Parts): AsyncIterable<Uint8Array> {
    const compressed = compress(parts);
    return this.#keys === undefined ? compressed : this.#keys.encrypt(compressed);
  }

  async *unpack(parts: Parts, isEncrypted: boolean): AsyncIterable<Uint8Array> {
    if (!isEncrypted) return yield* decompress(parts);

    if (this.#keys?.identityFile === undefined) {
      // Begin to read, and stop at once. Only that makes the store release the object's file or
      // connection.
      for await (const _ of parts) break;
      throw new BackupError(
        "BACKUP_WRONG_KEY",
        "it is encrypted, and no identity file was given (--backup-identity-file or --cluster-dir)",
      );
    }
    yield* decompress(this.#keys.decrypt(parts));
  }

  /** Reads the identity file again. If the file is unusable, the previous keys stay in use. */
  async #reloadKeys(isInUse: boolean): Promise<void> {
    try {
      this.#useKeys(await this.#keys!.reopen(isInUse));
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
      this.keyFault = newKeyFault(
        "unusable",
        `${error.detail}. This member has the backup's key only in its memory, and could not start again`,
      );
    }
  }

  #useKeys(keys: AgeKeys): void {
    this.#keys = keys;
    this.recipientsId = keys.recipientsId;
    this.keyIds = keys.keyIds;
    this.keyFault = undefined;
    if (keys.encryptsForFormerKeys) {
      this.keyFault = newKeyFault(
        "replaced",
        `the identity file ${printable(keys.identityFile!)} has none of its former keys, so it does not open the earlier points in time of the ` +
          "backup. Put the former file back. If it is lost, restart the member, which until then encrypts for the former and the new keys",
      );
    }
  }
}

function isRegularFile(path: string): boolean {
  try {
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

function newKeyFault(kind: KeyFault["kind"], detail: string): KeyFault {
  return { kind, error: new BackupError("BACKUP_WRONG_KEY", detail) };
}
