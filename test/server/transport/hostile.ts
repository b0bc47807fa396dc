/** Runs hostile scripts against a port. */
import net from "node:net";
import { ErrorCode, PREFACE } from "../../../src/net/http2/frames.ts";
import {
  FrameReader,
  joined,
  settings,
  settingsAck,
} from "../../../src/net/http2/test-support/peer.ts";
import { countFrames, type HostileScript, type Verdict } from "./hostile-table.ts";

const GREETING = joined(PREFACE, settings(), settingsAck);

/**
 * Time after which a connection is closed by the client if the server neither ends it nor reads:
 * short if the script expects it, longer on a busy machine.
 */
const STUCK_MS = 1_000;
const SLOW_MS = 15_000;

export interface Attack {
  readonly frames: number;
  /** `open` if all frames were sent, or the server stopped reading. */
  readonly verdict: Verdict;
}

/**
 * Whether a script ended as expected. A client that continues to send may miss a GOAWAY, because
 * the reset of the socket arrives first.
 */
export function endsAs(script: HostileScript, verdict: Verdict): boolean {
  return verdict === script.verdict || (verdict === "closed" && script.verdict !== "open");
}

/**
 * Runs a script until the server ends it or the number of frames is reached. @param waitMs how long
 * to wait when the script sends nothing
 */
export async function attack(
  port: number,
  script: HostileScript,
  framesMax: number,
  waitMs: number,
): Promise<Attack> {
  const socket = net.connect({ port, host: "127.0.0.1", noDelay: true });
  const reader = new FrameReader();
  let goaway: Verdict | undefined;
  let closed = false;
  const ended = new Promise<void>((resolve) => {
    socket.on("close", () => {
      closed = true;
      resolve();
    });
  });
  socket.on("error", () => undefined);
  let isHttp2 = true;
  if (script.neverReads === undefined) {
    socket.on("data", (bytes: Uint8Array) => {
      if (bytes[0] === 0x48) isHttp2 = false; // "HTTP/1.1 400"
      if (!isHttp2) return;
      for (const answer of reader.read(bytes)) {
        if (answer.kind === "goaway") goaway = nameOf(answer.code);
      }
    });
  }
  const written = (bytes: Uint8Array): Promise<boolean> =>
    new Promise((resolve) => {
      if (closed) return resolve(false);
      const timer = setTimeout(() => resolve(false), mayStall ? STUCK_MS : SLOW_MS);
      socket.write(bytes, (error) => {
        clearTimeout(timer);
        resolve(error === null || error === undefined);
      });
    });
  const mayStall = script.neverReads !== undefined && script.verdict === "open";
  let frames = 0;
  let paused = false;
  await written(script.first ?? GREETING);
  for (const piece of script.pieces()) {
    paused = piece.length === 0;
    if (closed || paused || frames >= framesMax || !(await written(piece))) break;
    frames += countFrames(piece);
    // Lets the server's bytes arrive.
    if (frames % 4_000 < 400) await new Promise((resolve) => void setImmediate(resolve));
    if (goaway !== undefined) break;
  }
  // A server that ends the connection does so soon; otherwise wait as long as its timeouts.
  const lingerMs = paused || script.verdict !== "open" ? waitMs : 50;
  if (script.neverReads !== undefined && script.verdict !== "open") socket.resume();
  await Promise.race([ended, pause(lingerMs)]);
  const verdict = goaway ?? (closed ? "closed" : "open");
  socket.destroy();
  if (!closed) await ended;
  return { frames: Math.max(1, frames), verdict };
}

const pause = (ms: number): Promise<void> =>
  new Promise((resolve) => void setTimeout(resolve, ms).unref());

const nameOf = (code: number): Verdict =>
  (Object.entries(ErrorCode).find(([, value]) => value === code)?.[0] ?? "closed") as Verdict;
