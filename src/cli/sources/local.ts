/** The files that a command reads. */
import type { Source } from "../../tools/inspect/source.js";

/** A source on this machine. For a backup it is an archive whose `given` is the URL, and the optional fields are set. */
export interface Local {
  readonly source: Source;
  readonly folder?: string;
  readonly timeline?: number;
  /** A part of a `LogSource`. */
  readonly members?: { readonly membersDb?: string };
  /** Whether damage has kept entries out of the log. A note has said so. */
  readonly hasGap: boolean;
  /** Replaces the paths of temporary files in a message. */
  readonly shown: (text: string) => string;
}
