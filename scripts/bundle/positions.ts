/**
 * Makes `positions.json`, with which the `caller` of a log line names a position in the source
 * instead of one in the bundle. `src/base/platform/node/logging/source-positions.ts` reads it.
 *
 * The table lists only the lines that can write to the log, so it is far smaller than source maps.
 */
import { SourceMap, type SourceMapPayload } from "node:module";
import { join } from "node:path";
import type { OutputChunk } from "rolldown";
import { ROOT } from "../project/manifest.ts";
import { AWS_SDK_MODULE } from "./aws-sdk-plugin.ts";
import { relativeName } from "./package-files.ts";

/** Matches a call of a logger's method, by its name or as in `log[level](…)`. */
const LOG_CALL = /\b(debug|info|warn|error)\(|[\w"]\]\(/;

/** Positions such as `server/member.ts:120`, by the number of the line in a chunk. */
type Positions = Record<number, string>;

/** Returns the text of the table. The chunks' source maps are relative to `directory`. */
export function positionsTable(chunks: readonly OutputChunk[], directory: string): string {
  const entries = chunks.map((chunk) => [chunk.fileName, positionsIn(chunk, directory)]);
  return JSON.stringify(Object.fromEntries(entries));
}

function positionsIn(chunk: OutputChunk, directory: string): Positions {
  if (!LOG_CALL.test(chunk.code)) return {};
  // The chunk with the bundler's own helpers has no source.
  if (chunk.map === null) return {};

  const sourceMap = new SourceMap(JSON.parse(chunk.map.toString()) as SourceMapPayload);
  const positions: Positions = {};
  for (const [lineIndex, line] of chunk.code.split("\n").entries()) {
    const column = line.search(LOG_CALL);
    if (column < 0) continue;
    const mapping = sourceMap.findEntry(lineIndex, column);
    if (!("originalSource" in mapping)) continue;

    const source = relativeName(ROOT, join(directory, mapping.originalSource));
    // The code of packages does not write to Walnut's log.
    if (!source.startsWith("src/") || source === AWS_SDK_MODULE) continue;
    // Like etcd's log, Walnut's names only the file and the directory that contains it.
    const shortName = source.split("/").slice(1).slice(-2).join("/");
    positions[lineIndex + 1] = `${shortName}:${mapping.originalLine + 1}`;
  }
  return positions;
}
