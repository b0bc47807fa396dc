/**
 * Decodes the data of a normal raft entry. It is an `InternalRaftRequest`, or else a bare v2
 * request, which etcd 3.5 still writes.
 *
 * Nothing in the bytes says which kind they are. Like etcd, this file tries the first kind, and
 * falls back to the second. The kinds cannot be confused. A bare v2 request always has its method
 * in field 2. In an `InternalRaftRequest`, field 2 contains a whole v2 request, and the letters of
 * a method are not a valid request. This depends on both decoders being strict, and a test covers
 * all methods.
 *
 * An entry may contain the same request in both forms, so that members of all versions can read it
 * (`server/member/log/membership-requests.ts`). The newer form is then used.
 */
import { WireError } from "../binary/wire.ts";
import { InternalRaftRequest } from "./generated/etcdserverpb/raft_internal.ts";
import { decodeV2Request, type V2Request } from "./v2-request.ts";

type RaftRequest =
  | { readonly kind: "v3"; readonly request: InternalRaftRequest }
  /**
   * `id` is the ID of the enclosing `InternalRaftRequest`. It is 0n for a bare request, whose own
   * ID applies.
   */
  | { readonly kind: "v2"; readonly id: bigint; readonly request: V2Request };

/**
 * Decodes `Entry.data`. The empty entry of a new leader decodes as a request without fields, so the
 * caller must check for it first.
 *
 * @throws WireError `WIRE_MALFORMED` if the bytes are neither kind of request.
 */
export function decodeRaftRequest(data: Uint8Array): RaftRequest {
  let request: InternalRaftRequest;
  let v2Request: V2Request | undefined;
  try {
    request = InternalRaftRequest.decode(data);
    if (request.v2.length > 0) v2Request = decodeV2Request(request.v2);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return decodeBareV2Request(data, error);
  }

  // Only these two requests are written in both forms.
  const hasNewerForm =
    request.clusterVersionSet !== undefined || request.clusterMemberAttrSet !== undefined;
  if (v2Request === undefined || hasNewerForm) return { kind: "v3", request };
  return { kind: "v2", id: request.ID, request: v2Request };
}

/** Decodes data that is not an `InternalRaftRequest`, for the reason `v3Error`. */
function decodeBareV2Request(data: Uint8Array, v3Error: WireError): RaftRequest {
  try {
    return { kind: "v2", id: 0n, request: decodeV2Request(data) };
  } catch (v2Error) {
    throw new WireError(
      "WIRE_MALFORMED",
      `the ${data.length} bytes of an entry are not a request of etcd 3.5`,
      { cause: new AggregateError([v3Error, v2Error]) },
    );
  }
}
