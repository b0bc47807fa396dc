/**
 * The interface through which large tables of numbers and bytes get their memory. The memory may
 * belong to the process, or be mapped from a file.
 */

/**
 * How a block of memory is written. A `sequential` block is filled from front to back, and then
 * rarely changes. A `scattered` block keeps changing at random offsets, as a hash table does. If a
 * scattered block were mapped from a file, the kernel would write its pages to the disk again and
 * again.
 */
type WritePattern = "sequential" | "scattered";

/** Returns memory that is filled with zeros. The pattern is `sequential` by default. */
export type Allocate = (bytes: number, pattern?: WritePattern) => ArrayBuffer;

/** Allocates ordinary memory of the process. */
export const allocateInMemory: Allocate = (bytes) => new ArrayBuffer(bytes);
