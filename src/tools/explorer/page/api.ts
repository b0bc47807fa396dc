/**
 * Fetches the JSON of a view, such as the keys below a prefix, from the `walnut open` process that
 * serves this page.
 *
 * Reading a large log or database can take minutes. So a response is a stream of JSON lines: first
 * any number of lines with progress or warnings, and then one line with the result or an error.
 */
import type { ResponseLine, AsOf } from "../views.ts";
import { ProgressLine } from "./progress-line.ts";
import { setClock } from "./real-time.ts";
import { showWarnings } from "./warnings.ts";

type ResultLine<View> = Extract<ResponseLine<View>, { kind: "result" }>;

/**
 * Fetches a view, and shows the progress if that takes a while.
 *
 * @param onAsOf Called with the point in time that the result shows. A live view has none.
 * @throws Error with a message for the user.
 */
export async function fetchView<View>(
  view: string,
  query: URLSearchParams,
  signal: AbortSignal,
  onAsOf?: (asOf: AsOf) => void,
): Promise<View> {
  const progress = new ProgressLine();
  try {
    const { result, asOf } = await fetchResultLine<View>(view, query, signal, progress);
    if (asOf !== undefined) onAsOf?.(asOf);
    return result;
  } finally {
    progress.end();
  }
}

/**
 * Fetches a view without showing progress. Live views use it for their polls.
 *
 * @throws Error with a message for the user.
 */
export async function fetchQuietly<View>(
  view: string,
  query: URLSearchParams,
  signal: AbortSignal,
): Promise<View> {
  const { result } = await fetchResultLine<View>(view, query, signal, undefined);
  return result;
}

/** Tells `walnut open` to drop what it has read, so that the next view reads the source again. */
export async function discardCachedReads(): Promise<void> {
  await fetch("api/forget", { method: "POST" });
}

async function fetchResultLine<View>(
  view: string,
  query: URLSearchParams,
  signal: AbortSignal,
  progress: ProgressLine | undefined,
): Promise<ResultLine<View>> {
  try {
    const response = await fetch(`api/${view}?${query.toString()}`, { signal });
    if (!response.ok || response.body === null) throw new Error(await response.text());
    return await readUntilResult<View>(response.body, progress);
  } catch (error) {
    // `fetch` and its streams report a failure of the network as a `TypeError`.
    if (!(error instanceof TypeError)) throw error;
    throw new Error("walnut open cannot be reached: it has ended, or the connection is cut.", {
      cause: error,
    });
  }
}

/** Shows the progress and the warnings in a response, and returns its result. */
async function readUntilResult<View>(
  body: ReadableStream<Uint8Array>,
  progress: ProgressLine | undefined,
): Promise<ResultLine<View>> {
  for await (const text of linesOf(body)) {
    const line = JSON.parse(text) as ResponseLine<View>;
    switch (line.kind) {
      case "progress":
        progress?.update(line.step, line.done, line.total);
        break;
      case "warnings":
        showWarnings(line.warnings);
        break;
      case "error":
        throw new Error(line.message);
      case "result":
        setClock(line.now);
        return line;
    }
  }
  throw new Error("The response ended too early. The terminal of walnut open has the error.");
}

/** Yields each complete line of a stream. A last line without a line break is dropped. */
async function* linesOf(body: ReadableStream<Uint8Array>): AsyncGenerator<string> {
  const reader = body.getReader();
  const decoder = new TextDecoder();
  let unfinishedLine = "";
  for (;;) {
    const { value, done } = await reader.read();
    if (done) return;

    const pieces = decoder.decode(value, { stream: true }).split("\n");
    const lastPiece = pieces.pop()!;
    for (const piece of pieces) {
      yield unfinishedLine + piece;
      unfinishedLine = "";
    }
    unfinishedLine += lastPiece;
  }
}
