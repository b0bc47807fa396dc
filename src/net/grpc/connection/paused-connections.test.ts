import assert from "node:assert/strict";
import test from "node:test";
import { PausedConnections } from "./paused-connections.ts";

/**
 * Established connections have capital letters. Returns a function that runs a time slice that
 * suffices for some of them, and names those that were resumed.
 */
function paused(names: string, pausesAgain = ""): (capacity: number) => string {
  const connections = new PausedConnections();
  let resumed = "";
  const add = (name: string): void =>
    connections.add({
      isEstablished: name === name.toUpperCase(),
      resume() {
        resumed += name;
        if (pausesAgain.includes(name)) add(name);
      },
    });
  for (const name of names) add(name);
  return (capacity) => {
    resumed = "";
    connections.resumeUntil(() => resumed.length >= capacity);
    return resumed;
  };
}

test("established connections do not wait behind a crowd of new ones", () => {
  const runSlice = paused("abcdeAB");
  assert.deepEqual([runSlice(3), runSlice(9), runSlice(9)], ["AaB", "bcde", ""]);
});

test("a connection that fills each slice does not keep new ones out, and is resumed once in a slice", () => {
  const runSlice = paused("Aab", "A");
  assert.deepEqual(
    [runSlice(1), runSlice(1), runSlice(1), runSlice(9), runSlice(9)],
    ["A", "a", "A", "bA", "A"],
  );
});
