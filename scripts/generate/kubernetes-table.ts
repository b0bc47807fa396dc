/**
 * Reads and writes `src/readers/kubernetes/generated/schema.ts`. The form of a field's text is
 * documented in `src/readers/kubernetes/schema.ts`.
 */

/** The text of each field of a message, by the field's number. */
export type FieldTexts = Map<number, string>;

export interface SchemaTable {
  /** The package of each `apiVersion`. */
  readonly packageByApiVersion: Map<string, string>;
  /** The messages of each package, by their name without the package. */
  readonly messagesByPackage: Map<string, Map<string, FieldTexts>>;
}

export function emptyTable(): SchemaTable {
  return { packageByApiVersion: new Map(), messagesByPackage: new Map() };
}

/** Parses a text that `formatTable` has returned. */
export function parseTable(text: string): SchemaTable {
  const table = emptyTable();
  const [, packagesText, messagesText] = text.split("= {\n");
  for (const [, apiVersion, packageName] of packagesText!.matchAll(/^ {2}"(.*)": "(.*)",$/gm)) {
    table.packageByApiVersion.set(apiVersion!, packageName!);
  }
  for (const [, packageName, lines] of messagesText!.matchAll(/^ {2}"(.*)": `\n([^`]*)`/gm)) {
    table.messagesByPackage.set(packageName!, new Map(lines!.split("\n").map(parseMessage)));
  }
  return table;
}

function parseMessage(line: string): [name: string, fields: FieldTexts] {
  const [name, ...fields] = line.split(" ");
  // The text of a field begins with its number.
  return [name!, new Map(fields.map((field) => [parseInt(field, 10), field]))];
}

export function formatTable({ packageByApiVersion, messagesByPackage }: SchemaTable): string {
  const apiVersionRows = sortedByKey(packageByApiVersion).map(
    ([apiVersion, name]) => `  ${JSON.stringify(apiVersion)}: ${JSON.stringify(name)},`,
  );
  const packageRows = sortedByKey(messagesByPackage).map(
    ([name, messages]) => `  ${JSON.stringify(name)}: \`\n${formatMessages(messages)}\`,`,
  );
  return [
    "/** Made by scripts/generate/kubernetes.ts: the fields of Kubernetes' stored kinds. `../schema.ts` reads it and documents the form. */",
    "",
    "/** The package of each apiVersion. */",
    "export const PACKAGES: Readonly<Record<string, string>> = {",
    ...apiVersionRows,
    "};",
    "",
    "/** The messages of each package, one a line. */",
    "export const MESSAGES: Readonly<Record<string, string>> = {",
    ...packageRows,
    "};",
    "",
  ].join("\n");
}

function formatMessages(messages: ReadonlyMap<string, FieldTexts>): string {
  const lines = sortedByKey(messages).map(([name, fields]) => [name, ...fields.values()].join(" "));
  return lines.join("\n");
}

function sortedByKey<Value>(map: ReadonlyMap<string, Value>): [string, Value][] {
  return [...map].sort(([a], [b]) => (a < b ? -1 : 1));
}
