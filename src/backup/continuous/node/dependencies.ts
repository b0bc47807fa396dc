/**
 * Connects a backup to the real world: to an S3 bucket or a directory, and to gzip and age. The
 * rest of `backup/continuous` knows these only as the interfaces `ObjectStore` and `Codec`.
 *
 * The AWS SDK and the age library are loaded only when a setting needs them.
 */
import { createHash } from "node:crypto";
import type { Platform } from "../../../base/platform/platform.ts";
import type { BackupDependencies } from "../dependencies.ts";
import type { ObjectStore } from "../object-store.ts";
import { openCodec } from "./codec/codec.ts";
import { recipientsToWriteFor } from "./codec/recipients.ts";
import { DirectoryStore } from "./directory/directory-store.ts";
import { parseBackupUrl, type BackupLocation } from "./url.ts";

/** Where a backup is, and its keys. */
export interface BackupSettings {
  /** `s3://bucket/prefix` or `file:///path`. */
  readonly url: string;
  /** Public keys, `age1…`. The default is the identity file's keys. */
  readonly recipients?: readonly string[] | undefined;
  /** Path of a file with private keys, as `age-keygen` writes it. */
  readonly identityFile?: string | undefined;
}

/**
 * Checks the settings, and opens the store and the codec. It makes no request, so it also succeeds
 * while the storage is down. The caller must call `store.close()` at the end.
 *
 * @throws BackupError `BACKUP_SETTING_INVALID`
 */
export async function openBackupDependencies(
  settings: BackupSettings,
  { disk, clock, log, random }: Pick<Platform, "disk" | "clock" | "log" | "random">,
): Promise<BackupDependencies> {
  const location = parseBackupUrl(settings.url);
  const codec = await openCodec(settings.recipients ?? [], settings.identityFile);
  const store = await openStore(location);
  return { disk, clock, log, random, store, codec, sha256: () => createHash("sha256") };
}

/**
 * Like `openBackupDependencies`, for a process that uploads entries and snapshots. Its settings
 * must have a key, or the recipient `none`.
 *
 * @throws BackupError `BACKUP_SETTING_INVALID`
 */
export async function openWriterDependencies(
  settings: BackupSettings,
  platform: Pick<Platform, "disk" | "clock" | "log" | "random">,
): Promise<BackupDependencies> {
  // A wrong URL is reported before a missing key, so that the user does not generate a key for a
  // backup that cannot work.
  parseBackupUrl(settings.url);
  const recipients = recipientsToWriteFor(settings.recipients ?? [], settings.identityFile);
  return openBackupDependencies({ ...settings, recipients }, platform);
}

/** Generates a key, and returns the content of an identity file with it. */
export async function newIdentityFile(): Promise<string> {
  const { newIdentityText } = await import("./codec/age.ts");
  return newIdentityText();
}

/**
 * Returns the fingerprint that a member shows when it encrypts for the keys of this file.
 *
 * @throws BackupError `BACKUP_SETTING_INVALID`
 */
export async function recipientsIdOf(identityFile: string): Promise<string> {
  const codec = await openCodec([], identityFile);
  return codec.recipientsId!;
}

async function openStore(location: BackupLocation): Promise<ObjectStore> {
  if (location.kind === "file") return new DirectoryStore(location);
  const { S3Store } = await import("./s3/s3-store.ts");
  return new S3Store(location);
}
