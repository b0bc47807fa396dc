/**
 * Profiles of this process, for `--enable-pprof`. The paths are etcd's, but the formats are V8's.
 * The panels "Performance" and "Memory" of Chrome's developer tools can open them.
 *
 *     /debug/pprof/                      list of profiles
 *     /debug/pprof/profile?seconds=30    CPU profile                   .cpuprofile
 *     /debug/pprof/heap?seconds=30       allocations that are in use   .heapprofile
 *
 * Both profiles are sampled, so the member keeps serving, a few percent slower. Full heap snapshots
 * are not offered, because they would block the event loop for seconds.
 */
import { Session } from "node:inspector/promises";
import { describeError } from "../../base/errors.ts";
import { type HttpAnswer, type HttpRequest, plainAnswer } from "../../net/http/messages.ts";
import type { HttpHandler } from "../../net/http/server.ts";
import { setTimeout } from "../../base/platform/node/real-time.ts";

const SECONDS_DEFAULT = 30;
const SECONDS_MAX = 300;
/** The average number of allocated bytes between two heap samples. This is V8's default. */
const HEAP_SAMPLING_BYTES = 32_768;

const INDEX_TEXT = `profiles of this process, in V8's formats:

/debug/pprof/profile?seconds=30   CPU profile (.cpuprofile)
/debug/pprof/heap?seconds=30      allocations that are in use (.heapprofile)`;

/** Records a profile for the given time, and resolves to an object that can be sent as JSON. */
type Recorder = (session: Session, durationMs: number) => Promise<unknown>;

/** Returns the handlers by path. Together they record only one profile at a time. */
export function profileEndpoints(): ReadonlyMap<string, HttpHandler> {
  let isRecording = false;

  async function serveProfile(
    request: HttpRequest,
    fileName: string,
    record: Recorder,
  ): Promise<HttpAnswer> {
    const seconds = maybeSeconds(request);
    if (seconds === undefined) {
      return plainAnswer(400, `seconds must be a number from 1 to ${SECONDS_MAX}`);
    }
    if (isRecording) {
      return plainAnswer(503, "another profile is being recorded: retry when it is done");
    }

    isRecording = true;
    try {
      return await profileResponse(fileName, record, seconds * 1000);
    } finally {
      isRecording = false;
    }
  }

  const index: HttpHandler = () => plainAnswer(200, INDEX_TEXT);
  const cpu: HttpHandler = (request) => serveProfile(request, "walnut.cpuprofile", recordCpu);
  const heap: HttpHandler = (request) => serveProfile(request, "walnut.heapprofile", recordHeap);
  return new Map([
    ["/debug/pprof", index],
    ["/debug/pprof/", index],
    ["/debug/pprof/profile", cpu],
    ["/debug/pprof/heap", heap],
  ]);
}

/** Records a profile, and returns it as a file to download. A failure becomes the status 500. */
async function profileResponse(
  fileName: string,
  record: Recorder,
  durationMs: number,
): Promise<HttpAnswer> {
  const session = new Session();
  try {
    session.connect();
    const body = JSON.stringify(await record(session, durationMs));
    const headers = {
      "content-type": "application/json",
      "content-disposition": `attachment; filename="${fileName}"`,
    };
    return { status: 200, headers, body };
  } catch (error) {
    return plainAnswer(500, `cannot record a profile: ${describeError(error)}`);
  } finally {
    session.disconnect();
  }
}

async function recordCpu(session: Session, durationMs: number): Promise<unknown> {
  await session.post("Profiler.enable");
  await session.post("Profiler.start");
  await wait(durationMs);
  const { profile } = await session.post("Profiler.stop");
  return profile;
}

async function recordHeap(session: Session, durationMs: number): Promise<unknown> {
  await session.post("HeapProfiler.enable");
  await session.post("HeapProfiler.startSampling", { samplingInterval: HEAP_SAMPLING_BYTES });
  await wait(durationMs);
  const { profile } = await session.post("HeapProfiler.stopSampling");
  return profile;
}

/** Resolves after a delay. The timer does not keep the process alive. */
function wait(delayMs: number): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  setTimeout(resolve, delayMs).unref();
  return promise;
}

/** Returns the duration that the query asks for, or the default. Returns undefined if it is invalid. */
function maybeSeconds({ query }: HttpRequest): number | undefined {
  const text = query.get("seconds");
  if (text === null) return SECONDS_DEFAULT;
  const seconds = Number(text);
  const isValid = Number.isInteger(seconds) && seconds >= 1 && seconds <= SECONDS_MAX;
  return isValid ? seconds : undefined;
}
