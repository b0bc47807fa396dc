/**
 * A ticket is an address that redirects a single request to the web page of `walnut open`, whose
 * own address contains a secret.
 *
 * `walnut open --browser` passes an address to the browser as an argument. All users of a machine
 * can read a process's arguments for as long as it runs, so that address must not contain the
 * page's secret. Another user could also use the ticket before the browser does. So on Linux, the
 * request must come from a process of this user.
 */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import type { Socket } from "node:net";

const TICKET_BYTES = 24;
const ROOT_UID = 0;

/** Linux lists all TCP sockets in these files. An IPv6 socket can connect to 127.0.0.1, too. */
const SOCKET_TABLE_PATHS = ["/proc/net/tcp", "/proc/net/tcp6"];
/** The columns of those files. */
const COLUMNS = { localAddress: 1, remoteAddress: 2, uid: 7 } as const;

export class Ticket {
  readonly path = `/once-${randomBytes(TICKET_BYTES).toString("base64url")}`;
  #isUsed = false;

  /**
   * Returns whether the request on this connection is admitted. A rejected request does not use the
   * ticket up.
   */
  use(socket: Socket): boolean {
    if (this.#isUsed || isFromAnotherUser(socket)) return false;
    this.#isUsed = true;
    return true;
  }
}

/**
 * Returns whether the kernel says that the client's end of a connection belongs to another user.
 *
 * Root is admitted, because it can read the secret anyway. So is a client that the kernel does not
 * list, such as a browser on Windows that connects to WSL.
 */
function isFromAnotherUser({ localPort = 0, remotePort = 0 }: Socket): boolean {
  const admittedUids = [ROOT_UID, process.geteuid?.()];
  return SOCKET_TABLE_PATHS.flatMap(readSocketTable).some((row) => {
    const isClientEnd =
      portOf(row[COLUMNS.localAddress]) === remotePort &&
      portOf(row[COLUMNS.remoteAddress]) === localPort;
    return isClientEnd && !admittedUids.includes(Number(row[COLUMNS.uid]));
  });
}

/** Returns the port of an address such as `0100007F:1F90`, or NaN if the text is no address. */
function portOf(address = ""): number {
  return Number.parseInt(address.split(":")[1] ?? "", 16);
}

/** Returns the columns of each line of the file. */
function readSocketTable(path: string): string[][] {
  try {
    const lines = readFileSync(path, "latin1").split("\n");
    return lines.map((line) => line.trim().split(/\s+/));
  } catch {
    // The system is not Linux, or has no IPv6.
    return [];
  }
}
