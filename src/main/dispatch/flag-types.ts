/**
 * Makes the compiler check that the code of each command reads only flags that its entry in the
 * command table declares, and with the right types.
 *
 * The types below compute, from the literal type of an entry, the object of flags that the parser
 * will create. They mirror what `addFlags` in `parser.ts` does at run time. That object is then
 * compared with the `flags` parameter of the function that the entry loads.
 */

/** Converts `wal-dir` to `walDir`. */
type CamelCase<Name> = Name extends `${infer First}-${infer Rest}`
  ? `${First}${Capitalize<CamelCase<Rest>>}`
  : Name;

/**
 * The name under which the code gets a flag: `walDir` for `-w, --wal-dir <dir>`. A switch that is
 * on by default has a second name, for its `--not-` form.
 */
type PropertyName<
  Form extends string,
  Flag,
> = `${Form} ` extends `${string}--${infer Name} ${string}`
  ? CamelCase<Name | (Flag extends { isOnByDefault: true } ? `not-${Name}` : never)>
  : never;

/** The type of a flag's value if the flag is on the command line. */
type ValueIfGiven<Flag> = Flag extends { parse: (...args: never) => infer Parsed }
  ? Parsed
  : Flag extends { choices: readonly (infer Choice)[] }
    ? Choice
    : string;

/** The type of a flag's value if the flag is not on the command line. */
type ValueIfAbsent<Flag> = Flag extends { default: infer Default }
  ? Default
  : Flag extends { isRequired: true }
    ? never
    : undefined;

/** The object that the parser creates for the `flags` of an entry. A switch is a boolean. */
type ParsedFlags<Flags> = {
  [
    Form in keyof Flags & string as PropertyName<Form, Flags[Form]>
  ]: Form extends `${string} <${string}`
    ? ValueIfGiven<Flags[Form]> | ValueIfAbsent<Flags[Form]>
    : boolean;
};

/** The fields that `run-own.ts` and `run-client.ts` provide although no entry declares them. */
type ImplicitFlags<Command> = { ownBackup: "implied" | "named" | undefined } & Record<
  Command extends { usage: string } ? "clusterDir" : "emulate",
  string | undefined
>;

/** All flags that the code of a command gets. */
type ProvidedFlags<Command> = ImplicitFlags<Command> &
  (Command extends { flags: infer Flags } ? ParsedFlags<Flags> : object);

/** The flags that the code of a command reads, according to the type of its parameter. */
type ExpectedFlags<Command> = Command extends
  | { load: () => Promise<(context: never, args: never, flags: infer Flags) => unknown> }
  | { loadText: () => Promise<(flags: infer Flags) => unknown> }
  ? Flags
  : object;

/**
 * The names of the fields of `Expected` that `Provided` lacks or has with another type. An index
 * signature is skipped, because it only passes on the flags of a connection.
 */
type MismatchedNames<Expected, Provided> = keyof {
  [
    Name in keyof Expected as string extends Name
      ? never
      : Provided extends Record<Name, Expected[Name]>
        ? never
        : Name
  ]: true;
} &
  string;

/** A text such as `lease keep-alive: once` for each mismatched flag of these entries. */
type MismatchesInEntries<Entries> = {
  [Name in keyof Entries]: Entries[Name] extends { commands: infer Commands }
    ? `${Name & string} ${MismatchesInEntries<Commands>}`
    : `${Name & string}: ${MismatchedNames<ExpectedFlags<Entries[Name]>, ProvidedFlags<Entries[Name]>>}`;
}[keyof Entries];

/** These texts for the entries of all tasks. It is `never` if all flags match. */
type MismatchesInTable<Table> = {
  [Task in keyof Table]: MismatchesInEntries<Table[Task]>;
}[keyof Table];

/**
 * The type that the command table must satisfy. It is `unknown` if all flags match. Otherwise it is
 * a text that no table satisfies, so the compiler's error shows that text, with the wrong flag.
 */
export type WithMatchingFlags<Table> = [MismatchesInTable<Table>] extends [never]
  ? unknown
  : `wrong flag in ${MismatchesInTable<Table> & string}`;
