/**
 * Protects `process.nextTick` from a test's fake timers while servers run.
 *
 * Node's sockets call `process.nextTick`, and would wait forever for a fake. Sinon replaces it by
 * default. Vitest does not, and Jest replaces it only for the test's own code.
 *
 * While any server runs, the property always returns Node's function. An assignment to it is only
 * remembered, and takes effect when the last server has stopped.
 */
import process from "node:process";

type NextTick = (run: (...values: unknown[]) => void, ...values: unknown[]) => void;

const realNextTick = readNextTick();
/** The number of servers and clusters that need the real function. */
let pinCount = 0;
/** The value that `process.nextTick` would have now without the pins. */
let assignedNextTick = realNextTick;

/** Pins Node's own `process.nextTick`. Call the returned function, once, to release the pin. */
export function pinNextTick(): () => void {
  pinCount++;
  if (pinCount === 1) {
    assignedNextTick = readNextTick();
    Object.defineProperty(process, "nextTick", {
      configurable: true,
      enumerable: true,
      get: () => realNextTick,
      set: (value: NextTick) => {
        assignedNextTick = value;
      },
    });
  }
  return releasePin;
}

function releasePin(): void {
  pinCount--;
  if (pinCount > 0) return;
  Object.defineProperty(process, "nextTick", {
    configurable: true,
    enumerable: true,
    writable: true,
    value: assignedNextTick,
  });
}

function readNextTick(): NextTick {
  return Reflect.get(process, "nextTick") as NextTick;
}
