/** The notes of `walnut undo` on the cluster IPs and the node ports of Kubernetes' Services. */
import { SECOND_MS } from "../../../base/units.ts";
import type { ServiceAddresses } from "../kubernetes/service-addresses.ts";
import { LOCAL_TIME } from "../../../cli/print/local-time.ts";
import { shownKey } from "../../../cli/print/print.ts";

/** The API server rebuilds its tables of addresses at its start, and then at this fixed interval. */
const REPAIR_INTERVAL_MS = 180 * SECOND_MS;

/** @param endedAt when the last key was written, in milliseconds since 1970 */
export function serviceNotes(
  addresses: ServiceAddresses,
  force: boolean,
  endedAt: number,
): string[] {
  const wayOut = force
    ? "Both Services have it now, so delete one of them, and create it again with another"
    : "Give that Service another one, and run this command again";
  const notes = addresses.conflicts.map(
    ({ key, address, holderKey }) =>
      `the ${address} of ${shownKey(key)} is taken by ${shownKey(holderKey)}. ${wayOut}`,
  );

  const { isCheckIncomplete, hasUnreservedAddress } = addresses;
  if (isCheckIncomplete) {
    notes.push(
      "not all Services could be read, so a restored cluster IP or node port may be taken. Look for duplicates in `kubectl get services -A`",
    );
  }
  if (isCheckIncomplete || hasUnreservedAddress) {
    const repairedAt = LOCAL_TIME.local(endedAt + REPAIR_INTERVAL_MS);
    notes.push(
      `the node ports and cluster IPs of the restored Services may not be reserved until ${repairedAt}, because the API server repairs its tables only every 3 minutes. Until then, create no Service, or restart an API server first`,
    );
  }
  return notes;
}
