/**
 * Permission checks for Walnut's own HTTP pages, some of which show keys, users or addresses.
 *
 * While authentication is enabled, a request must identify a user, with a token in the header
 * `Authorization` or with a client certificate. While it is disabled, everybody may read these
 * pages, except a stranger (see `strangers.ts`).
 */
import { CodedError } from "../../base/errors.ts";
import { type HttpAnswer, type HttpRequest, plainAnswer } from "../../net/http/messages.ts";
import { GrpcStatus } from "../../net/grpc/status.ts";
import type { AccessChecks, CallContext } from "../member/contract.ts";
import { toClientError } from "./errors.ts";

/**
 * Checks a request for a page that needs the role root. Returns undefined if the client may read
 * the page, and otherwise the response to send, with the status 401 or 403.
 */
export async function rejectionUnlessRoot(
  access: AccessChecks,
  request: HttpRequest,
  isStranger: boolean,
): Promise<HttpAnswer | undefined> {
  if (isStranger && !access.isEnabled) {
    return plainAnswer(
      403,
      "this page needs a client certificate: request the page at an https URL of the member",
    );
  }

  const context = contextOfRequest(request);
  try {
    await access.requireAdmin(context);
    return undefined;
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    const { status, text } = toClientError(error);
    return plainAnswer(status === GrpcStatus.permissionDenied ? 403 : 401, text);
  }
}

/**
 * Whether a request comes from any user, with or without a role. This is the check of `MemberList`.
 * A stranger passes only with a token, and therefore only while authentication is enabled.
 */
export async function isUser(
  access: AccessChecks,
  request: HttpRequest,
  isStranger: boolean,
): Promise<boolean> {
  if (isStranger && !access.isEnabled) return false;

  const context = contextOfRequest(request);
  try {
    await access.requireUser(context);
    return true;
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    return false;
  }
}

/** Returns the credentials and the signal of an HTTP request, in the form that the member takes. */
function contextOfRequest(request: HttpRequest): CallContext {
  const token = request.header("authorization");
  const context = { signal: request.signal, commonName: request.security?.commonName };
  return token === undefined ? context : { ...context, token };
}
