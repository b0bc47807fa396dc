/**
 * The route on which members with autopilot send requests to each other. It is served even before
 * the member has started. etcd, and Walnut without autopilot, respond to it with 404.
 *
 * The text of a request is called its question, and is normally the body. A request may also have
 * bytes attached. The attachment is then the body, and the question is in a header.
 */
import { concatBytes } from "../../../base/binary/bytes.ts";
import { CodedError, describeError } from "../../../base/errors.ts";
import { textFromUtf8 } from "../../../base/binary/text.ts";
import { type HttpRequest, plainAnswer } from "../../../net/http/messages.ts";
import {
  ATTACHMENT_BYTES_MAX,
  type AutopilotRequestHandler,
} from "../../../storage/membership/peer-transport.ts";
import { PeerError } from "../errors.ts";
import type { PeerHandler } from "./peer-port.ts";

export const AUTOPILOT_PATH = "/walnut/autopilot";
/** The header that has the question of a request with an attachment. */
export const QUESTION_HEADER = "x-walnut-question";

/**
 * Returns the HTTP handler of the route.
 *
 * @param handler rejects a malformed question with a `CodedError`, which becomes the status 400
 */
export function autopilotRoute(handler: AutopilotRequestHandler): PeerHandler {
  return async (request) => {
    if (request.method !== "POST") return plainAnswer(405, "Method Not Allowed", { Allow: "POST" });

    let question = request.header(QUESTION_HEADER);
    const hasAttachment = question !== undefined;
    try {
      question ??= textFromUtf8(await request.body());
    } catch {
      // The body is too large, or the connection has ended within it.
      return plainAnswer(400, "error reading body", { connection: "close" });
    }

    try {
      const read = hasAttachment ? () => readAttachment(request) : undefined;
      const body = await handler(question, read);
      return { status: 200, headers: { "Content-Type": "application/json" }, body };
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      return plainAnswer(400, error.message, { connection: "close" });
    }
  };
}

/**
 * Reads an attachment piece by piece, because it may exceed the port's limit for a whole body.
 *
 * @throws PeerError PEER_CUT, PEER_TOO_LARGE
 */
async function readAttachment(request: HttpRequest): Promise<Uint8Array> {
  const pieces: Uint8Array[] = [];
  let size = 0;
  try {
    for await (const piece of request.pieces(() => true)) {
      size += piece.length;
      if (size > ATTACHMENT_BYTES_MAX) break;
      pieces.push(new Uint8Array(piece));
    }
  } catch (cause) {
    throw new PeerError("PEER_CUT", `error reading body: ${describeError(cause)}`, { cause });
  }

  if (size > ATTACHMENT_BYTES_MAX) {
    throw new PeerError("PEER_TOO_LARGE", `a body of more than ${ATTACHMENT_BYTES_MAX} bytes`);
  }
  return concatBytes(pieces);
}
