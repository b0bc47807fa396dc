/** Reads a peer's response to a posted raft message or snapshot. */
import type { IncomingMessage } from "node:http";
import { concatBytes } from "../../../base/binary/bytes.ts";
import { PEER_RESPONSE_BYTES_MAX } from "../../../base/limits.ts";
import { textFromUtf8 } from "../../../base/binary/text.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import { PeerError } from "../errors.ts";
import { CLUSTER_ID_HEADER, CLUSTER_ID_MISMATCH } from "../wire/headers.ts";
import type { TransportContext } from "../transport-context.ts";

/**
 * Reads a response to its end, and checks that the peer has accepted the post with the status 204.
 * It is the counterpart of etcd's `checkPostResponse`, but does not take 403 for a removal.
 *
 * @param onRejected called with the body of any other response, before the error is thrown
 * @throws PeerError if the peer has rejected the post, or the response cannot be read
 */
export async function assertAccepted(
  { local, warnings }: TransportContext,
  peerId: bigint,
  response: IncomingMessage,
  url: string,
  onRejected?: (body: string) => void,
): Promise<void> {
  const text = textFromUtf8(await readBody(response)).trimEnd();
  if (response.statusCode === 204) return;

  onRejected?.(text);
  if (response.statusCode === 412 && text === CLUSTER_ID_MISMATCH) {
    // Supervisors match this text and level (docs/reference/log-lines.md).
    warnings.error("request sent was ignored due to cluster ID mismatch", {
      "remote-peer-id": memberIdText(peerId),
      "remote-peer-cluster-id": response.headers[CLUSTER_ID_HEADER],
      "local-member-cluster-id": memberIdText(local.clusterId),
    });
  }
  throw new PeerError("PEER_REFUSED", `${url} responds with ${response.statusCode}: ${text}`);
}

/**
 * Reads a whole body of up to `PEER_RESPONSE_BYTES_MAX`.
 *
 * @throws PeerError PEER_TOO_LARGE, PEER_CUT, or the error of the connection
 */
async function readBody(response: IncomingMessage): Promise<Uint8Array> {
  const { promise: ended, resolve, reject } = Promise.withResolvers<void>();
  const chunks: Uint8Array[] = [];
  let size = 0;
  const onData = (chunk: Uint8Array): void => {
    size += chunk.length;
    if (size > PEER_RESPONSE_BYTES_MAX) {
      const detail = `a body of more than ${PEER_RESPONSE_BYTES_MAX} bytes`;
      reject(new PeerError("PEER_TOO_LARGE", detail));
      return;
    }
    chunks.push(chunk);
  };

  response.on("data", onData);
  response.once("end", resolve);
  response.on("error", reject);
  response.once("close", () =>
    reject(new PeerError("PEER_CUT", `the connection ended after ${size} bytes of a body`)),
  );

  try {
    await ended;
  } finally {
    response.off("data", onData);
  }
  return chunks.length === 1 ? chunks[0]! : concatBytes(chunks);
}
