/**
 * Makes `descriptors.ts`, the tables of all messages, enums and methods of the definitions.
 * `src/base/proto/descriptors.ts` reads them, and documents their rows.
 *
 * The input is protobuf's own description of the definitions, in JSON. It omits each empty list and
 * each default value. The name of a type begins with a dot there.
 */

export interface FileDescriptorSet {
  readonly file: readonly FileDescriptor[];
}

interface FileDescriptor {
  readonly name: string;
  readonly package: string;
  readonly messageType?: readonly MessageDescriptor[];
  readonly enumType?: readonly EnumDescriptor[];
  readonly service?: readonly ServiceDescriptor[];
}

interface MessageDescriptor {
  readonly name: string;
  readonly field?: readonly FieldDescriptor[];
  readonly oneofDecl?: readonly { readonly name: string }[];
  readonly nestedType?: readonly MessageDescriptor[];
  readonly enumType?: readonly EnumDescriptor[];
}

interface FieldDescriptor {
  readonly name: string;
  readonly number: number;
  readonly label: string;
  /** Such as `TYPE_BYTES` or `TYPE_MESSAGE`. */
  readonly type: string;
  /** The name of the message or enum, if the field is one. */
  readonly typeName?: string;
  readonly oneofIndex?: number;
}

interface EnumDescriptor {
  readonly name: string;
  readonly value: readonly { readonly name: string; readonly number?: number }[];
}

interface ServiceDescriptor {
  readonly name: string;
  readonly method: readonly MethodDescriptor[];
}

interface MethodDescriptor {
  readonly name: string;
  readonly inputType: string;
  readonly outputType: string;
  readonly clientStreaming?: boolean;
  readonly serverStreaming?: boolean;
}

type Row = readonly (string | number)[];

/** Messages and enums are listed by their full name, and methods by their gRPC path. */
interface Tables {
  readonly messages: Map<string, readonly Row[]>;
  readonly enums: Map<string, readonly Row[]>;
  readonly methods: Map<string, Row>;
}

/** Returns the text of `descriptors.ts`. */
export function formatDescriptors(descriptors: FileDescriptorSet): string {
  const tables: Tables = { messages: new Map(), enums: new Map(), methods: new Map() };
  for (const file of descriptors.file.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
    for (const message of file.messageType ?? []) addMessage(tables, file.package, message);
    for (const enumType of file.enumType ?? []) addEnum(tables, file.package, enumType);
    for (const service of file.service ?? []) addService(tables, file.package, service);
  }
  return [
    "/** Made by scripts/generate/proto.ts: every message, enum and method of the definitions. */",
    'import type { EnumRow, FieldRow, MethodRow } from "../descriptor-rows.ts";',
    "",
    formatTable("MESSAGES", "readonly FieldRow[]", tables.messages),
    formatTable("ENUMS", "readonly EnumRow[]", tables.enums),
    formatTable("METHODS", "MethodRow", tables.methods),
  ].join("\n");
}

/** `scope` is the full name of the package or message that contains this message. */
function addMessage(tables: Tables, scope: string, message: MessageDescriptor): void {
  const fullName = `${scope}.${message.name}`;
  const rows = (message.field ?? []).map((field) => fieldRow(field, message));
  tables.messages.set(fullName, rows);
  for (const nested of message.nestedType ?? []) addMessage(tables, fullName, nested);
  for (const nested of message.enumType ?? []) addEnum(tables, fullName, nested);
}

function fieldRow(field: FieldDescriptor, { oneofDecl = [] }: MessageDescriptor): Row {
  const { name, number, label, typeName, oneofIndex } = field;
  const baseType = field.type.replace("TYPE_", "").toLowerCase();
  const type = typeName === undefined ? baseType : `${baseType} ${typeName.slice(1)}`;
  if (oneofIndex !== undefined) return [name, number, type, `oneof ${oneofDecl[oneofIndex]!.name}`];
  if (label === "LABEL_REPEATED") return [name, number, type, "repeated"];
  return [name, number, type];
}

function addEnum(tables: Tables, scope: string, enumType: EnumDescriptor): void {
  const rows = enumType.value.map(({ name, number = 0 }) => [name, number]);
  tables.enums.set(`${scope}.${enumType.name}`, rows);
}

function addService(tables: Tables, scope: string, service: ServiceDescriptor): void {
  for (const method of service.method) {
    const row = [method.inputType.slice(1), method.outputType.slice(1), methodKind(method)];
    tables.methods.set(`/${scope}.${service.name}/${method.name}`, row);
  }
}

function methodKind({ clientStreaming, serverStreaming }: MethodDescriptor): string {
  if (clientStreaming) return "bidirectional";
  if (serverStreaming) return "serverStreaming";
  return "unary";
}

function formatTable(name: string, valueType: string, table: ReadonlyMap<string, unknown>): string {
  const lines = [...table].map(
    ([key, value]) => `  ${JSON.stringify(key)}: ${JSON.stringify(value)},\n`,
  );
  return `export const ${name}: Readonly<Record<string, ${valueType}>> = {\n${lines.join("")}};\n`;
}
