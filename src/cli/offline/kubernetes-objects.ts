/** Loads the code that reads objects of Kubernetes, which takes a while, only for logs that have some. */
import type { ObjectReader } from "../../tools/history/index.js";
import { isKubernetesObject } from "../../tools/inspect/kubernetes-secrets.js";
import { textFromUtf8 } from "../../base/text.js";
import { joinPath, type Disk } from "../../base/platform/disk.js";
import { listSegments } from "../../storage/wal/index.js";

/** Read from the first and from the last segment: an API server writes objects all the time. */
const SAMPLE_BYTES = 2 * 1024 * 1024;
const MARK = "k8s\0";

/** For the values of one key. Undefined if none is an object that is stored as protobuf. */
export async function readerOfValues(
  values: readonly (Uint8Array | undefined)[],
  showSecrets: boolean,
): Promise<ObjectReader | undefined> {
  return values.some((value) => value !== undefined && isKubernetesObject(value)) ? load(showSecrets) : undefined;
}

/** For a log. Undefined if it seems to have no such objects, and is not followed: the first one can arrive at any time. */
export async function readerOfLog(
  disk: Disk,
  walFolder: string,
  { follow, showSecrets }: { readonly follow: boolean; readonly showSecrets: boolean },
): Promise<ObjectReader | undefined> {
  if (follow) return load(showSecrets);
  const segments = await listSegments(disk, walFolder);
  for (const segment of new Set([segments.at(-1), segments[0]])) {
    if (segment === undefined) continue;
    const file = await disk.open(joinPath(walFolder, segment.name), "read");
    try {
      const bytes = Buffer.alloc(Math.min(SAMPLE_BYTES, await file.size()));
      const count = await file.read(bytes, 0);
      if (bytes.subarray(0, count).includes(MARK)) return await load(showSecrets);
    } finally {
      await file.close();
    }
  }
  return undefined;
}

async function load(showSecrets: boolean): Promise<ObjectReader> {
  const { readableObject } = await import("../../tools/kubernetes/index.js");
  return (key, value) => readableObject(textFromUtf8(key), value, { showSecrets });
}
