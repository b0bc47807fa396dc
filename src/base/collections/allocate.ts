/** Where large tables of numbers and bytes get their memory from. */

/** Returns memory that is filled with zeros. */
export type Allocate = (bytes: number) => ArrayBuffer;

/** The memory of the process. */
export const allocateInMemory: Allocate = (bytes) => new ArrayBuffer(bytes);
