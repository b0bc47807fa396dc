/** Classifies and describes the errors of the calls that `walnut open` makes to a running cluster. */
import { escapeLine } from "../../../base/display/control-characters.ts";
import { RpcError } from "../../../client/errors.ts";
import { reasonOf } from "../../../readers/cluster/probe/endpoint-probe.ts";

export function isPermissionDenied(error: unknown): boolean {
  return error instanceof RpcError && error.text.endsWith("permission denied");
}

export function isCompacted(error: unknown): boolean {
  return error instanceof RpcError && error.text.endsWith("has been compacted");
}

/**
 * Returns the text that the page shows for a failed call.
 *
 * @throws the error itself if it is no `RpcError`
 */
export function problemText(error: unknown): string {
  if (!(error instanceof RpcError)) throw error;
  return escapeLine(isPermissionDenied(error) ? error.text : reasonOf(error));
}
