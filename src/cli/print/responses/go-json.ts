/**
 * Encodes JSON as Go's `encoding/json` does, so that `-w json` equals etcdctl's output byte for
 * byte. The text has no spaces. Bytes are in base64, 64-bit integers keep all their digits, and
 * `<`, `>` and `&` are escaped.
 */
import { goJsonString } from "../../../base/go/go-quote.ts";
import { base64FromBytes } from "../../../base/proto/base64.ts";

/** A value to encode. `undefined` is Go's `nil`. */
export type GoJson =
  | string
  | number
  | bigint
  | boolean
  | undefined
  | Uint8Array
  | readonly GoJson[]
  | EncodedList
  /** A text that is already JSON, and is copied as it is. */
  | { readonly json: string }
  /** A struct. As with Go's `omitempty`, an empty field is left out, unless it is marked `always`. */
  | { readonly fields: readonly (readonly [name: string, value: GoJson, always?: "always"])[] };

/** A list whose JSON may be too long for one string. */
interface EncodedList {
  readonly length: number;
  /** The JSON of each element. It is iterated only while the list is being written. */
  readonly encoded: Iterable<string>;
}

export function goJson(value: GoJson): string {
  return [...goJsonParts(value)].join("");
}

/**
 * Yields the JSON of a value in parts, so that a large response need not be one string. All cases
 * are in this one generator, because each further level of `yield*` would slow down every part.
 */
export function* goJsonParts(value: GoJson): Generator<string> {
  if (value === undefined) {
    yield "null";
  } else if (typeof value === "string") {
    yield goJsonString(value);
  } else if (typeof value !== "object") {
    yield String(value);
  } else if (value instanceof Uint8Array) {
    yield `"${base64FromBytes(value)}"`;
  } else if ("json" in value) {
    yield value.json;
  } else if ("fields" in value) {
    const fields = value.fields.filter(
      ([, field, always]) => always === "always" || !isEmpty(field),
    );
    yield "{";
    for (const [index, [name, field]] of fields.entries()) {
      yield `${index === 0 ? "" : ","}${goJsonString(name)}:`;
      yield* goJsonParts(field);
    }
    yield "}";
  } else if ("encoded" in value) {
    let isFirst = true;
    yield "[";
    for (const element of value.encoded) {
      yield isFirst ? element : `,${element}`;
      isFirst = false;
    }
    yield "]";
  } else {
    yield "[";
    for (const [index, element] of value.entries()) {
      if (index > 0) yield ",";
      yield* goJsonParts(element);
    }
    yield "]";
  }
}

/** Whether `omitempty` leaves the value out. */
function isEmpty(value: GoJson): boolean {
  if (typeof value === "object") return "length" in value && value.length === 0;
  return value === undefined || value === "" || value === 0 || value === 0n || value === false;
}
