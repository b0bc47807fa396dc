/**
 * Rejects a gRPC request with malformed headers, whatever its method is. Unlike other errors, these
 * rejections have an HTTP error status as well as a gRPC status. The checks, their order and their
 * texts are those of grpc-go in etcd 3.5.30.
 */
import type { FieldBlock } from "../http2/fields.ts";
import { parseTimeout } from "./framing.ts";
import { GrpcError, GrpcStatus } from "./status.ts";

export interface EarlyRejection {
  readonly error: GrpcError;
  readonly httpStatus: number;
}

/**
 * Returns the rejection of a request, or undefined if its headers are well-formed.
 *
 * @param hasValidType whether the content type is one of gRPC's
 */
export function maybeEarlyRejection(
  fields: FieldBlock,
  hasValidType: boolean,
): EarlyRejection | undefined {
  const hostCount = fields.all("host").length;
  if (hostCount > 1) {
    const authorityCount = fields.all(":authority").length;
    const counts = `num values of :authority: ${authorityCount}, num values of host: ${hostCount}`;
    const text = `${counts}, both must only have 1 value as per HTTP/2 spec`;
    return rejection(400, GrpcStatus.internal, text);
  }

  if (!hasValidType) {
    const type = quoteBytes(fields.get("content-type") ?? "");
    return rejection(415, GrpcStatus.invalidArgument, `invalid gRPC request content-type ${type}`);
  }

  const malformedText = maybeMalformedValue(fields);
  if (malformedText !== undefined) return rejection(400, GrpcStatus.internal, malformedText);

  const method = fields.get(":method") ?? "";
  if (method !== "POST") {
    const text = `Received a HEADERS frame with :method ${quoteBytes(method)} which should be POST`;
    return rejection(405, GrpcStatus.internal, text);
  }
  return undefined;
}

function rejection(httpStatus: number, status: GrpcStatus, text: string): EarlyRejection {
  return { httpStatus, error: new GrpcError(status, text) };
}

/** Returns the error text for the last header that has a malformed timeout or invalid base64. */
function maybeMalformedValue({ names, values }: FieldBlock): string | undefined {
  for (let i = names.length - 1; i >= 0; i--) {
    const name = names[i]!;
    const value = values[i]!;
    if (name.endsWith("-bin")) {
      const offset = invalidBase64Offset(value);
      if (offset === undefined) continue;
      const subject = `malformed binary metadata ${quoteBytes(value)} in header ${quoteBytes(name)}`;
      return `${subject}: illegal base64 data at input byte ${offset}`;
    }
    if (name === "grpc-timeout") {
      const timeout = parseTimeout(value);
      if (timeout instanceof GrpcError) return timeout.text;
    }
  }
  return undefined;
}

/**
 * Returns the offset at which Go's decoder reports invalid base64, or undefined if the text is
 * valid. As in grpc-go, a text may have padding only if its length is a multiple of four.
 */
function invalidBase64Offset(text: string): number | undefined {
  const digitsEnd = text.search(/[^A-Za-z0-9+/]/);
  if (digitsEnd === -1) {
    // A single digit in the last group cannot encode a byte.
    return text.length % 4 === 1 ? text.length - 1 : undefined;
  }

  // Only padding may follow the digits. It fills the last one or two positions of a group of four.
  const positionInGroup = digitsEnd % 4;
  const startsPadding = text.length % 4 === 0 && text[digitsEnd] === "=" && positionInGroup >= 2;
  if (!startsPadding) return digitsEnd;
  if (positionInGroup === 2 && text[digitsEnd + 1] !== "=") return digitsEnd;

  // Nothing may follow the padding.
  const groupEnd = digitsEnd + 4 - positionInGroup;
  return groupEnd < text.length ? groupEnd : undefined;
}

/** Quotes a header's bytes like Go's `%q`. Each character of `latin1` stands for one byte. */
export function quoteBytes(latin1: string): string {
  const bytes = Buffer.from(latin1, "latin1");
  const decoded = bytes.toString();
  const isUtf8 = Buffer.from(decoded).equals(bytes);

  const text = isUtf8 ? decoded : latin1;
  const escaped = text.replaceAll(/["\\]/g, "\\$&").replaceAll("\t", "\\t");
  if (isUtf8) return `"${escaped}"`;
  return `"${escaped.replaceAll(/[\x80-\xff]/g, hexEscape)}"`;
}

function hexEscape(character: string): string {
  return `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`;
}
