/**
 * The interface to the backup's compression and encryption. Data is compressed with gzip, and then
 * encrypted with age if there is a recipient. In age's terms, a recipient is a public key, and an
 * identity is a private key. `node/` has the real implementation.
 */
import type { BackupError } from "../service/errors.ts";

export interface Codec {
  /** Whether the codec has a recipient. */
  readonly encrypts: boolean;
  /**
   * Whether the codec has an identity. Uploads need none, but restores and rehearsals (trial
   * restores) do.
   */
  readonly canDecrypt: boolean;
  /**
   * A fingerprint of the set of recipients, by which a writer sees that they have changed.
   * Undefined without recipients.
   */
  readonly recipientsId?: string | undefined;
  /**
   * A fingerprint of each recipient and identity, sorted. If a codec lacks this field,
   * `recipientsId` stands for its only key.
   */
  readonly keyIds?: readonly string[] | undefined;
  /** What `reload` has found wrong with the identity file. */
  readonly keyFault?: KeyFault | undefined;

  /**
   * Reads the keys from the identity file again. It never rejects, but sets `keyFault`.
   *
   * @param isInUse whether a backup may have been encrypted for the present keys
   */
  reload?(isInUse: boolean): Promise<void>;

  /**
   * Compresses and encrypts a stream. The producer may reuse the buffer of a part once the next
   * part is requested. The parts of the result stay valid. An error of `parts` is passed on.
   */
  pack(parts: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): AsyncIterable<Uint8Array>;

  /**
   * Reverses `pack`. The parts of the result have a bounded size, however well the data is
   * compressed. An error of `parts` is passed on.
   *
   * @throws BackupError `BACKUP_WRONG_KEY` or `BACKUP_DAMAGED`. Its detail is a clause, to which
   *   the caller adds the object's name.
   */
  unpack(
    parts: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
    isEncrypted: boolean,
  ): AsyncIterable<Uint8Array>;
}

/** A change of the identity file that puts a later restore at risk. */
export interface KeyFault {
  /**
   * - `unusable`: the file cannot be used. The codec keeps the file's former keys.
   * - `replaced`: the file has lost all its former keys. The codec decrypts with the new keys, and
   *   encrypts for the former keys, too.
   */
  readonly kind: "unusable" | "replaced";
  readonly error: BackupError;
}

/** Returns the fingerprints of a codec's keys, as `BackupService.keyIds` reports them. */
export function keyIdsOf({ keyIds, recipientsId }: Codec): readonly string[] {
  if (keyIds !== undefined) return keyIds;
  return recipientsId === undefined ? [] : [recipientsId];
}
