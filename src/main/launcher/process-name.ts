/**
 * Sets the name by which `pgrep`, `top` and `start-stop-daemon --name` know the process on Linux.
 * Otherwise it has the name that Node gives to its main thread. `process.title` is not used,
 * because it would also overwrite the arguments that `ps` shows.
 */
import { writeFileSync } from "node:fs";
import { basename } from "node:path";

/**
 * Names the process after its program. Linux keeps the first 15 bytes of the name.
 *
 * @param programPath the path by which the process was started
 */
export function nameProcess(programPath: string): void {
  if (process.platform !== "linux") return;
  try {
    // `/proc/self/comm` would not do: it belongs to root in a process that has gained a capability.
    writeFileSync("/proc/thread-self/comm", basename(programPath));
  } catch {
    // A sandbox may have no writable `/proc`. The process then keeps Node's name.
  }
}
