/**
 * A progress bar for work that reads a large file several times, such as a restore. The bar counts
 * the bytes that are read from the disk, so the work needs no callback for its progress.
 */
import type { Disk, DiskFile, OpenMode } from "../../base/platform/disk.ts";
import { NodeDisk } from "../../base/platform/node/disk.ts";
import { mebibytes } from "../../base/units.ts";
import { type Bar, openBar } from "./progress.ts";

/** The bar moves whenever this many more bytes were read. So a small file gets no bar. */
const STEP_BYTES = mebibytes(4);

/** The total is only an estimate, so the bar stops at this share until the work ends. */
const SHARE_MAX = 0.99;

/** Receives the bytes that were read so far, and the size of the largest file. */
type ProgressListener = (bytesRead: number, largestFileBytes: number) => void;

/**
 * Runs `work` with a disk whose reads move a bar. Without a terminal, `work` gets a plain disk.
 *
 * @param passes how many times `work` usually reads its database, or a copy of it. If it reads
 *   more, the bar waits just before its end
 */
export async function withReadingBar<Value>(
  title: string,
  passes: number,
  work: (disk: Disk) => Promise<Value>,
): Promise<Value> {
  let bar: Bar | undefined;
  const showProgress: ProgressListener = (bytesRead, largestFileBytes) => {
    const totalBytes = passes * largestFileBytes;
    bar ??= openBar(title);
    bar?.show(Math.min(bytesRead, SHARE_MAX * totalBytes), totalBytes);
  };
  try {
    return await work(process.stderr.isTTY ? new CountingDisk(showProgress) : new NodeDisk());
  } finally {
    bar?.close();
  }
}

/**
 * A disk that counts the bytes that are read from all files except WAL segments. The largest of
 * these files is taken to be the database.
 */
class CountingDisk extends NodeDisk {
  readonly #onProgress: ProgressListener;
  #largestFileBytes = 0;
  #bytesRead = 0;
  /** The value of `#bytesRead` at the last call of `#onProgress`. */
  #bytesReported = 0;

  constructor(onProgress: ProgressListener) {
    super();
    this.#onProgress = onProgress;
  }

  override async open(path: string, mode: OpenMode): Promise<DiskFile> {
    const file = await super.open(path, mode);
    if (path.endsWith(".wal")) return file;
    this.#largestFileBytes = Math.max(this.#largestFileBytes, await file.size());

    const read = file.read.bind(file);
    const readNow = file.readNow.bind(file);
    const readCached = file.readCached?.bind(file);
    file.read = async (into, offset) => this.#countRead(await read(into, offset));
    file.readNow = (into, offset) => this.#countRead(readNow(into, offset));
    file.readCached = (into, offset) => this.#countRead(readCached?.(into, offset));
    return file;
  }

  /** Adds the result of one read to the count, and returns that result unchanged. */
  #countRead<ByteCount extends number | undefined>(byteCount: ByteCount): ByteCount {
    this.#bytesRead += byteCount ?? 0;
    if (this.#bytesRead >= this.#bytesReported + STEP_BYTES) {
      this.#bytesReported = this.#bytesRead;
      this.#onProgress(this.#bytesRead, this.#largestFileBytes);
    }
    return byteCount;
  }
}
