/**
 * Settings that are deprecated or have no effect here: the warnings in the log, and the two that a
 * new member must not start with.
 */
import { shownValue } from "../given-passwords.ts";
import { JOURNAL_OUTPUT } from "../../base/platform/node/logging/journal.ts";
import { FLAG_BEHAVIOURS } from "../../base/versions/flags.ts";
import type { EtcdVersion } from "../../base/versions/server.ts";
import { ArgumentError, type GivenFlags, type Warning } from "./arguments.ts";
import { warningsOfCompaction } from "./compaction-settings.ts";
import { flagDescription, ignoredReason, type FlagName } from "./flags.ts";
import { needlessReason } from "./needless-settings.ts";

const NO_EFFECT = "setting has no effect";

/** Flags without effect whose default depends on the version, with their field in `FlagBehaviour`. */
const DEFAULTS_BY_VERSION: ReadonlyMap<FlagName, "v2Deprecation" | "discoveryFallback"> = new Map([
  ["v2-deprecation", "v2Deprecation"],
  ["discovery-fallback", "discoveryFallback"],
]);

/**
 * The warnings that are the same for all versions. @param source for a configuration file etcd does
 * not warn of deprecated flags
 */
export function warningsOfSettings(
  given: GivenFlags,
  source: "flags" | "file",
): readonly Warning[] {
  const names = [...given.keys()];
  const deprecated =
    source === "file" ? [] : names.filter((name) => flagDescription(name).isDeprecated);
  const withoutEffect = names.filter((name) => !DEFAULTS_BY_VERSION.has(name));
  return [
    ...deprecated.map((name) =>
      deprecation(`--${name} is deprecated in 3.5 and will be decommissioned in 3.6.`),
    ),
    ...withoutEffect.flatMap((name) => warningOfIgnored(given, name)),
    ...names.flatMap((name) => warningOfNeedless(given, name)),
    ...warningsOfCompaction(given),
  ];
}

/** The warnings that depend on the member's version, which is known only when it has started. */
export function warningsOfVersion(given: GivenFlags, version: EtcdVersion): readonly Warning[] {
  const behaviour = FLAG_BEHAVIOURS[version];
  const deprecations = [...given].flatMap(([name, value]) => {
    const successor = behaviour.warnsOfFormerNames ? successorOf(name, value) : undefined;
    if (successor === undefined) return behaviour.deprecations[name] ?? [];
    return `--${name} is deprecated in v3.6 and will be decommissioned in v3.7. Use '--${successor}' instead.`;
  });
  return [
    ...deprecations.map(deprecation),
    ...[...DEFAULTS_BY_VERSION].flatMap(([name, field]) =>
      warningOfIgnored(given, name, behaviour[field]),
    ),
  ];
}

const deprecation = (message: string): Warning => ({ kind: "deprecated", message, fields: {} });

/** What replaces an `experimental-` flag; undefined for other flags. */
function successorOf(name: FlagName, value: string): string | undefined {
  const { renamedTo, gate } = flagDescription(name);
  return gate === undefined ? renamedTo : `feature-gates=${gate}=${value}`;
}

/** @param usual the default, if it is not that of the table */
function warningOfIgnored(given: GivenFlags, name: FlagName, usual?: string): Warning[] {
  const value = given.get(name);
  if (value === undefined) return [];
  const reason = ignoredReason(name, value, usual);
  return reason === undefined ? [] : [noEffect({ name, value: shownValue(name, value), reason })];
}

function warningOfNeedless(given: GivenFlags, name: FlagName): Warning[] {
  const reason = needlessReason(given, name);
  if (reason === undefined) return [];
  return [
    { message: NO_EFFECT, fields: { name, value: shownValue(name, given.get(name)!), reason } },
  ];
}

/** The warning of a log that is meant for the journal, but may not reach it. */
export function warningsOfJournal(outputs: readonly string[], isStderrJournal: boolean): Warning[] {
  if (!outputs.includes(JOURNAL_OUTPUT) || isStderrJournal) return [];
  const reason =
    "the log goes to standard error without priorities, because $JOURNAL_STREAM does not name it as a stream to the journal; run the member as a systemd service with StandardError=journal";
  return [noEffect({ name: "log-outputs", value: JOURNAL_OUTPUT, reason })];
}

/** The warning of a setting that is ignored. */
export function noEffect(fields: Warning["fields"]): Warning {
  return { kind: "ignored", message: NO_EFFECT, fields };
}

/**
 * Rejects a new member with `--proxy` or `--discovery`, which are not supported: it would form a
 * separate cluster instead. Where the data directory already has a member, both flags are ignored,
 * as in etcd.
 *
 * @throws ArgumentError FLAG_UNSUPPORTED
 */
export function rejectNewMember(given: GivenFlags): void {
  const reject = (name: "proxy" | "discovery", value: string): never => {
    const detail = `--${name}=${value} cannot start a new member: ${ignoredReason(name, value)}`;
    throw new ArgumentError("FLAG_UNSUPPORTED", detail);
  };
  const proxy = given.get("proxy") ?? "off";
  const discovery = given.get("discovery") ?? "";
  if (proxy !== "off") reject("proxy", proxy);
  if (discovery !== "") reject("discovery", discovery);
}
