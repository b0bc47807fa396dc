/** Opens the outputs that `--log-outputs` names: standard streams, systemd's journal, and files. */
import { closeSync, existsSync, openSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { BufferedSink } from "./buffered-sink.ts";
import { isStderrJournal, JOURNAL_OUTPUT, PRIORITY_PREFIXES } from "./journal.ts";
import type { LineSink } from "./line-sink.ts";
import { type LogRotation, RotatingFile } from "./rotating-file.ts";
import {
  maybeSharedDescriptor,
  type SharedDescriptor,
  writeUnlessFull,
} from "../shared-descriptor.ts";

const STDOUT = 1;
const STDERR = 2;
const JOURNAL_SOCKET = "/run/systemd/journal/socket";

/** A descriptor of this process, or the path of a file. */
type Destination = number | string;

/**
 * The result of `maybeSharedDescriptor` for each standard stream. A program may start any number of
 * members, and each `SharedDescriptor` may open a descriptor of its own, so all logs share them.
 */
const sharedDescriptors = new Map<number, SharedDescriptor | undefined>();

/**
 * Opens a sink for each distinct output.
 *
 * @throws Error if a file cannot be opened, or if the journal is named but does not exist
 */
export function openSinks(
  outputs: readonly string[],
  rotation: LogRotation | undefined,
): LineSink[] {
  const destinations = new Set(outputs.map(destinationOf));
  const openSink = (destination: Destination): LineSink => {
    if (typeof destination === "string") return openFileSink(destination, rotation);
    const sink = openStreamSink(destination);
    const isJournal =
      destination === STDERR && outputs.includes(JOURNAL_OUTPUT) && isStderrJournal();
    return isJournal ? withPriorities(sink) : sink;
  };

  const sinks: LineSink[] = [];
  try {
    for (const destination of destinations) sinks.push(openSink(destination));
  } catch (error) {
    for (const sink of sinks) sink.close?.();
    throw error;
  }
  return sinks;
}

/**
 * Opens standard error for a start that fails early. `--log-outputs` may be unknown then, so the
 * journal always gets priorities.
 */
export function openEarlySink(): LineSink {
  const sink = openStreamSink(STDERR);
  return isStderrJournal() ? withPriorities(sink) : sink;
}

function destinationOf(output: string): Destination {
  switch (output) {
    case "stderr":
    case "default":
      return STDERR;
    case "stdout":
      return STDOUT;
    case JOURNAL_OUTPUT:
      if (!existsSync(JOURNAL_SOCKET)) {
        throw new Error(`there is no journal: ${JOURNAL_SOCKET} is missing`);
      }
      return STDERR;
    default:
      return output.startsWith("file://") ? fileURLToPath(output) : output;
  }
}

function openStreamSink(fd: number): LineSink {
  const shared = sharedDescriptors.getOrInsertComputed(fd, maybeSharedDescriptor);
  if (shared === undefined) return new BufferedSink((bytes) => writeUnlessFull(fd, bytes));
  return new BufferedSink((bytes) => shared.write(bytes));
}

/**
 * Opens the file at once, so that an invalid path is an error at startup, and not at the first
 * line.
 */
function openFileSink(path: string, rotation: LogRotation | undefined): LineSink {
  if (rotation !== undefined) return new RotatingFile(path, rotation);
  const fd = openSync(path, "a");
  let isOpen = true;
  // The system reuses the number of a closed descriptor, so a late line could land in any file.
  const sink = new BufferedSink((bytes) => (isOpen ? writeUnlessFull(fd, bytes) : bytes.length));
  return {
    write: (line) => sink.write(line),
    close: () => {
      if (isOpen) closeSync(fd);
      isOpen = false;
    },
  };
}

function withPriorities(sink: LineSink): LineSink {
  return { write: (line) => sink.write(line), prefixes: PRIORITY_PREFIXES };
}
