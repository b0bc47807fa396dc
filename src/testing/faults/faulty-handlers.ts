/**
 * Injects faults into gRPC calls, by wrapping the handlers between the client port and the member.
 * A call can be delayed, be rejected before it has an effect, or lose its response after its
 * effect.
 *
 * This file handles unary and server-streaming calls, and `faulty-streams.ts` handles bidirectional
 * streams. A fault also applies to streams that were opened before it.
 */
import { PROBE_METADATA } from "../../client/members/probe.ts";
import type { Call, Handler, MessageInParts, UnaryCall } from "../../net/grpc/handler.ts";
import { overriding } from "../overriding.ts";
import type { Delays } from "../time/delays.ts";
import { type ActiveFaults, connectionBrokenError, type FaultEffect } from "./active-faults.ts";
import { serveBidirectional } from "./faulty-streams.ts";

/** The function that handles calls of one kind. */
type Handle<Kind> = Extract<Handler, { kind: Kind }>["handle"];

/** Wraps the handler of the method at `path`, so that `faults` affect its calls. */
export function withFaults(faults: ActiveFaults, path: string, handler: Handler): Handler {
  switch (handler.kind) {
    case "unary":
      return {
        ...handler,
        kind: "unary",
        handle: (request, call) => serveUnary(faults, path, handler.handle, request, call),
      };
    case "serverStreaming":
      return {
        ...handler,
        kind: "serverStreaming",
        handle: (request, call) => serveServerStream(faults, path, handler.handle, request, call),
      };
    case "bidirectional":
      return {
        kind: "bidirectional",
        handle: (stream, call) => serveBidirectional(faults, path, handler.handle, stream, call),
      };
  }
}

function serveUnary(
  faults: ActiveFaults,
  path: string,
  handle: Handle<"unary">,
  request: Uint8Array,
  call: UnaryCall,
): ReturnType<Handle<"unary">> {
  // Walnut's client probes members by itself. Such a call must not use up a fault of the test.
  const isProbe = call.metadata(PROBE_METADATA) !== undefined;
  const effect = isProbe ? undefined : faults.takeEffect(path);
  if (effect === undefined) return handle(request, call);

  const breakConnection = (): void => call.fail(connectionBrokenError());
  switch (effect.kind) {
    case "reject":
      throw effect.error;

    case "delay": {
      // The request's bytes are reused after this event loop iteration.
      const requestCopy = Uint8Array.from(request);
      // As on a slow network, the member does not learn in time that the caller has given up.
      const delayedCall = overriding(call, { isAbandoned: false });
      faults.delays.add(
        effect.ms,
        () => runUnary(handle, requestCopy, delayedCall),
        breakConnection,
      );
      return undefined;
    }

    case "lose-response": {
      const loseLargeResponse = (response: MessageInParts): void => {
        response.room?.release();
        breakConnection();
      };
      const callWithoutResponse = overriding(call, {
        answer: breakConnection,
        answerInParts: loseLargeResponse,
      });
      runUnary(handle, request, callWithoutResponse);
      return undefined;
    }
  }
}

/**
 * Runs a unary handler in place of the gRPC server, and completes `call` with its result. A handler
 * that returns undefined completes the call itself.
 */
function runUnary(handle: Handle<"unary">, request: Uint8Array, call: UnaryCall): void {
  try {
    const result = handle(request, call);
    if (result === undefined) return;
    Promise.resolve(result).then(
      (bytes) => call.answer(bytes),
      (error: unknown) => call.fail(error),
    );
  } catch (error) {
    call.fail(error);
  }
}

/**
 * Serves a call that has many responses. A fault that is on when the call starts affects the call
 * once, as a whole. A fault that begins later affects each further response.
 */
async function* serveServerStream(
  faults: ActiveFaults,
  path: string,
  handle: Handle<"serverStreaming">,
  request: Uint8Array,
  call: Call,
): AsyncGenerator<Uint8Array | MessageInParts> {
  // 1. Delay or reject the whole call. A lost response takes effect only at its end.
  const effectsAtStart = faults.effects;
  const effectOnCall = faults.takeEffect(path);
  if (effectOnCall?.kind !== "lose-response") await delayOrThrow(faults.delays, effectOnCall);

  // 2. Let a later fault end the call. The handler may be waiting for its next response then, so it
  //    gets a signal that this fault aborts too.
  const handlerAbort = new AbortController();
  const forwardAbort = (): void => handlerAbort.abort(call.signal.reason);
  if (call.signal.aborted) forwardAbort();
  call.signal.addEventListener("abort", forwardAbort, { once: true });
  let rejection: Error | undefined;
  const removeStream = faults.addStream(path, (error) => {
    rejection = error;
    handlerAbort.abort(error);
  });

  // 3. Pass the responses on.
  const isLaterFault = (effect: FaultEffect): boolean => !effectsAtStart.includes(effect);
  const abortableCall = overriding(call, { signal: handlerAbort.signal });
  try {
    for await (const response of handle(request, abortableCall)) {
      if (rejection !== undefined) break;
      await delayOrThrow(faults.delays, faults.takeEffect(path, isLaterFault));
      yield response;
    }
  } catch (error) {
    throw rejection ?? error;
  } finally {
    removeStream();
  }

  if (rejection !== undefined) throw rejection;
  if (effectOnCall?.kind === "lose-response") throw effectOnCall.error;
}

/** Waits if the effect is a delay, and throws the error of any other effect. */
async function delayOrThrow(delays: Delays, effect: FaultEffect | undefined): Promise<void> {
  if (effect === undefined) return;
  if (effect.kind !== "delay") throw effect.error;
  await new Promise<void>((resolve, reject) =>
    delays.add(effect.ms, resolve, () => reject(connectionBrokenError())),
  );
}
