/** The profile in AWS's files, for the settings that AWS's command honours and the SDK does not. */
import { printable } from "../stores.js";
import { invalid, readBundle } from "./environment.js";
import { getProfileName, parseKnownFiles } from "./sdk.js";

export interface Profile {
  /** For messages: `the AWS profile "default"`. */
  readonly title: string;
  /** Undefined if no readable file has the profile. A nested setting has a name such as `s3.addressing_style`. */
  readonly values: Readonly<Record<string, string | undefined>> | undefined;
}

/** Reads the files again at each call. */
export async function readProfile(): Promise<Profile> {
  const name = getProfileName({});
  return {
    title: `the AWS profile "${printable(name)}"`,
    values: (await parseKnownFiles({ ignoreCache: true }))[name],
  };
}

/** The certificate authorities of `ca_bundle`, as PEM. @throws BackupError `BACKUP_SETTING_INVALID` */
export function maybeAuthoritiesOf({ title, values }: Profile): string | undefined {
  const path = values?.["ca_bundle"];
  return path === undefined ? undefined : readBundle(path, `ca_bundle in ${title}`);
}

/** Undefined if the endpoint decides. @throws BackupError `BACKUP_SETTING_INVALID` */
export function usesPathStyle({ title, values }: Profile): boolean | undefined {
  const style = values?.["s3.addressing_style"] ?? "auto";
  if (!["auto", "path", "virtual"].includes(style))
    throw invalid(`addressing_style in ${title} is "${printable(style)}": set it to path, virtual or auto`);
  return style === "auto" ? undefined : style === "path";
}
