/** The endpoint at which members with autopilot ask each other. etcd answers it with 404. */
import { CodedError } from "../../base/errors.js";
import { textFromUtf8 } from "../../base/text.js";
import { plainAnswer } from "../../net/http/index.js";
import type { PeerHandler } from "./peer-port.js";

export const AUTOPILOT_PATH = "/walnut/autopilot";

/** @param answer rejects a malformed question with a `CodedError` */
export function autopilotRoute(answer: (question: string) => Promise<string>): PeerHandler {
  return async (request) => {
    if (request.method !== "POST") return plainAnswer(405, "Method Not Allowed", { Allow: "POST" });
    const body = await request.body().catch(() => undefined);
    if (body === undefined) return plainAnswer(400, "error reading body", { connection: "close" });
    try {
      return { status: 200, headers: { "Content-Type": "application/json" }, body: await answer(textFromUtf8(body)) };
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      return plainAnswer(400, error.message, { connection: "close" });
    }
  };
}
