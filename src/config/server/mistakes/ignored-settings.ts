/**
 * Warns of flags that are deprecated, or that have no effect in Walnut.
 *
 * Such flags are accepted, so that etcd's configuration keeps working. There are two exceptions for
 * a member without data; see `rejectNewMember`.
 */
import { JOURNAL_OUTPUT } from "../../../base/platform/node/logging/journal.ts";
import { FLAG_BEHAVIOURS } from "../../../base/versions/flags.ts";
import type { EtcdVersion } from "../../../base/versions/server.ts";
import { shownValue } from "../../environment/given-passwords.ts";
import { ArgumentError } from "../../environment/argument-error.ts";
import { flagDescription, type FlagName, ignoredReason, isDefault } from "../flags.ts";
import type { GivenFlags, SettingsOrigin, Warning } from "../given-flags.ts";
import { warningsOfCompaction } from "../settings/compaction-settings.ts";
import { needlessReason } from "./needless-settings.ts";

const NO_EFFECT_MESSAGE = "setting has no effect";

/**
 * The flags without effect whose default depends on etcd's version, each with the field of
 * `FLAG_BEHAVIOURS` that has this default. Only `warningsOfVersion` can judge their values.
 */
const VERSIONED_DEFAULTS: ReadonlyMap<FlagName, "v2Deprecation" | "discoveryFallback"> = new Map([
  ["v2-deprecation", "v2Deprecation"],
  ["discovery-fallback", "discoveryFallback"],
]);

/** Returns the warnings that are the same for all versions of etcd. */
export function warningsOfSettings(given: GivenFlags, origin: SettingsOrigin): readonly Warning[] {
  const names = [...given.keys()];
  // etcd does not warn of deprecated settings in a configuration file.
  const deprecatedNames =
    origin === "file" ? [] : names.filter((name) => flagDescription(name).isDeprecated);
  const unversionedNames = names.filter((name) => !VERSIONED_DEFAULTS.has(name));

  return [
    ...deprecatedNames.map((name) =>
      deprecationWarning(`--${name} is deprecated in 3.5 and will be decommissioned in 3.6.`),
    ),
    ...unversionedNames.flatMap((name) => warningsIfIgnored(given, name)),
    ...names.flatMap((name) => warningsIfNeedless(given, name)),
    ...warningsOfCompaction(given),
  ];
}

/**
 * Returns the warnings that depend on the version of etcd that the member acts as. That version is
 * known only when the member has started.
 */
export function warningsOfVersion(given: GivenFlags, version: EtcdVersion): readonly Warning[] {
  const behaviour = FLAG_BEHAVIOURS[version];
  const deprecationMessages = [...given].flatMap(([name, value]) => {
    const successor = behaviour.warnsOfFormerNames ? maybeSuccessorOf(name, value) : undefined;
    if (successor === undefined) return behaviour.deprecations[name] ?? [];
    return `--${name} is deprecated in v3.6 and will be decommissioned in v3.7. Use '--${successor}' instead.`;
  });
  const ignoredWarnings = [...VERSIONED_DEFAULTS].flatMap(([name, field]) =>
    warningsIfIgnored(given, name, behaviour[field]),
  );
  return [...deprecationMessages.map(deprecationWarning), ...ignoredWarnings];
}

/** Returns a warning if the log is meant for the journal, but standard error does not lead there. */
export function warningsOfJournal(outputs: readonly string[], isStderrJournal: boolean): Warning[] {
  if (!outputs.includes(JOURNAL_OUTPUT) || isStderrJournal) return [];
  const reason =
    "the log goes to standard error without priorities, because $JOURNAL_STREAM does not name it as a stream to the journal; run the member as a systemd service with StandardError=journal";
  return [noEffectWarning({ name: "log-outputs", value: JOURNAL_OUTPUT, reason })];
}

/** Returns the warning of a setting that asks for something which Walnut does not do. */
export function noEffectWarning(fields: Warning["fields"]): Warning {
  return { kind: "ignored", message: NO_EFFECT_MESSAGE, fields };
}

/**
 * Rejects `--proxy` and `--discovery` for a member without data. Walnut supports neither, so the
 * member would bootstrap a separate cluster instead. A member that has data ignores both flags, as
 * in etcd, and does not call this function.
 *
 * @throws ArgumentError `FLAG_UNSUPPORTED`
 */
export function rejectNewMember(given: GivenFlags): void {
  for (const name of ["proxy", "discovery"] as const) {
    const value = given.get(name);
    if (value === undefined || isDefault(name, value)) continue;
    const detail = `--${name}=${value} cannot start a new member: ${ignoredReason(name, value)}`;
    throw new ArgumentError("FLAG_UNSUPPORTED", detail);
  }
}

function deprecationWarning(message: string): Warning {
  return { kind: "deprecated", message, fields: {} };
}

/** Returns what replaces an `experimental-` flag, without dashes. Undefined for other flags. */
function maybeSuccessorOf(name: FlagName, value: string): string | undefined {
  const { renamedTo, gate } = flagDescription(name);
  return gate === undefined ? renamedTo : `feature-gates=${gate}=${value}`;
}

/**
 * Returns a warning if the flag asks for a feature that Walnut lacks.
 *
 * @param defaultValue the flag's default, if it differs from the default in the table
 */
function warningsIfIgnored(given: GivenFlags, name: FlagName, defaultValue?: string): Warning[] {
  const value = given.get(name);
  if (value === undefined) return [];
  const reason = ignoredReason(name, value, defaultValue);
  if (reason === undefined) return [];
  return [noEffectWarning({ name, value: shownValue(name, value), reason })];
}

/**
 * Returns a warning if the flag changes nothing, although no feature is missing. The warning does
 * not have the kind `ignored`, because the flag is no obstacle to a switch from etcd.
 */
function warningsIfNeedless(given: GivenFlags, name: FlagName): Warning[] {
  const reason = needlessReason(given, name);
  if (reason === undefined) return [];
  const value = shownValue(name, given.get(name)!);
  return [{ message: NO_EFFECT_MESSAGE, fields: { name, value, reason } }];
}
