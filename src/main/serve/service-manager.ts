/**
 * Sends a notification to the service manager, like systemd's `sd_notify`.
 *
 * A notification is one datagram to the unix socket that the variable `NOTIFY_SOCKET` names. Node
 * has no unix datagram sockets, so this file calls the C library.
 */
import { cLibrary } from "../../base/platform/node/libc.ts";
import { setTimeout } from "../../base/platform/node/real-time.ts";

// These are the values of Linux.
const AF_UNIX = 1;
const SOCK_DGRAM = 2;
const SOCK_CLOEXEC = 0x80000;
const MSG_DONTWAIT = 0x40;
const MSG_NOSIGNAL = 0x4000;

/** The size of `sun_path`, the field of a socket address that holds the name. */
const SUN_PATH_BYTES = 108;

/** The pause before another attempt, while the queue of the socket is full. */
const RETRY_MS = 20;

/** The functions of the C library that send a datagram. Each returns -1 if it fails. */
interface SocketCalls {
  readonly socket: (domain: number, type: number, protocol: number) => number;
  readonly close: (fd: number) => number;
  readonly sendTo: (
    fd: number,
    data: Uint8Array,
    dataLength: number,
    flags: number,
    address: Uint8Array,
    addressLength: number,
  ) => number;
}

/**
 * Sends `state`, such as `READY=1`, to a socket. Waits while the queue of the socket is full.
 *
 * @param address a path, or `@` and the name of an abstract socket
 * @throws Error that names the system call and its error
 */
export async function notifyServiceManager(address: string, state: string): Promise<void> {
  const { errorName } = cLibrary();
  const { socket, close, sendTo } = declareSocketCalls();
  const target = encodeSocketAddress(address);
  const message = Buffer.from(state);

  const fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) throw new Error(`socket: ${errorName()}`);
  try {
    const flags = MSG_DONTWAIT | MSG_NOSIGNAL;
    for (;;) {
      const sentBytes = sendTo(fd, message, message.length, flags, target, target.length);
      if (sentBytes >= 0) return;

      const error = errorName();
      if (error === "EINTR") continue;
      if (error !== "EAGAIN") throw new Error(`sendto ${address}: ${error}`);
      await new Promise((wake) => void setTimeout(wake, RETRY_MS));
    }
  } finally {
    close(fd);
  }
}

function declareSocketCalls(): SocketCalls {
  const { declare } = cLibrary();
  return {
    socket: declare("int socket(int domain, int type, int protocol)"),
    close: declare("int close(int fd)"),
    sendTo: declare(
      "intptr_t sendto(int fd, const void *data, size_t size, int flags, const void *address, unsigned int length)",
    ),
  };
}

/**
 * Encodes a `struct sockaddr_un`: the address family in the machine's byte order, then the name. A
 * path ends with a zero byte. An abstract name begins with a zero byte instead.
 */
function encodeSocketAddress(address: string): Uint8Array {
  const isAbstract = address.startsWith("@");
  const name = Buffer.from(isAbstract ? `\0${address.slice(1)}` : `${address}\0`);
  if (name.length > SUN_PATH_BYTES) throw new Error(`the address ${address} is too long`);

  const family = new Uint8Array(Uint16Array.of(AF_UNIX).buffer);
  return Buffer.concat([family, name]);
}
