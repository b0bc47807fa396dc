/**
 * Warns of environment variables that look like settings of the server, but set nothing. A warning
 * also records whether its variable was meant to protect the server, which can stop the start.
 */
import { parseOnOff } from "../../../base/input/typed-values.ts";
import { GLOBAL_FLAGS } from "../../environment/global-flag-table.ts";
import type { Environment } from "../../environment/environment.ts";
import { flagOfVariable } from "../flags.ts";
import type { GivenFlags, SettingsOrigin, Warning } from "../given-flags.ts";
import { adviceFor, asksForAuth, meantFlag } from "./meant-flag.ts";
import { correctSettingOf, protectionsOfSetting } from "./protective-settings.ts";

/** The variables that have a prefix of the server's settings, and rightly set no flag. */
const KNOWN_VARIABLES: ReadonlySet<string> = new Set([
  // This variable enables etcd's internal checks. Walnut's checks are always on.
  "ETCD_VERIFY",
  "ETCD_UNSUPPORTED_ARCH",
  // Walnut's launcher sets this variable.
  "WALNUT_IGNORED_SIGNALS",
  // These variables configure the client commands.
  ...GLOBAL_FLAGS.flatMap(({ variable }) => variable ?? []),
]);

/**
 * Matches the prefix of a variable that looks like a setting. It includes `ETCD_CFG_`, whose
 * variables Bitnami's image writes into a configuration file.
 */
const SETTING_PREFIX = /^(?:WALNUT_(?:ETCD_)?|ETCD_(?:CFG_)?)/i;

/**
 * Matches `NAME=VALUE` of the variables that Kubernetes sets for each Service in the namespace. The
 * Services of a cluster have names that begin with `walnut` or `etcd`.
 */
const KUBERNETES_SERVICE_VARIABLE =
  /^\w+_(?:SERVICE_(?:HOST|PORT\w*)=|PORT_\d+_(?:TCP|UDP|SCTP)(?:_PROTO|_PORT|_ADDR)?=|PORT=(?:tcp|udp|sctp):\/\/)/;

/** Matches the variables with which Bitnami's image restores a snapshot. */
const RESTORE_VARIABLE = /^ETCD_(?:START_FROM_SNAPSHOT|INIT_SNAPSHOT)/;

/**
 * Returns a warning for each variable that looks like a setting, but is unknown or empty.
 *
 * @param origin decides whether the advice suggests a key of the file, or a variable and a flag
 */
export function warningsOfVariables(
  environment: Environment,
  given: GivenFlags,
  origin: SettingsOrigin,
): Warning[] {
  return Object.entries(environment)
    .filter(([variable, value = ""]) => isIgnoredSetting(variable, value, given))
    .map(([variable, value = ""]) => warningOfVariable(variable, value, origin));
}

function isIgnoredSetting(variable: string, value: string, given: GivenFlags): boolean {
  // This variable of Bitnami's image has no prefix. It matters only if it demands authentication,
  // and nothing else decides that.
  if (/^ALLOW_NONE_AUTHENTICATION(_FILE)?$/.test(variable)) {
    return parseOnOff(value) !== true && !given.has("initial-root-password-file");
  }

  if (!SETTING_PREFIX.test(variable) || KNOWN_VARIABLES.has(variable)) return false;
  if (KUBERNETES_SERVICE_VARIABLE.test(`${variable}=${value}`)) return false;
  return value === "" || flagOfVariable(variable) === undefined;
}

function warningOfVariable(variable: string, value: string, origin: SettingsOrigin): Warning {
  const spelling = variable.replace(SETTING_PREFIX, "");
  const shownVariable = mayShowValue(variable, value) ? `${variable}=${value}` : variable;
  const advice = maybeAdviceOnVariable(variable, spelling, origin);
  const protections = protectionsOfSetting(variable, spelling, value);
  const authSetting = value === "" ? `the empty ${variable}` : variable;
  return {
    message: "unrecognized environment variable",
    fields: { "environment-variable": shownVariable, ...(advice !== undefined && { advice }) },
    ...(protections.length > 0 && { protections }),
    ...(asksForAuth(spelling, value) && { asksForAuth: authSetting }),
  };
}

/**
 * Whether the log may show the value. An unknown variable may hold a secret, so only an empty value
 * and a word such as `true` or `off` are shown.
 */
function mayShowValue(variable: string, value: string): boolean {
  if (value === "") return true;
  const hasSecretName = /PASS|PW|SECRET|TOKEN|KEY/i.test(variable);
  return parseOnOff(value) !== undefined && !hasSecretName;
}

function maybeAdviceOnVariable(
  variable: string,
  spelling: string,
  origin: SettingsOrigin,
): string | undefined {
  const exactFlag = flagOfVariable(variable);
  if (exactFlag !== undefined) return `it is empty, so it does not set --${exactFlag}`;
  if (RESTORE_VARIABLE.test(variable)) {
    return "it restores nothing: run `walnut snapshot restore` before the first start";
  }

  const flag = meantFlag(spelling);
  return flag === undefined ? undefined : adviceFor(flag, correctSettingOf(flag, origin));
}
