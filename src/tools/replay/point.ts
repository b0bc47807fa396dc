/** The point that a user names: an index (`1234` or `index:1234`), a revision (`rev:880`), `end`, or a time. */
import type { ReplayTarget } from "./replay.js";

export type NamedPoint =
  | { readonly kind: "target"; readonly target: ReplayTarget }
  /** Everything that is committed. */
  | { readonly kind: "end" }
  /** Anything else may be a time. It has to be turned into the index of the last entry before it. */
  | { readonly kind: "time"; readonly text: string };

const TARGET = /^(?:(index|revision|rev)[:=])?(\d+)$/;

export function parsePoint(text: string): NamedPoint {
  if (text === "end") return { kind: "end" };
  const match = TARGET.exec(text);
  const number = Number(match?.[2]);
  if (match === null || !Number.isSafeInteger(number)) return { kind: "time", text };
  return { kind: "target", target: match[1]?.startsWith("r") === true ? { revision: number } : { index: number } };
}
