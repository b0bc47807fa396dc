/**
 * Loaded before a program with `--import`: blocks its thread for as many milliseconds as a message
 * says, without using the processor, and answers.
 */
process.on("message", (ms: number) => {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
  process.send!("running again");
});
