/** gzip, then age: `age -d | gzip -d` opens an object. */
import { BackupError } from "../../../service/errors.js";
import type { Codec } from "../../codec.js";
import type { Parts } from "../stores.js";
import type { AgeKeys } from "./age.js";
import { compress, decompress } from "./gzip.js";

/** @throws BackupError `BACKUP_SETTING_INVALID` */
export async function openCodec(recipients: readonly string[], identityFile: string | undefined): Promise<Codec> {
  if (recipients.length === 0 && identityFile === undefined) return new NodeCodec(undefined);
  const { AgeKeys } = await import("./age.js");
  return new NodeCodec(await AgeKeys.open(recipients, identityFile));
}

class NodeCodec implements Codec {
  readonly encrypts: boolean;
  readonly canDecrypt: boolean;
  readonly recipientsId: string | undefined;
  readonly keyIds: readonly string[] | undefined;
  readonly #keys: AgeKeys | undefined;

  constructor(keys: AgeKeys | undefined) {
    this.#keys = keys;
    this.encrypts = keys !== undefined;
    this.recipientsId = keys?.recipientsId;
    this.keyIds = keys?.keyIds;
    this.canDecrypt = keys?.identityFile !== undefined;
  }

  pack(parts: Parts): AsyncIterable<Uint8Array> {
    return this.#keys === undefined ? compress(parts) : this.#keys.encrypt(compress(parts));
  }

  async *unpack(parts: Parts, isEncrypted: boolean): AsyncIterable<Uint8Array> {
    if (!isEncrypted) return yield* decompress(parts);
    if (this.#keys?.identityFile === undefined) {
      // A store keeps the file or connection of an object until its reader has begun and stopped.
      for await (const _ of parts) break;
      throw new BackupError(
        "BACKUP_WRONG_KEY",
        "it is encrypted, and no identity file was given (--backup-identity-file or --cluster-dir)",
      );
    }
    yield* decompress(this.#keys.decrypt(parts));
  }
}
