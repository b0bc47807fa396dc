/**
 * Decides who may read a member's log.
 *
 * The log has more than the keys: values that were deleted long ago, tokens, and the hashes of
 * passwords. So it is served only to a caller who is known to be an administrator. That is the role
 * root or, while authentication is disabled, a client that has shown its own verified certificate.
 */
import type { Call } from "../../../net/grpc/handler.ts";
import { GrpcError, GrpcStatus } from "../../../net/grpc/status.ts";
import type { AccessChecks } from "../../member/contract.ts";
import { contextOf } from "../request-handling.ts";

/** Proxies add these fields. The certificate is then the proxy's, and says nothing of the caller. */
const PROXY_FIELDS = ["grpcgateway-accept", "forwarded", "x-forwarded-for", "via"];

/** @throws AuthError or GrpcError unless the caller may read the log now */
export async function requireLogReader(access: AccessChecks, call: Call): Promise<void> {
  // A page that `--cors` allows can imitate gRPC, and the browser would add its user's certificate.
  // A browser sends this field with every POST.
  if (call.metadata("origin") !== undefined) deny("the log is not served to a web page");

  if (access.isEnabled) return access.requireAdmin(contextOf(call));

  if (call.security?.commonName === undefined) {
    deny(
      "this port admits everybody, so it does not serve the log: enable authentication and connect as root, " +
        "or require client certificates with --client-cert-auth",
    );
  }
  if (PROXY_FIELDS.some((name) => call.metadata(name) !== undefined)) {
    deny(
      "the certificate of a proxy gives no access to the log: connect to a member directly, " +
        "or enable authentication and connect as root",
    );
  }
}

function deny(reason: string): never {
  throw new GrpcError(GrpcStatus.permissionDenied, `walnut: ${reason}`);
}
