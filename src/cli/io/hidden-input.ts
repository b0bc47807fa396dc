/**
 * Reads standard input, and hides what is typed at a terminal while a command asks for a password.
 *
 * Node can turn off the echo only through raw mode, which also turns off line editing. So this file
 * calls `stty` instead. Windows has no `stty`: there it uses raw mode, and edits the line itself.
 */
import { spawnSync } from "node:child_process";
import { ReadStream } from "node:fs";

const CTRL_C = "\x03";
const BACKSPACES = new Set(["\b", "\x7f"]);

/** Whether `standardInput` has been called. Node creates `process.stdin` only at its first use. */
let isInputUsed = false;

/** Turns the terminal's echo on or off. It has no effect if standard input is not a terminal. */
export function setEcho(isShown: boolean): void {
  if (!process.stdin.isTTY) return;
  if (process.platform === "win32") {
    process.stdin.setRawMode(!isShown);
  } else {
    spawnSync("stty", [isShown ? "echo" : "-echo"], { stdio: "inherit" });
  }
}

/** Returns the chunks of standard input. A terminal delivers whole lines, even without its echo. */
export function standardInput(): AsyncIterable<Uint8Array> {
  isInputUsed = true;
  // A file must stay open after the iteration, for the reason given at `closeStandardInput`.
  if (process.stdin instanceof ReadStream) {
    return process.stdin.iterator({ destroyOnReturn: false });
  }

  const isWindowsTerminal = process.platform === "win32" && process.stdin.isTTY;
  return isWindowsTerminal ? editedLines(process.stdin, () => process.stdin.isRaw) : process.stdin;
}

/**
 * Stops reading a pipe or a terminal, which would keep the process alive until its writer closes
 * it. A file stays open: Node would really close descriptor 0, and the next pipe would get that
 * number.
 */
export function closeStandardInput(): void {
  if (isInputUsed && !(process.stdin instanceof ReadStream)) process.stdin.destroy();
}

/**
 * Edits lines in place of a terminal that is in raw mode: Enter ends a line, Backspace removes a
 * character, and Ctrl-C ends the input. Outside raw mode, the chunks pass unchanged.
 */
export async function* editedLines(
  chunks: AsyncIterable<Uint8Array>,
  isRaw: () => boolean,
): AsyncGenerator<Uint8Array> {
  const decoder = new TextDecoder();
  let characters: string[] = [];
  for await (const chunk of chunks) {
    if (!isRaw()) {
      yield chunk;
      continue;
    }

    for (const key of decoder.decode(chunk, { stream: true })) {
      if (key === CTRL_C) return;
      if (key === "\r") {
        yield Buffer.from(`${characters.join("")}\n`);
        characters = [];
      } else if (BACKSPACES.has(key)) {
        characters.pop();
      } else {
        characters.push(key);
      }
    }
  }
}
