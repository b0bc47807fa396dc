/**
 * Describes protobuf messages at run time, for code that handles any message by the names of its
 * fields, such as the JSON gateway. The tables in `generated/descriptors.ts` are generated from the
 * `.proto` files. This file converts their rows, on first use, to objects that refer to each
 * other.
 *
 * Invariant: fields have the order of their definition, which is also their order in JSON responses
 * and in error messages.
 */
import { invariant } from "../errors.ts";
import type { FieldRow, MethodKind } from "./descriptor-rows.ts";
import { ENUMS, MESSAGES, METHODS } from "./generated/descriptors.ts";

const SCALARS = ["int32", "uint32", "int64", "uint64", "bool", "string", "bytes"] as const;
export type ScalarKind = (typeof SCALARS)[number];

interface FieldBase {
  readonly name: string;
  /** The name in camel case, as in protobuf's JSON mapping. */
  readonly jsonName: string;
  readonly number: number;
  readonly isRepeated: boolean;
  /**
   * The name of the field's oneof, if it belongs to a oneof. At most one field of a oneof is set,
   * and that field is written even if it is zero.
   */
  readonly oneof: string | undefined;
}

export type Field = FieldBase &
  (
    | { readonly kind: ScalarKind }
    | { readonly kind: "enum"; readonly values: EnumType }
    | { readonly kind: "message"; readonly message: MessageType }
  );

export interface EnumType {
  readonly name: string;
  readonly byName: ReadonlyMap<string, number>;
  readonly byNumber: ReadonlyMap<number, string>;
}

export interface MessageType {
  readonly name: string;
  readonly fields: readonly Field[];
  readonly byNumber: ReadonlyMap<number, Field>;
  readonly byName: ReadonlyMap<string, Field>;
  readonly byJsonName: ReadonlyMap<string, Field>;
}

export interface Method {
  readonly request: MessageType;
  readonly response: MessageType;
  readonly kind: MethodKind;
}

/**
 * Returns the method for a gRPC path such as `/etcdserverpb.KV/Put`, or undefined if there is no
 * such method.
 */
export function methodOf(path: string): Method | undefined {
  const row = Object.hasOwn(METHODS, path) ? METHODS[path] : undefined;
  if (row === undefined) return undefined;
  const [request, response, kind] = row;
  return { request: messageType(request), response: messageType(response), kind };
}

/** The gRPC paths of all methods. */
export const METHOD_PATHS: readonly string[] = Object.keys(METHODS);

/** The types that have been converted so far, by their full names. */
const messageTypes = new Map<string, MessageType>();
const enumTypes = new Map<string, EnumType>();

/** Returns a message by its full name, such as `mvccpb.KeyValue`. An unknown name is a bug. */
export function messageType(name: string): MessageType {
  const cached = messageTypes.get(name);
  if (cached !== undefined) return cached;
  const rows = MESSAGES[name];
  invariant(rows !== undefined, () => `no message ${name} in the definitions`);

  const fields: Field[] = [];
  const byNumber = new Map<number, Field>();
  const byName = new Map<string, Field>();
  const byJsonName = new Map<string, Field>();
  const type = { name, fields, byNumber, byName, byJsonName };
  // Cache the type before its fields are converted, because a transaction can contain transactions.
  messageTypes.set(name, type);
  for (const row of rows) {
    const field = fieldOf(row);
    fields.push(field);
    byNumber.set(field.number, field);
    byName.set(field.name, field);
    byJsonName.set(field.jsonName, field);
  }
  return type;
}

function fieldOf([name, number, kindAndType, modifier]: FieldRow): Field {
  const base = {
    name,
    jsonName: name.replaceAll(/_(.)/g, (_, letter: string) => letter.toUpperCase()),
    number,
    isRepeated: modifier === "repeated",
    oneof: modifier?.startsWith("oneof ") === true ? modifier.slice("oneof ".length) : undefined,
  };
  const [kind, type] = kindAndType.split(" ");
  if (kind === "message") return { ...base, kind, message: messageType(type!) };
  if (kind === "enum") return { ...base, kind, values: enumType(type!) };
  invariant(
    (SCALARS as readonly string[]).includes(kind!),
    () => `field ${name} is of the unknown kind ${kindAndType}`,
  );
  return { ...base, kind: kind as ScalarKind };
}

function enumType(name: string): EnumType {
  const cached = enumTypes.get(name);
  if (cached !== undefined) return cached;
  const rows = ENUMS[name];
  invariant(rows !== undefined, () => `no enum ${name} in the definitions`);
  const type = {
    name,
    byName: new Map(rows),
    byNumber: new Map(rows.map(([value, number]) => [number, value])),
  };
  enumTypes.set(name, type);
  return type;
}
