/**
 * Protobuf stores only the numbers of fields. To show a Kubernetes object as JSON,
 * `decode-object.ts` needs their names and types, which this file looks up in a generated table
 * (docs/decisions/dependencies.md#kubernetes-objects). A line of the table is parsed when an object
 * first needs it.
 *
 * Each line describes a message. It has the message's name, and then its fields, such as
 * `1metadata!:meta/v1.ObjectMeta`. A field consists of its number, its name in JSON, a mark, a
 * colon and its type. The mark says when the JSON has the field, as Go's types define it:
 *
 *     mark    the JSON has the field
 *     (none)  if it is not empty
 *     `!`     always; if it is not stored, with its empty value, or null for a list or a map
 *     `*`     if it is stored, even if it is empty
 *     `*!`    always; if it is not stored, as null
 *
 * Before the type, `[]` means a list, and `{}` a map from strings. The type is a simple type or the
 * name of a message, which has its package in front unless that is the line's own package.
 *
 * A field without a name is inlined: in JSON, its fields belong to the parent.
 */
import { invariant } from "../../base/errors.ts";
import { MESSAGES, PACKAGES } from "./generated/schema.ts";

/**
 * The types that `simple-values.ts` reads: scalars, and messages with a JSON form of their own.
 * `strings` is a message with a list of strings.
 */
const SIMPLE_TYPES = [
  "bool",
  "bytes",
  "duration",
  "int32",
  "int64",
  "intorstring",
  "json",
  "microtime",
  "quantity",
  "string",
  "strings",
  "time",
] as const;

export type SimpleType = (typeof SIMPLE_TYPES)[number];

export interface Field {
  readonly number: number;
  /** The name in JSON. It is empty for an inlined message. */
  readonly name: string;
  readonly shape: "single" | "list" | "map";
  /** A simple type, or the full name of a message, such as `core/v1.PodSpec`. */
  readonly type: string;
  /** When the JSON has the field. */
  readonly shown: "if not empty" | "always" | "if stored" | "always, null if not stored";
}

export interface Message {
  /** The name without the package, such as `PodSpec`. */
  readonly name: string;
  /** The fields in the order in which they appear in JSON. */
  readonly fields: readonly Field[];
  readonly byNumber: ReadonlyMap<number, Field>;
}

const SHOWN_BY_MARK = {
  "": "if not empty",
  "!": "always",
  "*": "if stored",
  "*!": "always, null if not stored",
} as const;

/** The full name of the message that every kind has as its metadata. */
export const OBJECT_META = "meta/v1.ObjectMeta";

/** The table's line for each full name of a message. It is created at the first look-up. */
let lineByName: Map<string, string> | undefined;
const parsedMessages = new Map<string, Message>();

/** Returns the full name of a kind's message, or undefined if the table lacks the kind. */
export function messageOfKind(apiVersion: string, kind: string): string | undefined {
  if (!Object.hasOwn(PACKAGES, apiVersion)) return undefined;
  const name = `${PACKAGES[apiVersion]}.${kind}`;
  // The table also has the messages inside objects. Only a message with metadata is a kind.
  return maybeLineOf(name)?.includes(` 1metadata!:${OBJECT_META}`) === true ? name : undefined;
}

/** Returns the names of the messages that have metadata, such as `Pod`. */
export function knownKinds(): string[] {
  return Object.values(MESSAGES).flatMap(
    (lines) => lines.match(/^\w+(?= 1metadata!:meta\/v1\.ObjectMeta)/gm) ?? [],
  );
}

export function isSimpleType(type: string): type is SimpleType {
  return (SIMPLE_TYPES as readonly string[]).includes(type);
}

/** Returns a message by its full name, which must be in the table. */
export function messageNamed(fullName: string): Message {
  return parsedMessages.getOrInsertComputed(fullName, parseMessage);
}

function maybeLineOf(fullName: string): string | undefined {
  lineByName ??= indexLines();
  return lineByName.get(fullName);
}

function indexLines(): Map<string, string> {
  const index = new Map<string, string>();
  for (const [packageName, lines] of Object.entries(MESSAGES)) {
    for (const line of lines.trim().split("\n")) {
      index.set(`${packageName}.${line.split(" ", 1)[0]!}`, line);
    }
  }
  return index;
}

function parseMessage(fullName: string): Message {
  const line = maybeLineOf(fullName);
  invariant(line !== undefined, () => `the table of Kubernetes' kinds has no ${fullName}`);
  const packageName = fullName.slice(0, fullName.indexOf("."));
  const [name, ...fieldTexts] = line.split(" ");
  const fields = fieldTexts.map((fieldText) => parseField(fieldText, packageName));
  return { name: name!, fields, byNumber: new Map(fields.map((field) => [field.number, field])) };
}

function parseField(fieldText: string, packageName: string): Field {
  const match = /^(\d+)(\w*)([*!]*):(\[\]|\{\}|)(\S+)$/.exec(fieldText);
  invariant(match !== null, () => `a field of Kubernetes' kinds has another form: ${fieldText}`);
  const [, number, name, mark, shape, type] = match as unknown as string[];
  const isLocal = !isSimpleType(type!) && !type!.includes(".");
  return {
    number: Number(number),
    name: name!,
    shape: shapeOf(shape),
    type: isLocal ? `${packageName}.${type}` : type!,
    shown: SHOWN_BY_MARK[mark as keyof typeof SHOWN_BY_MARK],
  };
}

function shapeOf(brackets: string | undefined): "list" | "map" | "single" {
  if (brackets === "[]") return "list";
  return brackets === "{}" ? "map" : "single";
}
