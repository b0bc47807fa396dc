/** The flags of the commands that write to a backup at a URL. This file loads none of the backup's code. */
import { InvalidArgumentError, type Command } from "commander";

const OF_URL = ["--backup-recipient", "--backup-identity-file", "--backup-rehearsal-interval", "--scratch"];
const OF_FOLDER = ["--archive-command", "--archive-timeout"];

/** Ends `archive run` with an error for a flag that would be ignored with this kind of `--to`. */
export function rejectOtherKind(command: Command, isUrl: boolean): void {
  const given = command.options.filter((option) => command.getOptionValueSource(option.attributeName()) === "cli");
  const flag = given.find(({ long }) => (isUrl ? OF_FOLDER : OF_URL).includes(long!))?.long;
  if (flag === undefined) return;
  command.error(
    isUrl
      ? `error: ${flag} is for a folder, and --to is a URL, to which Walnut uploads the files itself: remove the flag, or give a folder`
      : `error: ${flag} is for a URL, and --to is a folder: give s3://bucket/prefix or file:///path, or remove the flag`,
  );
}

/** They are checked later, by code that does not repeat a private key. */
export function addRecipients(text: string, earlier: readonly string[] = []): string[] {
  return [...earlier, ...text.split(",").map((each) => each.trim())];
}

/** In hexadecimal without leading zeros. Logs print that form; JSON has decimal numbers, of more digits than it can have. */
export function parseClusterId(text: string): string {
  const hex = /^(?:0x)?([\da-f]{1,16})$/i.exec(text)?.[1];
  const id = hex === undefined ? (/^\d{17,20}$/.test(text) ? BigInt(text) : 0n) : BigInt(`0x${hex}`);
  if (id === 0n || id >= 2n ** 64n)
    throw new InvalidArgumentError("It must be the ID of a cluster, as its log prints it, such as cdf818194e3a8c32.");
  return id.toString(16);
}
