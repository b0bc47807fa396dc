/** The command `compaction`, which discards the history of all keys before a revision. */
import { badArguments, CommandFailure, ExitCode } from "../../io/failure.ts";
import { quoteText, clampInteger, parseInteger64 } from "../../io/go-text.ts";
import type { Run } from "../../command/command.ts";

export const compaction: Run<{ physical?: boolean }> = async (
  { io, client },
  args,
  { physical },
) => {
  if (args.length !== 1) throw badArguments("compaction command needs 1 argument");
  const text = args[0]!;
  const revision = parseInteger64(text, 10);
  if (typeof revision === "string") {
    throw new CommandFailure(
      ExitCode.error,
      `strconv.ParseInt: parsing ${quoteText(text)}: invalid syntax`,
    );
  }

  await client.compact({ revision: clampInteger(revision), physical: physical === true });
  io.out(`compacted revision ${revision}\n`);
};
