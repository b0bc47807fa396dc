/**
 * The types of the rows in the generated tables of messages, enums and methods
 * (`generated/descriptors.ts`).
 */

/**
 * A field of a message. `kind` is a scalar type such as `bytes`, or names a type, as in `message
 * mvccpb.KeyValue`. `modifier` is `repeated` or `oneof NAME`.
 */
export type FieldRow = readonly [name: string, number: number, kind: string, modifier?: string];

/** A value of an enum. */
export type EnumRow = readonly [name: string, number: number];

/** A method of a service, with the full names of its messages. */
export type MethodRow = readonly [request: string, response: string, kind: MethodKind];

export type MethodKind = "unary" | "serverStreaming" | "bidirectional";
