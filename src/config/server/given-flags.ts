/**
 * The flags that a user has set, whether on the command line, by variables or in a file.
 *
 * All sources are reduced to one map of texts. The later steps of a start therefore need not know
 * where a value was written, and can still tell a value that was set from a default.
 */
import { resolve } from "node:path";
import { parseDuration } from "../../base/go/go-values.ts";
import { flagDescription, type FlagName } from "./flags.ts";

/**
 * The values of the flags that are set. Each value has been checked, and is in its canonical form
 * (see `canonical-value.ts`).
 */
export type GivenFlags = ReadonlyMap<FlagName, string>;

/** Where etcd's own settings come from: the flags and variables, or a configuration file. */
export type SettingsOrigin = "flags" | "file";

/** Typed readers of flags. Except for `isSet`, they use the default of a flag that is not set. */
export interface FlagValues {
  readonly text: (name: FlagName) => string;
  /** Whether the flag was given with a value that is not empty. */
  readonly isSet: (name: FlagName) => boolean;
  /** Returns the value as an absolute path, or undefined if the value is empty. */
  readonly path: (name: FlagName) => string | undefined;
  /** Returns the value as a number. A value beyond the safe integers is clamped to their range. */
  readonly number: (name: FlagName) => number;
  /** Whether a boolean flag is true. */
  readonly toggle: (name: FlagName) => boolean;
  /** Returns a duration in milliseconds, or 0 if the value is empty. */
  readonly duration: (name: FlagName) => number;
}

/** Returns the typed readers for a set of given flags. */
export function valuesOf(given: GivenFlags): FlagValues {
  const text = (name: FlagName): string => given.get(name) ?? flagDescription(name).default;
  return {
    text,
    isSet: (name) => (given.get(name) ?? "") !== "",
    path: (name) => (text(name) === "" ? undefined : resolve(text(name))),
    number: (name) =>
      Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number(text(name)), Number.MAX_SAFE_INTEGER)),
    toggle: (name) => text(name) === "true",
    duration: (name) => parseDuration(text(name)) ?? 0,
  };
}

/** The flags from one or more sources, with the warnings that arose while they were read. */
export interface FlagsWithWarnings {
  readonly given: GivenFlags;
  readonly warnings: readonly Warning[];
}

/**
 * A warning about a setting. The settings decide where the log is written, so warnings are
 * collected first, and logged once the log is open.
 */
export interface Warning {
  /**
   * Marks the warnings that other code looks for. An `ignored` setting asks for a feature that
   * Walnut lacks. Its fields are its `name`, the `reason` and perhaps its `value`.
   */
  readonly kind?: "deprecated" | "ignored";
  readonly message: string;
  readonly fields: Readonly<Record<string, string>>;
  /**
   * Names the setting, if it has no effect but was meant to enable authentication. The start then
   * fails, unless `--initial-root-password-file` is set.
   */
  readonly asksForAuth?: string;
  /** The protections that the setting asked for. The start fails unless their flags are set. */
  readonly protections?: readonly IgnoredProtection[];
}

/** A setting without effect that was meant to protect data (`mistakes/protective-settings.ts`). */
export interface IgnoredProtection {
  /** The name of the setting as it was written, with its file if it has one. */
  readonly setting: string;
  /** The flag that the setting was meant to set. */
  readonly flag: FlagName;
}
