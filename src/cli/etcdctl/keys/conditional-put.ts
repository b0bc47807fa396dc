/**
 * `put --if-revision`: a write that cannot overwrite a change that its author has not seen. It is a
 * transaction that compares the key's mod revision, and reads that revision if it differs.
 */
import {
  Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
  type PutRequest,
  type PutResponse,
  RangeRequest,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { Client } from "../../../client/client.ts";
import { CommandFailure, ExitCode } from "../../io/failure.ts";
import { shownKey } from "../../print/print.ts";

/**
 * Writes a key if its last change was at `expectedRevision`. Revision 0 means that the key must not
 * exist.
 *
 * @throws CommandFailure if the key has another revision; nothing is written then
 */
export async function putIfRevision(
  client: Client,
  request: PutRequest,
  expectedRevision: number,
): Promise<PutResponse> {
  const { key } = request;
  const compare = Compare.create({
    key,
    target: Compare_CompareTarget.MOD,
    result: Compare_CompareResult.EQUAL,
  });
  const { header, responses } = await client.txn({
    compare: [{ ...compare, targetUnion: { $case: "modRevision", value: expectedRevision } }],
    success: [{ request: { $case: "requestPut", value: request } }],
    failure: [
      { request: { $case: "requestRange", value: RangeRequest.create({ key, keysOnly: true }) } },
    ],
  });

  const response = responses[0]?.response;
  if (response?.$case === "responsePut") return { ...response.value, header };
  const current = response?.$case === "responseRange" ? response.value.kvs[0] : undefined;
  throw conflictFailure(key, expectedRevision, current?.modRevision);
}

/** Explains why nothing was written. `foundRevision` is undefined if the key does not exist. */
function conflictFailure(
  key: Uint8Array,
  expectedRevision: number,
  foundRevision: number | undefined,
): CommandFailure {
  const isMissing = foundRevision === undefined;
  const found = isMissing ? "does not exist" : `was last changed at revision ${foundRevision}`;
  const expected =
    expectedRevision === 0 ? "that it does not exist" : `revision ${expectedRevision}`;
  const advice = isMissing ? "To create it, use" : "Check its value, and then use";
  return new CommandFailure(
    ExitCode.error,
    `nothing was written: ${shownKey(key)} ${found}, but --if-revision expects ${expected}. ${advice} --if-revision=${foundRevision ?? 0}`,
  );
}
