/** The check of pages that only root may read while authentication is enabled. */
import { CodedError } from "../../base/errors.js";
import { type HttpAnswer, type HttpRequest, plainAnswer } from "../../net/grpc/index.js";
import { GrpcStatus } from "../../net/grpc/status.js";
import type { AccessChecks } from "../member/contract.js";
import { toClientError } from "./errors.js";

/** The response for a client that may not read the page; undefined if it may. */
export async function refusalUnlessRoot(
  access: AccessChecks,
  request: HttpRequest,
  isStranger: boolean,
): Promise<HttpAnswer | undefined> {
  if (isStranger && !access.isEnabled)
    return plainAnswer(403, "this page needs a client certificate: ask for it at an https URL of the member");
  const token = request.header("authorization");
  const context = { signal: request.signal, commonName: request.security?.commonName };
  try {
    await access.requireAdmin(token === undefined ? context : { ...context, token });
    return undefined;
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    const { status, text } = toClientError(error);
    return plainAnswer(status === GrpcStatus.permissionDenied ? 403 : 401, text);
  }
}
