/**
 * Converts a request from JSON to an encoded message, using the descriptors of etcd's `.proto`
 * files (`base/proto/descriptors.ts`).
 *
 * It accepts the same input as etcd's gateway, which uses Go's `protojson`, and has the same error
 * texts:
 *
 * - A field is named as in the `.proto` file (`range_end`) or in camel case (`rangeEnd`). It may
 *   occur only once.
 * - `null` means that a field is omitted.
 * - Integers are numbers or strings, enums are names or numbers, bytes are base64 in either
 *   alphabet.
 * - The first error in the text is reported, with its line and column and the type and name of the
 *   field.
 *
 * Unlike etcd's gateway, it rejects input that is dangerous to ignore (`unknown-input.ts`).
 *
 * The handler's codec can always decode the result. Any other input causes a `JsonError`.
 */
import { WireType } from "../../../base/binary/wire.ts";
import { invariant } from "../../../base/errors.ts";
import { BinaryWriter, DEPTH_MAX } from "../../../base/proto/binary.ts";
import type { EnumType, Field, MessageType, ScalarKind } from "../../../base/proto/descriptors.ts";
import {
  JsonError,
  type JsonDocument,
  type JsonScalar,
  type JsonValue,
  type TextRange,
} from "./json-reader.ts";
import { stringAt } from "./json-strings.ts";
import {
  bytesFromBase64Text,
  bytesFromPlainBase64,
  integerFromNumber,
  integerFromString,
} from "./json-values.ts";
import { COMPARE_MESSAGE, guardedFieldsOf, TARGET_OF_OPERAND } from "./unknown-input.ts";

/** The smallest and the largest value of each integer type. */
const INTEGER_LIMITS: Readonly<Partial<Record<ScalarKind, readonly [min: bigint, max: bigint]>>> = {
  int32: [-(2n ** 31n), 2n ** 31n - 1n],
  uint32: [0n, 2n ** 32n - 1n],
  int64: [-(2n ** 63n), 2n ** 63n - 1n],
  uint64: [0n, 2n ** 64n - 1n],
};

const LINE_FEED = 0x0a;

/**
 * A scalar as it is written: a varint, or bytes with a length. `unknown name` stands for a name
 * that its enum does not have.
 */
type WireValue = bigint | Uint8Array | "unknown name";

type JsonObject = Extract<JsonValue, { kind: "object" }>;

/** A member of a JSON object, with the field that it names. */
interface GivenField {
  readonly field: Field;
  readonly name: TextRange;
  readonly value: JsonValue;
}

/**
 * Returns the encoded message of this type that a document describes.
 *
 * @throws JsonError if the document does not match the message type
 */
export function messageFromJson(type: MessageType, document: JsonDocument): Uint8Array {
  const writer = new BinaryWriter();
  new Transcoder(document, writer).writeMessage(type, document.root, 1);
  return writer.finish();
}

/** Writes the values of one document as protobuf, without building a message object in between. */
class Transcoder {
  readonly #writer: BinaryWriter;
  readonly #text: Buffer;
  /** The range of the document in `#text`. The positions in errors count from its start. */
  readonly #documentStart: number;
  readonly #documentEnd: number;

  constructor({ text, root }: JsonDocument, writer: BinaryWriter) {
    this.#writer = writer;
    this.#text = Buffer.from(text.buffer, text.byteOffset, text.length);
    this.#documentStart = root.start;
    this.#documentEnd = root.end;
  }

  /** Writes the members of a JSON object as fields. The top-level message has the depth 1. */
  writeMessage(type: MessageType, object: JsonValue, depth: number): void {
    if (object.kind !== "object") throw this.#unexpectedToken(object);
    if (depth > DEPTH_MAX) throw new JsonError("proto: exceeded max recursion depth");

    // The fields that have occurred, and the names of the oneofs that are set.
    const seen: (Field | string)[] = [];
    let unknownName: TextRange | undefined;
    for (const { name, value } of object.members) {
      const field = this.#findField(type, name);
      if (field === undefined) {
        this.#checkStrings(value);
        if (!this.#isDefault(value)) unknownName ??= name;
        continue;
      }

      if (seen.includes(field)) {
        throw this.#errorAt(name, `duplicate field ${this.#rawText(name)}`);
      }
      seen.push(field);
      if (value.kind === "null") continue;

      if (field.isRepeated) {
        if (value.kind !== "array") throw this.#unexpectedToken(value);
        for (const item of value.items) this.#writeField(type, field, item, depth);
        continue;
      }

      if (field.oneof !== undefined) {
        if (seen.includes(field.oneof)) {
          const problem = `oneof ${type.name}.${field.oneof} is already set`;
          throw this.#errorAt(name, `error parsing ${this.#rawText(name)}, ${problem}`);
        }
        seen.push(field.oneof);
      }
      this.#writeField(type, field, value, depth);
    }

    if (unknownName !== undefined && this.#omitsGuardedField(type, object)) {
      throw this.#unknownField(type, unknownName);
    }
    if (type.name === COMPARE_MESSAGE) this.#checkOperand(type, object);
  }

  /** Whether a value means the same as an omitted field, so that nothing is lost by ignoring it. */
  #isDefault(value: JsonValue): boolean {
    if (value.kind === "number") return this.#rawText(value) === "0";
    return value.kind === "null" || value.kind === "false";
  }

