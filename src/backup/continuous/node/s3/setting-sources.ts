/**
 * Names the settings behind a backup's request to S3, so that its error can say which setting to
 * correct.
 *
 * Credentials and endpoints can come from variables, a profile, a container or the instance, and
 * the SDK only says that none of its providers had credentials. This file does no I/O.
 */
import { printable } from "../stores.ts";
import type { Profile } from "./profile.ts";

/** Where the settings of a connection come from, as phrases. No phrase contains a secret. */
export interface SettingSources {
  /** The endpoint that was set. Undefined if the requests go to AWS. */
  readonly endpoint: Endpoint | undefined;
  /** The setting with the certificate authorities. Undefined for those of the system and of Node. */
  readonly authorities: string | undefined;
  /** The variable that names a proxy, if requests may go through one. */
  readonly proxy: string | undefined;
  /** The source of the credentials in use. */
  readonly credentials: string;
  /** What to do if no source gives credentials. */
  readonly credentialsAdvice: string;
}

/** The address of an S3-compatible storage. */
export interface Endpoint {
  /** The scheme, host and port. The path is left out, since it may contain a secret. */
  readonly origin: string;
  /** The variable or the profile's setting that has the address. */
  readonly setting: string;
  /**
   * Whether the address looks like the URL of the bucket, which the providers' consoles show. That
   * is no proof of a mistake, because a storage may have the name of its bucket.
   */
  readonly namesBucket: boolean;
}

const KEY_VARIABLES = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"];
const WEB_IDENTITY_VARIABLES = ["AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN"];
const CONTAINER_VARIABLES = [
  "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
  "AWS_CONTAINER_CREDENTIALS_FULL_URI",
];
/** The settings through which a profile gives credentials. The advice names the first that is set. */
const PROFILE_SETTINGS = [
  "role_arn",
  "credential_process",
  "sso_session",
  "sso_start_url",
  "aws_access_key_id",
  "aws_secret_access_key",
];

/** Returns the name of the first of these variables that has a value. */
export function firstSetVariable(
  env: NodeJS.ProcessEnv,
  names: readonly string[],
): string | undefined {
  return names.find((name) => (env[name] ?? "") !== "");
}

/** Describes the endpoint at `url`, which must be a valid URL. */
export function describeEndpoint(url: string, setting: string, bucket: string): Endpoint {
  const { origin, hostname, pathname } = new URL(url);
  const namesBucket = hostname.startsWith(`${bucket}.`) || pathname.split("/").includes(bucket);
  return { origin, setting, namesBucket };
}

/**
 * Returns a phrase for where credentials come from, with a hint if they look mistyped.
 *
 * @param credentials as the SDK returns them. It notes their providers in the field `$source`.
 */
export function describeCredentials(
  credentials: object,
  env: NodeJS.ProcessEnv,
  profile: Profile,
): string {
  const { $source = {} } = credentials as { readonly $source?: object };
  const providers = Object.keys($source).join();
  if (/PROFILE|PROCESS|SSO/.test(providers)) return describeProfileCredentials(profile);
  if (providers.includes("_WEB_ID")) return WEB_IDENTITY_VARIABLES.join(" and ");
  if (providers.includes("_ENV_VARS")) return describeKeyVariables(env);

  const isInContainer = firstSetVariable(env, CONTAINER_VARIABLES) !== undefined;
  return isInContainer ? "the container's role" : "the instance's role";
}

/** Returns the advice for missing credentials. It names each source that is set up at least in part. */
export function credentialsAdvice(env: NodeJS.ProcessEnv, profile: Profile): string {
  const alternatives = [
    maybeProfileAdvice(env, profile),
    maybeKeysAdvice(env),
    maybeWebIdentityAdvice(env),
    maybeContainerAdvice(env),
  ].filter((advice) => advice !== undefined);
  if (alternatives.length > 0) return alternatives.join("; or ");
  return `set ${KEY_VARIABLES.join(" and ")}, or AWS_PROFILE, or give the machine or pod a role`;
}

function describeProfileCredentials({ title, values }: Profile): string {
  const isQuoted = KEY_VARIABLES.some((name) => /^["']/.test(values?.[name.toLowerCase()] ?? ""));
  return isQuoted ? `${title} (whose quotes count as a part of its keys)` : title;
}

function describeKeyVariables(env: NodeJS.ProcessEnv): string {
  const names = env["AWS_SESSION_TOKEN"]
    ? "AWS_ACCESS_KEY_ID and AWS_SESSION_TOKEN"
    : KEY_VARIABLES.join(" and ");

  // A stray character is only worth a hint. A storage that was given its key from the same file may
  // expect the line end.
  const suspect = [...KEY_VARIABLES, "AWS_SESSION_TOKEN"].find((name) =>
    /[^!-~]/.test(env[name] ?? ""),
  );
  if (suspect === undefined) return names;
  return `${names} (${suspect} has a space, a line end or a character outside ASCII)`;
}

function maybeProfileAdvice(
  env: NodeJS.ProcessEnv,
  { title, values }: Profile,
): string | undefined {
  const capitalized = Object.keys(values ?? {}).find(
    (name) => /[A-Z]/.test(name) && PROFILE_SETTINGS.includes(name.toLowerCase()),
  );
  if (capitalized !== undefined) return `write ${capitalized} in lower case in ${title}`;

  const setting = PROFILE_SETTINGS.find((name) => values?.[name] !== undefined);
  if (setting?.startsWith("aws_") === true) {
    return `give ${title} both aws_access_key_id and aws_secret_access_key`;
  }
  if (setting !== undefined) return `check ${setting} in ${title}`;

  // The profile has no credentials. That matters only if the user has chosen a profile or a file.
  const file = env["AWS_SHARED_CREDENTIALS_FILE"];
  const hasChosenFile = Boolean(file) && file !== "/dev/null";
  if (!env["AWS_PROFILE"] && !hasChosenFile) return undefined;
  const fileText = file ? `AWS_SHARED_CREDENTIALS_FILE, ${printable(file)}` : "~/.aws/credentials";
  return `check AWS_PROFILE, and that this user can read credentials for ${title} in ${fileText}`;
}

function maybeKeysAdvice(env: NodeJS.ProcessEnv): string | undefined {
  if (firstSetVariable(env, KEY_VARIABLES) === undefined) return undefined;
  if (env["AWS_PROFILE"]) return `unset AWS_PROFILE to use ${KEY_VARIABLES.join(" and ")}`;
  return maybeMissingHalfAdvice(env, KEY_VARIABLES);
}

function maybeWebIdentityAdvice(env: NodeJS.ProcessEnv): string | undefined {
  if (firstSetVariable(env, WEB_IDENTITY_VARIABLES) === undefined) return undefined;
  return (
    maybeMissingHalfAdvice(env, WEB_IDENTITY_VARIABLES) ??
    `check ${WEB_IDENTITY_VARIABLES.join(" and ")}, and that STS can be reached`
  );
}

function maybeContainerAdvice(env: NodeJS.ProcessEnv): string | undefined {
  const variable = firstSetVariable(env, CONTAINER_VARIABLES);
  if (variable === undefined) return undefined;
  return `check the container's role, and the service at ${variable}`;
}

/** Returns advice if only one of two variables that belong together is set. */
function maybeMissingHalfAdvice(
  env: NodeJS.ProcessEnv,
  names: readonly string[],
): string | undefined {
  const given = firstSetVariable(env, names);
  const missing = names.find((name) => !env[name]);
  if (given === undefined || missing === undefined) return undefined;
  return `set ${missing}, which ${given} needs`;
}
