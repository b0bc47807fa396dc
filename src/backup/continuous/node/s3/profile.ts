/**
 * Reads the current profile from AWS's configuration files. AWS's own command honours some settings
 * there that the SDK ignores, and users expect them to work for the backup, too.
 */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { printable } from "../stores.ts";
import { invalid, readBundle } from "./environment.ts";
import { getHomeDir, getProfileName, parseKnownFiles } from "./sdk.ts";

export interface Profile {
  /** The words that name the profile in a message, such as `the AWS profile "default"`. */
  readonly title: string;
  /**
   * The settings, or undefined if no readable file has the profile. A nested setting has a name
   * such as `s3.addressing_style`.
   */
  readonly values: Readonly<Record<string, string | undefined>> | undefined;
}

/**
 * Reads the profile. Each call reads the files again.
 *
 * @throws BackupError `BACKUP_SETTING_INVALID`
 */
export async function readProfile(): Promise<Profile> {
  const { env } = process;
  const name = getProfileName({});
  await checkEncoding(env["AWS_CONFIG_FILE"] || "~/.aws/config");

  // The file with the credentials does not matter if the keys come from variables.
  const hasKeysInVariables = Boolean(env["AWS_ACCESS_KEY_ID"]) && !env["AWS_PROFILE"];
  if (!hasKeysInVariables) {
    await checkEncoding(env["AWS_SHARED_CREDENTIALS_FILE"] || "~/.aws/credentials");
  }

  const profiles = await parseKnownFiles({ ignoreCache: true });
  return { title: `the AWS profile "${printable(name)}"`, values: profiles[name] };
}

/**
 * Rejects a file in UTF-16, or with lines that end with CR alone. The SDK takes such a file for
 * empty, and would silently use another endpoint or other credentials.
 */
async function checkEncoding(path: string): Promise<void> {
  const expandedPath = path.startsWith("~/") ? join(getHomeDir(), path.slice(2)) : path;
  // The files are optional, so a file that cannot be read is no error.
  const bytes = await readFile(expandedPath).catch(() => undefined);
  if (bytes === undefined) return;

  const hasNulOrLoneCr = /\0[^\0]|\r[^\r\n]/.test(bytes.toString());
  if (!hasNulOrLoneCr) return;
  const fault = bytes.includes(0) ? "is UTF-16" : "has lines that end with CR alone";
  throw invalid(
    `${printable(path)} ${fault}, which AWS's library cannot read: save it as UTF-8 with LF`,
  );
}

/**
 * Returns the certificate authorities of the profile's `ca_bundle` as PEM, if it has that setting.
 *
 * @throws BackupError `BACKUP_SETTING_INVALID`
 */
export function maybeAuthoritiesOf({ title, values }: Profile): string | undefined {
  const path = values?.["ca_bundle"];
  return path === undefined ? undefined : readBundle(path, `ca_bundle in ${title}`);
}

/**
 * Returns whether the profile wants the bucket in the path of a request, and not in its host name.
 * Returns undefined if the profile leaves that to the endpoint.
 *
 * @throws BackupError `BACKUP_SETTING_INVALID`
 */
export function usesPathStyle({ title, values }: Profile): boolean | undefined {
  const style = values?.["s3.addressing_style"] ?? "auto";
  if (!["auto", "path", "virtual"].includes(style)) {
    throw invalid(
      `addressing_style in ${title} is "${printable(style)}": set it to path, virtual or auto`,
    );
  }
  return style === "auto" ? undefined : style === "path";
}
