/**
 * Shows the screens of `top` on the whole terminal, and restores the terminal when the process
 * exits or is told to stop.
 */
import { writeSync } from "node:fs";
import { writeOutput } from "../../../cli/io/output.ts";
import type { Line } from "./screen.ts";

/** Switches to the alternate screen, hides the cursor, and turns line wrapping off. */
const ENTER_FULL_SCREEN = "\x1b[?1049h\x1b[?25l\x1b[?7l";
const LEAVE_FULL_SCREEN = "\x1b[?7h\x1b[?25h\x1b[?1049l";
const CURSOR_HOME = "\x1b[H";
const ERASE_LINE = "\x1b[2K";
const ERASE_BELOW = "\x1b[J";
const REVERSE_VIDEO = "\x1b[7m";
const NORMAL_VIDEO = "\x1b[m";

/** The keys q, Ctrl-C and Ctrl-D. In raw mode, Ctrl-C arrives as a key instead of a signal. */
const QUIT_KEYS = ["q", "\x03", "\x04"];
const QUIT_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** Makes the lines for a size of the terminal. It is called again whenever that size changes. */
export type Screen = (width: number, height: number) => readonly Line[];

/**
 * Takes over the terminal until the user quits, which ends the process. Returns the function that
 * shows a screen.
 */
export function takeTerminal(): (screen: Screen) => void {
  process.once("exit", restoreTerminal);
  exitOnQuit();

  let currentScreen: Screen = () => [];
  process.stdout.on("resize", () => draw(currentScreen));
  writeOutput(ENTER_FULL_SCREEN);
  return (screen) => {
    currentScreen = screen;
    draw(screen);
  };
}

function draw(screen: Screen): void {
  const width = process.stdout.columns || 80;
  const height = process.stdout.rows || 24;
  const lines = screen(width, height).slice(0, height);

  // Each line is erased before it is written. Erasing after a full line would remove its last
  // character.
  const rows = lines.map(({ text, isHeading }) => {
    const styledText = isHeading ? REVERSE_VIDEO + text.padEnd(width) + NORMAL_VIDEO : text;
    return ERASE_LINE + styledText;
  });
  const eraseRest = lines.length < height ? `\r\n${ERASE_BELOW}` : "";
  writeOutput(CURSOR_HOME + rows.join("\r\n") + eraseRest);
}

/** Makes the quit keys and the stop signals end the process normally, so that `exit` is emitted. */
function exitOnQuit(): void {
  for (const signal of QUIT_SIGNALS) process.once(signal, () => process.exit(0));
  if (!process.stdin.isTTY) return;
  process.stdin.setRawMode(true).on("data", (keys) => {
    if (QUIT_KEYS.some((key) => keys.includes(key))) process.exit(0);
  });
}

function restoreTerminal(): void {
  if (process.stdout.writable) writeSync(process.stdout.fd, LEAVE_FULL_SCREEN);
  // Node resets raw mode by itself, but not if the process ends through `_exit`
  // (`cli/process/exit.ts`).
  if (process.stdin.isTTY && process.stdin.readable) process.stdin.setRawMode(false);
}
