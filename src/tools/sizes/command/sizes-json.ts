/**
 * Formats the result of `sizes --json`: one JSON object on each line, whose field `type` says what
 * it describes. Keys and prefixes are in base64.
 */
import type { KeyHistory } from "../../../readers/database/key-sorter.ts";
import { base64 } from "../../../cli/print/print.ts";
import type { SizesResult } from "./sizes-result.ts";

/** The most prefixes and keys to list. Programs read this output, so it may be long. */
export const JSON_LIMITS = { partsMax: 200, keysMax: 20 };

export function jsonLines({ name, report, advice, quotas }: SizesResult): string[] {
  const { bytes, file, revision, compactRevision, keys, versions, hasSpaceAlarm, problems } =
    report;
  const objects = [
    {
      type: "file",
      name,
      bytes,
      ...file,
      revision,
      compactRevision,
      keys,
      versions,
      hasSpaceAlarm,
      problems,
    },
    ...report.prefixes.map(({ prefix, ...part }) => ({
      type: "prefix",
      prefix: base64(prefix),
      ...part,
    })),
    ...quotas.map(({ prefix, ...use }) => ({
      type: "quota",
      prefix: base64(Buffer.from(prefix)),
      ...use,
    })),
    ...report.mostVersions.map((key) => keyObject("mostVersions", key)),
    ...report.largestValues.map((key) => keyObject("largestValue", key)),
    ...advice.map((step) => ({ type: "advice", ...step })),
  ];
  return objects.map((object) => JSON.stringify(object));
}

function keyObject(type: string, { key, versions, totalBytes, valueBytes }: KeyHistory): object {
  return { type, key: base64(key), versions, bytes: totalBytes, valueBytes };
}
