/**
 * The checks that a client applies to the headers and trailers of a response (RFC 9113, sections
 * 8.1, 8.2 and 8.3.2). `fields.ts` has the checks for requests.
 */
import { CONNECTION_FIELDS, type FieldBlock, findCharacterFlaw } from "./fields.ts";

/** Returns why the fields are not valid headers of a response, or undefined if they are valid. */
export function findResponseHeadersFlaw({ names, values }: FieldBlock): string | undefined {
  if (names[0] !== ":status") return "no :status";
  if (!/^[1-9]\d\d$/.test(values[0]!)) return "an invalid :status";
  return findRegularFieldFlaw(names, values, 1);
}

/** Returns why the fields are not valid trailers of a response, or undefined if they are valid. */
export function findResponseTrailersFlaw({ names, values }: FieldBlock): string | undefined {
  return findRegularFieldFlaw(names, values, 0);
}

/**
 * Checks the fields from `firstIndex` on, none of which may be a pseudo field. White space around a
 * value is accepted, because the error text in `grpc-message` may end with it.
 */
function findRegularFieldFlaw(
  names: readonly string[],
  values: readonly string[],
  firstIndex: number,
): string | undefined {
  for (let i = firstIndex; i < names.length; i++) {
    const name = names[i]!;
    if (name.startsWith(":")) return `${name} where it is not allowed`;
    if (CONNECTION_FIELDS.has(name)) return `${name} is only valid in HTTP/1.1`;
    const flaw = findCharacterFlaw(name, values[i]!);
    if (flaw !== undefined) return flaw;
  }
  return undefined;
}
