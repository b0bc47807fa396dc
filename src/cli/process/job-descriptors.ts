/**
 * Passes file descriptors on to a job, which is the program that `lock` or `watch` runs. The job
 * gets the descriptors that this process was started with, such as `3<key.pem`. Node would pass
 * only the standard streams.
 */
import { IS_NODE } from "../../base/platform/node/runtime.ts";
import { inheritedDescriptors } from "./inherited-descriptors.ts";

/** The descriptors above standard error that this process was started with. */
let extraDescriptors: readonly number[] = [];

/**
 * Records the inherited descriptors. Call it before anything is opened. It works only on Linux,
 * because elsewhere they cannot be told from Node's own descriptors.
 */
export function noteInheritedDescriptors(): void {
  if (IS_NODE && process.platform === "linux") extraDescriptors = inheritedDescriptors();
}

/** Whether a job gets the standard input of this process. */
export type JobInput = "inherit" | "ignore";

/** Returns the option `stdio` of `spawn` for a job. Each descriptor keeps its number. */
export function stdioOfJob(input: JobInput): (number | "ignore")[] {
  const passedDescriptors = new Set([1, 2, ...extraDescriptors]);
  if (input === "inherit") passedDescriptors.add(0);

  const length = Math.max(...passedDescriptors) + 1;
  return Array.from({ length }, (_, fd) => (passedDescriptors.has(fd) ? fd : "ignore"));
}