  /** Returns the known fields to which an object gives a value. */
  #givenFields(type: MessageType, object: JsonObject): GivenField[] {
    return object.members.flatMap(({ name, value }) => {
      const field = this.#findField(type, name);
      return field === undefined || value.kind === "null" ? [] : [{ field, name, value }];
    });
  }

  #omitsGuardedField(type: MessageType, object: JsonObject): boolean {
    const givenNames = this.#givenFields(type, object).map(
      ({ field }) => field.oneof ?? field.name,
    );
    return guardedFieldsOf(type).some((name) => !givenNames.includes(name));
  }

  /** Rejects a comparison whose operand would be ignored, such as a `value` without a `target`. */
  #checkOperand(type: MessageType, object: JsonObject): void {
    const givenFields = this.#givenFields(type, object);
    const operand = givenFields.find(({ field }) => TARGET_OF_OPERAND.has(field.name));
    if (operand === undefined || operand.field.kind === "message") return;

    const targetField = type.byName.get("target");
    invariant(targetField?.kind === "enum", "a comparison has a target");
    const target = givenFields.find(({ field }) => field === targetField);
    const targetNumber = target === undefined ? 0n : this.#parseScalar(targetField, target.value);
    const neededTarget = TARGET_OF_OPERAND.get(operand.field.name)!;
    if (Number(targetNumber) === targetField.values.byName.get(neededTarget)) return;

    // Zero takes the place of an ignored operand, so a zero is not changed by that.
    if (isZero(this.#parseScalar(operand.field, operand.value)!)) return;
    const problem = `ignored field ${this.#textOf(asString(operand.name))} in a write`;
    throw this.#errorAt(operand.name, `${problem}: set "target" to "${neededTarget}"`);
  }

  /** Finds a field by its name. Names rarely have escapes, so the undecoded name is tried first. */
  #findField(type: MessageType, name: TextRange): Field | undefined {
    const undecodedName = this.#text.toString("latin1", name.start + 1, name.end - 1);
    return fieldNamed(type, undecodedName) ?? fieldNamed(type, this.#decodeString(name));
  }

  /** Writes the value of a field, or one item of a repeated field. */
  #writeField(type: MessageType, field: Field, value: JsonValue, depth: number): void {
    const writer = this.#writer;
    if (field.kind === "message") {
      writer.uint32(8 * field.number + WireType.bytes).fork();
      this.writeMessage(field.message, value, depth + 1);
      writer.join();
      return;
    }

    const wireValue = this.#parseScalar(field, value);
    if (wireValue === undefined) throw this.#invalidValue(field, value);
    if (field.kind === "enum" && guardedFieldsOf(type).includes(field.name)) {
      const isKnown = typeof wireValue === "bigint" && field.values.byNumber.has(Number(wireValue));
      if (!isKnown) throw this.#unknownEnumValue(field.name, field.values, value);
    }
    if (wireValue === "unknown name") return;

    // Protobuf omits a zero, except as an item of a list, or to show which field of a oneof is set.
    if (isZero(wireValue) && !field.isRepeated && field.oneof === undefined) return;

    if (typeof wireValue === "bigint") {
      writer.uint32(8 * field.number + WireType.varint).int64(wireValue);
    } else {
      writer.uint32(8 * field.number + WireType.bytes).bytes(wireValue);
    }
  }

  /** Converts a JSON value for a scalar field. Returns undefined if the field cannot have it. */
  #parseScalar(
    field: Exclude<Field, { kind: "message" }>,
    value: JsonValue,
  ): WireValue | undefined {
    switch (field.kind) {
      case "bool":
        if (value.kind === "true") return 1n;
        return value.kind === "false" ? 0n : undefined;
      case "string":
        return value.kind === "string" ? Buffer.from(this.#decodeString(value)) : undefined;
      case "bytes":
        if (value.kind !== "string") return undefined;
        return (
          bytesFromPlainBase64(this.#text, value.start + 1, value.end - 1) ??
          bytesFromBase64Text(this.#decodeString(value))
        );
      case "enum": {
        if (value.kind !== "string") return this.#parseInteger("int32", value);
        const number = field.values.byName.get(this.#decodeString(value));
        return number === undefined ? "unknown name" : BigInt(number);
      }
      default:
        return this.#parseInteger(field.kind, value);
    }
  }

  /** Parses a number or a string. Returns undefined unless it is an integer that fits the type. */
  #parseInteger(kind: ScalarKind, value: JsonValue): bigint | undefined {
    let integer: bigint | undefined;
    if (value.kind === "number") integer = integerFromNumber(this.#rawText(value));
    else if (value.kind === "string") integer = integerFromString(this.#decodeString(value));
    if (integer === undefined) return undefined;

    const [min, max] = INTEGER_LIMITS[kind]!;
    return integer >= min && integer <= max ? integer : undefined;
  }

  /**
   * Checks the strings in the value of an unknown field, which must still be valid. They are
   * checked in the order of the text, and without recursion, because the value may be nested very
   * deeply.
   */
  #checkStrings(value: JsonValue): void {
    const stack: JsonValue[] = [value];
    while (stack.length > 0) {
      const next = stack.pop()!;
      if (next.kind === "string") {
        this.#decodeString(next);
      } else if (next.kind === "array") {
        for (const item of next.items.toReversed()) stack.push(item);
      } else if (next.kind === "object") {
        for (const member of next.members.toReversed()) {
          stack.push(member.value, asString(member.name));
        }
      }
    }
  }

  /** @throws JsonError for invalid UTF-8 or an unpaired surrogate */
  #decodeString(range: TextRange): string {
    return stringAt(this.#text, range, this.#documentEnd, (reason) =>
      this.#syntaxErrorAt(range, reason),
    );
  }

  /** Returns the bytes of a range as Latin-1, with any quotes and escapes. */
  #rawText({ start, end }: TextRange): string {
    return this.#text.toString("latin1", start, end);
  }

  /** Returns the error for a value that is not the object or the array that its field needs. */
  #unexpectedToken(value: JsonValue): JsonError {
    // If the value is an invalid string, that error is thrown instead, as in Go.
    if (value.kind === "string") this.#decodeString(value);
    return this.#syntaxErrorAt(value, `unexpected token ${this.#textOf(value)}`);
  }

  #invalidValue(field: Field, value: JsonValue): JsonError {
    // If the value is an invalid string, that error is thrown instead, as in Go.
    if (value.kind === "string") this.#decodeString(value);
    return this.#errorAt(
      value,
      `invalid value for ${field.kind} field ${field.jsonName}: ${this.#textOf(value)}`,
    );
  }

  #unknownField(type: MessageType, name: TextRange): JsonError {
    const fieldNames = type.fields.map((field) => field.name).join(", ");
    const problem = `unknown field ${this.#textOf(asString(name))} in a write`;
    return this.#errorAt(name, `${problem}: ${type.name} has ${fieldNames}`);
  }

  #unknownEnumValue(fieldName: string, values: EnumType, value: JsonValue): JsonError {
    const valueNames = [...values.byName.keys()].join(", ");
    const problem = `unknown value ${this.#textOf(value)} in a write`;
    return this.#errorAt(value, `${problem}: ${fieldName} is one of ${valueNames}`);
  }

  /**
   * Returns a value as an error quotes it. Of an object or an array, that is only the opening
   * bracket.
   */
  #textOf(value: JsonValue): string {
    if (value.kind === "object") return "{";
    if (value.kind === "array") return "[";
    return Buffer.from(this.#text.subarray(value.start, value.end)).toString();
  }

  #syntaxErrorAt(range: TextRange, reason: string): JsonError {
    return new JsonError(`proto: syntax error ${this.#lineAndColumn(range)}: ${reason}`);
  }

  #errorAt(range: TextRange, reason: string): JsonError {
    return new JsonError(`proto: ${this.#lineAndColumn(range)}: ${reason}`);
  }

  /**
   * Formats the position at which a range begins. Lines and columns start at 1, and count
   * characters.
   */
  #lineAndColumn({ start }: TextRange): string {
    let line = 1;
    let column = 1;
    for (let offset = this.#documentStart; offset < start; offset++) {
      const byte = this.#text[offset]!;
      const isUtf8Continuation = (byte & 0xc0) === 0x80;
      if (byte === LINE_FEED) {
        line++;
        column = 1;
      } else if (!isUtf8Continuation) {
        column++;
      }
    }
    return `(line ${line}:${column})`;
  }
}

function isZero(value: WireValue): boolean {
  return typeof value === "bigint" ? value === 0n : value.length === 0;
}

/** Returns the name of a member as a string value. */
function asString({ start, end }: TextRange): JsonScalar {
  return { kind: "string", start, end };
}

function fieldNamed(type: MessageType, name: string): Field | undefined {
  return type.byJsonName.get(name) ?? type.byName.get(name);
}
