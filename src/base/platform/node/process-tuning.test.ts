import assert from "node:assert/strict";
import test from "node:test";
import { unchangedMappings } from "./process-tuning.js";

test("only pages that the program's file can restore are dropped", () => {
  const mapping = (at: number, mode: string, file: string, changed = 0, swapped = 0): string =>
    `${at}000-${at + 1}000 ${mode} 00000000 fe:00 42    ${file}\nRss:  4 kB\nAnonymous:  ${changed} kB\nSwap:  ${swapped} kB\nVmFlags: rd\n`;
  const smaps = [
    mapping(1, "r-xp", "/my bin/walnut"),
    mapping(2, "r--p", "/my bin/walnut", 40),
    mapping(3, "r--p", "/my bin/walnut", 0, 40),
    mapping(4, "rw-p", "/my bin/walnut"),
    mapping(5, "r--p", ""),
    mapping(6, "r--p", "/my bin/walnut"),
  ];
  assert.deepEqual(unchangedMappings(smaps.join(""), "/my bin/walnut"), [
    [0x1000n, 0x2000n],
    [0x6000n, 0x7000n],
  ]);
});
