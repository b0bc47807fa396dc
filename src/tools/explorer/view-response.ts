/**
 * Sends a view (`views.ts`), which the web page of `walnut open` has requested, as lines of JSON
 * (`ResponseLine`): the progress of the read, then the warnings, and last the result or an error. A
 * long read thus shows its progress without polling, and the server keeps no state for it.
 */
import type { ServerResponse } from "node:http";
import { CodedError, describeError } from "../../base/errors.ts";
import { monotonicNow, wallNow } from "../../base/platform/node/real-time.ts";
import { RpcError } from "../../client/errors.ts";
import type { OnProgress } from "./dependencies.ts";
import type { Explorer } from "./explorer.ts";
import type { LiveCluster } from "./live/live-cluster.ts";
import type { ViewRequest } from "./parameters.ts";
import { NoLogError } from "./timeline/no-log-error.ts";
import type { ResponseLine, WarningsView } from "./views.ts";

/** At most one line of progress is sent in this time. */
const PROGRESS_INTERVAL_MS = 100;

/** The objects that read views. `live` exists only for a running server, and is asked first. */
export interface ViewReaders {
  readonly explorer: Explorer;
  readonly live: LiveCluster | undefined;
}

/** Ends a response with a status and a plain text. */
export function sendText(response: ServerResponse, status: number, text: string): void {
  response.writeHead(status, { "content-type": "text/plain; charset=utf-8" });
  response.end(text);
}

/**
 * Reads a view and sends it. An error of the source or the system is sent to the page.
 *
 * @throws any other error, since it is a bug
 */
export async function sendView(
  readers: ViewReaders,
  request: ViewRequest,
  response: ServerResponse,
): Promise<void> {
  const closed = new AbortController();
  response.once("close", () => closed.abort());
  const lines = new LineWriter(response);

  try {
    const resultFields = await readResultFields(readers, request, closed.signal, lines.onProgress);
    if (resultFields === undefined) {
      sendText(response, 400, "No such view, or an invalid parameter");
      return;
    }
    lines.writeWarnings(readers.explorer.warnings);
    lines.endWithResult(resultFields);
  } catch (error) {
    // An error does not matter if nobody waits for the response. The socket is checked, too: when
    // the command ends, reads fail before their responses report that they are closed.
    const isAbandoned = closed.signal.aborted || response.socket?.destroyed !== false;
    if (isAbandoned) return;
    if (!isExpectedError(error)) throw error;

    lines.writeWarnings(readers.explorer.warnings);
    lines.endWithError(describeError(error));
  }
}

/**
 * Returns the fields `result` and `asOf` of the last line as JSON text, without braces. The
 * explorer caches its views as text, which is thus not parsed again. Returns undefined if there is
 * no such view, or if a parameter is invalid.
 */
async function readResultFields(
  { explorer, live }: ViewReaders,
  request: ViewRequest,
  signal: AbortSignal,
  onProgress: OnProgress,
): Promise<string | undefined> {
  const liveView = await live?.read(request, signal);
  if (liveView !== undefined) return `"result":${JSON.stringify(liveView)}`;

  const json = await explorer.read(request, signal, onProgress);
  if (json === undefined) return undefined;
  return `"result":${json},"asOf":${JSON.stringify(await explorer.asOf())}`;
}

/** Returns whether the files, a server or the operating system caused an error, and not a bug. */
function isExpectedError(error: unknown): boolean {
  const isSystemError = error instanceof Error && "syscall" in error;
  return (
    isSystemError ||
    error instanceof CodedError ||
    error instanceof NoLogError ||
    error instanceof RpcError
  );
}

/** Writes the lines of one response. The status 200 is sent only with the first line. */
class LineWriter {
  readonly #response: ServerResponse;
  #lastProgressAt = -Infinity;

  constructor(response: ServerResponse) {
    this.#response = response;
  }

  readonly onProgress: OnProgress = (step, done, total) => {
    const now = monotonicNow();
    if (now - this.#lastProgressAt < PROGRESS_INTERVAL_MS) return;
    this.#lastProgressAt = now;
    this.#write({ kind: "progress", step, done, total });
  };

  /** Writes the current warnings, unless there has never been a warning. */
  writeWarnings(warnings: WarningsView): void {
    if (warnings.version > 0) this.#write({ kind: "warnings", warnings });
  }

  /** @param resultFields what `readResultFields` has returned */
  endWithResult(resultFields: string): void {
    this.#writeHeadOnce();
    this.#response.end(`{"kind":"result",${resultFields},"now":${wallNow()}}\n`);
  }

  endWithError(message: string): void {
    this.#write({ kind: "error", message });
    this.#response.end();
  }

  #write(line: ResponseLine<never>): void {
    this.#writeHeadOnce();
    this.#response.write(`${JSON.stringify(line)}\n`);
  }

  #writeHeadOnce(): void {
    if (this.#response.headersSent) return;
    this.#response.writeHead(200, { "content-type": "application/x-ndjson; charset=utf-8" });
  }
}
