/**
 * What users meet besides the throughput of a warm server: new processes, the calls of Kubernetes, and clusters of three. Walnut and etcd
 * take turns in each round. `npm run bench -- --against etcd`.
 */
import { reference, type ServerBinary, walnut } from "../../test/support/binaries.js";
import type { LoadGenerator } from "../load/generator.js";
import { measureKeepAlives, measureObjects, measureWarmPuts, measureWritten, measureYoungPuts } from "./one-member.js";
import { type Figures, ROWS, rowText } from "./rows.js";
import { countClusterMessages, measureClusterObjects, measureLeaderKill, measureProgress } from "./three-members.js";

async function measure(binary: ServerBinary, generator: LoadGenerator): Promise<Figures> {
  const kill = await measureLeaderKill(binary);
  return {
    ...(await measureObjects(binary)),
    youngP99: await measureYoungPuts(binary),
    warmPuts: await measureWarmPuts(binary, generator),
    keepAlives: await measureKeepAlives(binary),
    writtenMegabytes: await measureWritten(binary, generator),
    cluster: await measureClusterObjects(binary),
    messages: await countClusterMessages(binary),
    kill,
    progressPuts: await measureProgress(binary),
  };
}

/** Measures both servers and returns the table in Markdown. */
export async function compareEveryday(
  generator: LoadGenerator,
  rounds: number,
  report: (text: string) => void,
): Promise<string> {
  const sides = [reference(), walnut()].map((binary) => ({ binary, figures: [] as Figures[] }));
  // The client's code is compiled in these calls, and Walnut keeps its own compiled code.
  for (const { binary } of sides) await measureObjects(binary);
  for (let round = 0; round < rounds; round++) {
    for (const { binary, figures } of round % 2 === 0 ? sides : sides.toReversed()) {
      report(`round ${round + 1} of ${rounds}: ${binary.name}`);
      figures.push(await measure(binary, generator));
    }
  }
  const rows = ROWS.map((row) => rowText(row, sides[0]!.figures, sides[1]!.figures));
  const names = sides.map(({ binary }) => binary.name).join(" | ");
  return [`| | ${names} | ratio |`, "| --- | --- | --- | --- |", ...rows].join("\n");
}
