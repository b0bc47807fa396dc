/**
 * The value format of `etcd.json(schema)`: JSON values that a validator checks. Walnut depends on
 * no validation library: it accepts any validator that has the interface of Standard Schema,
 * version 1.
 */
import { describeError } from "../../base/errors.ts";
import {
  type DecodeResult,
  describeValue,
  type ValueFormat,
  JSON_VALUES,
  type SchemaIssue,
} from "./values.ts";

/** A validator that implements Standard Schema, such as those of Zod, Valibot, ArkType and Yup. */
export interface Schema<Input = unknown, Value = Input> {
  readonly "~standard": {
    readonly version: 1;
    readonly validate: (value: unknown) => Validation<Value> | Promise<Validation<Value>>;
    readonly types?: { readonly input: Input; readonly output: Value } | undefined;
  };
}

/** The result of a validator: the value after its defaults and conversions, or the faults. */
type Validation<Value> =
  | { readonly value: Value; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] };

/** The text of an error shows at most this many issues. Its field `issues` has all of them. */
const ISSUES_SHOWN_MAX = 3;

/**
 * Returns the format of the JSON values that match a schema. The format stores the program's input,
 * and not the schema's output, because only the input is certain to pass the schema again.
 *
 * @throws TypeError if the argument is not a schema
 */
export function schemaFormat<Input, Value>(
  schema: Schema<Input, Value>,
): ValueFormat<Value, Input> {
  const standard = (schema as Partial<typeof schema> | null)?.["~standard"];
  if (standard?.version !== 1 || typeof standard.validate !== "function") {
    throw new TypeError(
      `json: expected a validator that implements Standard Schema 1, found ${describeValue(schema)}`,
    );
  }

  const decode = async (bytes: Uint8Array): Promise<DecodeResult<Value>> => {
    const json = await JSON_VALUES.decode(bytes);
    if ("problem" in json) return json;

    try {
      const result = await standard.validate(json.value);
      if (result.issues === undefined) return { value: result.value };
      return {
        problem: `does not match the schema: ${describeIssues(result.issues)}`,
        issues: result.issues,
      };
    } catch (cause) {
      return { problem: `makes the schema fail: ${describeError(cause)}`, cause };
    }
  };
  return { encode: (value) => JSON_VALUES.encode(value), decode, checksWrites: true };
}

function describeIssues(issues: readonly SchemaIssue[]): string {
  const shownIssues = Array.from(issues.slice(0, ISSUES_SHOWN_MAX), describeIssue);
  const hiddenCount = issues.length - shownIssues.length;
  const text = shownIssues.join("; ");
  return hiddenCount > 0 ? `${text}; and ${hiddenCount} more` : text;
}

/** Returns the message of an issue after its path, as in `ports.0: expected a number`. */
function describeIssue({ message, path = [] }: SchemaIssue): string {
  const names = Array.from(path, (part) => String(typeof part === "object" ? part.key : part));
  const pathText = names.join(".");
  return pathText === "" ? message : `${pathText}: ${message}`;
}
