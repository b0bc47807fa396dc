/**
 * Removes leftover unix sockets: the file of a killed process prevents the next one from listening
 * there.
 */
import { stat, unlink } from "node:fs/promises";
import { connect } from "node:net";

/**
 * Removes a unix socket on which nobody listens, and returns whether it did. A socket in use, or
 * any other file, is kept.
 */
export async function removeStaleSocket(path: string): Promise<boolean> {
  if (!(await isConnectionRefused(path))) return false;
  if (!(await stat(path)).isSocket()) return false;
  await unlink(path);
  return true;
}

function isConnectionRefused(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = connect({ path });
    probe.once("connect", () => {
      probe.destroy();
      resolve(false);
    });
    probe.once("error", ({ code }: NodeJS.ErrnoException) => resolve(code === "ECONNREFUSED"));
  });
}
