/** Pure modules cannot import Node's SHA-256, so a command passes it in with the platform. */
import { createHash } from "node:crypto";
import type { Digest } from "../../recovery/restore/snapshot-file.ts";

/** Adds SHA-256 to a platform, for code that checks or writes the digest at a snapshot's end. */
export function withSha256<Given extends object>(
  platform: Given,
): Given & { readonly sha256: () => Digest } {
  return { ...platform, sha256: () => createHash("sha256") };
}
