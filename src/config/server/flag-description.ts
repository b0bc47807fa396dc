/**
 * The type of a row in the tables of server flags (`flag-table.ts`, `flags-without-effect.ts`), and
 * the functions that derive rows and help texts from rows.
 */
import type { GateName } from "../../base/versions/gates.ts";
import type { ServerOptions } from "../../host/options.ts";

/** The syntax of a flag's value. */
export type FlagKind =
  | "text"
  /** A whole number, 0 or more. */
  | "number"
  /** A whole number that may be negative. */
  | "integer"
  | "boolean"
  /** A duration in Go's format, such as `1m30s`. */
  | "duration"
  /** URLs, separated by commas. */
  | "urls"
  /** URLs, separated by commas, or `*`. */
  | "origins"
  /** Texts, separated by commas. In a configuration file, they are a YAML list. */
  | "list"
  /** Feature gates, as `NAME=BOOLEAN`, separated by commas. */
  | "gates"
  /** `true` for all of the flag's `choices`, `false` for none, or a list of some of them. */
  | "parts"
  /** A flag of old releases of etcd, whose value is not read. */
  | "ignored";

/** Everything that is known about one flag. */
export interface FlagDescription {
  readonly kind: FlagKind;
  /** The default, as etcd's help shows it. It is empty if the flag has none. */
  readonly default: string;
  /** What the flag does. The flags of `flags-without-effect.ts` have no help. */
  readonly help?: string;
  /** The option of the server that the flag sets; see `ServerFlags`. */
  readonly option?: string;
  /** What a number counts, such as `ms`. Durations carry their own unit. */
  readonly unit?: string;
  /** The only values that are accepted. */
  readonly choices?: readonly string[];
  /** Whether several of the choices may be given, separated by commas. */
  readonly isSeveral?: true;
  /** Whether the values of a repeated flag add up to one list. */
  readonly isRepeatable?: true;
  /** The largest number that is accepted. Without it, any number of 64 bits is. */
  readonly max?: number;
  /**
   * Why a value other than the default has no effect, and what to use instead. It is undefined if
   * no user can notice that the flag is ignored; see `mistakes/needless-settings.ts`.
   */
  readonly noEffect?: string;
  /**
   * Set for a flag that no etcd has. Such a flag applies even beside a configuration file, because
   * the file may be shared with etcd.
   */
  readonly isOwn?: true;
  /**
   * Whether the flag's variable begins with `WALNUT_`, so that an etcd in the same environment does
   * not warn of it. The prefix `ETCD_` works, too.
   */
  readonly hasOwnVariable?: true;
  /** Whether etcd 3.5 warns that the flag is removed in 3.6. */
  readonly isDeprecated?: true;
  /** The name that this flag has from etcd 3.6 on. Both names are one setting. */
  readonly renamedTo?: string;
  /** The feature gate that replaces this flag from etcd 3.6 on. */
  readonly gate?: GateName;
}

/** Descriptions of flags, by the name of the flag. */
export type Flags = Readonly<Record<string, FlagDescription>>;

/**
 * The rows of the flags that have a help text. Each row must say in `option` what the flag sets, so
 * that no flag is accepted and then forgotten:
 *
 * - The name of an option, such as `member.preVote`, means that this option gets the value. The
 *   compiler checks that the types fit. A duration becomes milliseconds, and an empty text becomes
 *   undefined if it is the default.
 * - `converted` means that code interprets the value. `settings.test.ts` checks that some code
 *   does.
 * - `none` means that the flag has no effect, and that its help says so.
 */
export type ServerFlags = Readonly<
  Record<string, FlagDescription & { readonly help: string } & FlagTarget>
>;

/** The allowed combinations of a flag's kind and the option that it sets. */
type FlagTarget =
  | { readonly option: "converted" | "none" }
  | { readonly kind: "boolean"; readonly option: OptionPath<boolean> }
  | { readonly kind: "number" | "integer" | "duration"; readonly option: OptionPath<number> }
  | { readonly kind: "text"; readonly option: OptionPath<string> };

/**
 * The groups of options that a row may write into. Other groups, such as `backup`, enable a feature
 * by their mere presence, so a default must not create them.
 */
type OptionGroup = "member" | "clientLimits" | "peerTimeouts" | "auth" | "http";

/** The options of the server that accept a `Value`, as `NAME` or `GROUP.NAME`. */
type OptionPath<Value> =
  | OptionName<ServerOptions, Value>
  | {
      [Group in OptionGroup]: `${Group}.${OptionName<NonNullable<ServerOptions[Group]>, Value>}`;
    }[OptionGroup];

/** The names of the fields of `Options` that accept a `Value`. */
type OptionName<Options, Value> = string &
  { [Name in keyof Options]-?: [Value] extends [Options[Name]] ? Name : never }[keyof Options];

/** Whether a flag may stand without a value. The next argument is then never its value. */
export function mayStandAlone({ kind }: FlagDescription): boolean {
  return kind === "boolean" || kind === "parts" || kind === "ignored";
}

/** Returns rows for the same flags with the prefix `experimental-`, which etcd 3.6 has dropped. */
export function formerNamesOf<Name extends string>(
  flags: Readonly<Record<Name, FlagDescription>>,
): Readonly<Record<`experimental-${Name}`, FlagDescription>> {
  const formerFlags: Record<string, FlagDescription> = {};
  for (const [name, flag] of Object.entries<FlagDescription>(flags)) {
    const help = flag.help === undefined ? {} : { help: `Same as --${name}.` };
    formerFlags[`experimental-${name}`] = { ...flag, ...help, renamedTo: name };
  }
  return formerFlags as Record<`experimental-${Name}`, FlagDescription>;
}

/** Returns the default as help texts show it, such as `100 ms`. It is empty if there is none. */
export function defaultText({ default: value, unit }: FlagDescription): string {
  // A default of 0 has a special meaning, which the help explains. "0 bytes" would read as a limit.
  if (value === "" || value === "0") return value;
  // Without quotes, this value looks like a placeholder.
  if (value === "default") return '"default"';
  if (unit === undefined) return value;

  const unitText = value === "1" ? unit.replace(/s$/, "") : unit;
  return `${value} ${unitText}`;
}

/** Returns the names of the flags with their dashes, separated by commas. */
export function flagNames(flags: Flags): string {
  return Object.keys(flags)
    .map((name) => `--${name}`)
    .join(", ");
}
