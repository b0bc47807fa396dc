/** Command lines of `watch`, and the events that they show. */
import type { Server } from "../support/servers.ts";
import type { CommandResult, CommandRun } from "./running-commands.ts";

/** The output without etcdctl's log and usage text, and without Walnut's hints. */
export function normalized({ stdout, stderr, code }: CommandResult): string {
  const errors = stderr
    .split("\n")
    .filter((text) => /^(Error|Invalid|watch was|command)/.test(text));
  return `exit ${code}\n${stdout}${errors.join("\n")}`;
}

/** Matches the complete last event: otherwise the command may be ended in the middle of its output. */
export const END = /end\n/;
const LAST: Readonly<Record<string, RegExp>> = {
  simple: END,
  json: /ZW5k.*\n/,
  fields: /"end"\n"Lease" : 0\n/,
  protobuf: /end/,
};
const printEvent =
  "echo $ETCD_WATCH_REVISION $ETCD_WATCH_EVENT_TYPE $ETCD_WATCH_KEY $ETCD_WATCH_VALUE";

export const WATCH_LINES: readonly CommandRun[] = [
  ...Object.entries(LAST).map(([format, until]): CommandRun => ({
    args: ["watch", "a", "--rev=2", "-w", format],
    until,
  })),
  ...Object.entries(LAST).map(([format, until]): CommandRun => ({
    args: ["watch", "", "--prefix", "--rev", "2", "--prev-kv", "-w", format],
    until,
  })),
  { args: ["watch", "a", "c", "--rev=2"], until: END },
  { args: ["watch", "--rev=2", "a", "--hex"], until: /\\x65\\x6e\\x64\n/ },
  { args: ["watch", "a", "--rev=2", "-w", "table"] },
  { args: ["watch", "a", "--rev=2", "--", "sh", "-c", printEvent], until: /"end"\n/ },
  { args: ["watch", "a", "--rev=2", "--", "false"] },
  {
    args: ["watch", "--rev=2", "--", "sh", "-c", printEvent],
    env: { ETCDCTL_WATCH_KEY: "a" },
    until: /"end"\n/,
  },
  {
    args: ["watch", "--rev=2"],
    env: { ETCDCTL_WATCH_KEY: "a", ETCDCTL_WATCH_RANGE_END: "c" },
    until: END,
  },
  { args: ["watch"] },
  { args: ["watch", "--rev=2"] },
  { args: ["watch", "a", "--"] },
  { args: ["watch", "a"], env: { ETCDCTL_WATCH_KEY: "b" } },
  { args: ["watch", "a"], env: { ETCDCTL_WATCH_RANGE_END: "b" } },
  { args: ["watch", "a", "b", "--prefix"] },
  { args: ["watch", "b", "a"] },
  { args: ["watch", "a", "--rev=1", "--prefix"], until: END },
  { args: ["watch", "-i"], input: ["watch a --rev=2"], keepInputOpen: true, until: END },
  {
    args: ["watch", "-i"],
    input: ["watch a --rev=2 -- sh -c 'echo x$ETCD_WATCH_VALUE'"],
    keepInputOpen: true,
    until: /x"end"\n/,
  },
  {
    args: ["watch", "-i"],
    input: ["watch a", "progress"],
    keepInputOpen: true,
    until: /progress notify: \d+\n/,
  },
  { args: ["watch", "-i"], input: ["", "get a", "watch", "watch a b --prefix"] },
  { args: ["watch", "-i"], input: ["watch a --nuts"] },
  { args: ["watch", "-i"], input: ["watch a --"] },
];

/** Writes the history that the lines watch. */
export async function writeWatchedKeys({ client }: Server): Promise<void> {
  await client.put("a", "1");
  await client.put("b", "2\u0007");
  await client.put("a", "3");
  await client.call("DeleteRange", { key: Buffer.from("a") });
  await client.put("a", "end");
}
