/**
 * Unpacks the frame in which an API server of Kubernetes 1.38 or later can store a compressed
 * object. Commands such as `walnut export` need this: otherwise the credentials in such an object
 * could not be found and masked.
 *
 *     offset  bytes  content
 *     0       4      a zero byte, and "k8s"
 *     4       1      the method: 0 for stored, 1 for DEFLATE
 *     5       4      CRC-32C of all other bytes of the frame, little-endian
 *     9              stored: the object
 *                    DEFLATE: the object's length as a varint, and a raw DEFLATE stream
 */
import { inflateRawSync } from "node:zlib";
import { WireReader } from "../../base/binary/wire.ts";
import { crc32c } from "../../base/binary/crc32c.ts";
import { describeError } from "../../base/errors.ts";
import { damagedObjectError } from "./errors.ts";
import { UNPACKED_BYTES_MAX } from "./size-limits.ts";

const MAGIC = [0x00, 0x6b, 0x38, 0x73];
const METHOD_OFFSET = 4;
const CHECKSUM_OFFSET = 5;
const BODY_OFFSET = 9;

const METHOD_STORED = 0;
const METHOD_DEFLATE = 1;

/** The name of the frame in errors, where other errors have the path of a field. */
const FRAME_PATH = "its compression frame";

/** Whether the bytes from `start` on begin like a compression frame. */
export function isCompressionFrame(value: Uint8Array, start = 0): boolean {
  return MAGIC.every((byte, offset) => value[start + offset] === byte);
}

/**
 * Returns the bytes of the object in a frame.
 *
 * @throws KubernetesError if the frame is damaged or too large, or has an unknown method
 */
export function unpackFrame(frame: Uint8Array): Uint8Array {
  if (frame.length < BODY_OFFSET) throw damagedObjectError(FRAME_PATH, "it is truncated");

  // The checksum comes first, so that a damaged method is not reported as an unknown method.
  const body = frame.subarray(BODY_OFFSET);
  const storedChecksum = new DataView(frame.buffer, frame.byteOffset).getUint32(
    CHECKSUM_OFFSET,
    true,
  );
  const checksum = crc32c(crc32c(0, frame.subarray(0, CHECKSUM_OFFSET)), body);
  if (checksum !== storedChecksum) throw damagedObjectError(FRAME_PATH, "its checksum is wrong");

  const method = frame[METHOD_OFFSET];
  if (method === METHOD_STORED) return body;
  if (method === METHOD_DEFLATE) return inflateBody(body);
  throw damagedObjectError(FRAME_PATH, `its method ${method} is unknown`);
}

function inflateBody(body: Uint8Array): Uint8Array {
  const reader = new WireReader(body);
  const declaredLength = withFrameErrors(() => reader.varint());
  if (declaredLength > UNPACKED_BYTES_MAX) {
    throw damagedObjectError(
      FRAME_PATH,
      `it declares ${declaredLength} bytes, and the limit is ${UNPACKED_BYTES_MAX}`,
    );
  }

  const stream = body.subarray(reader.offset);
  const object = withFrameErrors(() => inflateRawSync(stream, { maxOutputLength: declaredLength }));
  if (object.length !== declaredLength) {
    throw damagedObjectError(
      FRAME_PATH,
      `it declares ${declaredLength} bytes, but has ${object.length}`,
    );
  }
  return object;
}

/** Runs a decoder, and reports its failure as damage of the frame. */
function withFrameErrors<Result>(decode: () => Result): Result {
  try {
    return decode();
  } catch (error) {
    throw damagedObjectError(FRAME_PATH, describeError(error));
  }
}
