/**
 * Keeps the passwords of a command line out of error messages, which end up in logs and tickets.
 *
 * An error may quote any argument, even a mistyped flag with its value. So this file does not rely
 * on the parser. It recognizes passwords in the raw arguments, and masks them in the finished
 * message.
 *
 * A password is replaced only together with the text around it, such as its flag or its quotes.
 * Otherwise the password `root` would garble each message with that word, and so give itself away.
 */
import { MASK, maskEndpoint, maskUrlPasswords } from "../../base/display/mask.ts";

/** Matches the name of a flag or variable whose value is a secret, also with common typos. */
const SECRET_SETTING = /^(?!--no-)[\w-]*(?:pas+(?:w[a-z]*|ord)?|pwd?|secret|jwt[-_]token)$/i;

/** Matches the name of a flag or variable whose value may have the form `NAME:PASSWORD`. */
const USER_SETTING = /^(?:-u|[\w-]*[-_](?:users?|usr|uesr|username))$/i;

/**
 * Matches `-pSECRET`, the form in which other programs take a password. It does not match a long
 * flag that was typed with one dash, such as `-prefix`.
 */
const ATTACHED_PASSWORD = /^-p(?!re[fv-]|rint-|ro[gx]|eer-|hysical|ort\b|assword\b)./;

/** A text that a message may contain, and the text to show in its place. */
type Replacement = readonly [given: string, shown: string];

/** Returns the value of a flag or variable, with any password in it masked. */
export function shownValue(name: string, value: string): string {
  if (value !== "" && SECRET_SETTING.test(name)) return MASK;
  if (USER_SETTING.test(name)) return maskAfterColon(value);
  return value.split(",").map(maskEndpoint).join(",");
}

/** Returns the message with the passwords of these arguments, and those in any URL, masked. */
export function withoutPasswords(
  message: string,
  args: readonly string[] = process.argv.slice(2),
): string {
  const replacements = args.flatMap((_word, position) => replacementsFor(args, position));
  let text = message;
  for (const [given, shown] of replacements) {
    if (given === shown) continue;
    // With a function as the replacement, a `$` in it has no special meaning.
    text = text.replaceAll(given, () => shown);
    text = text.replaceAll(escapeForQuotes(given), () => escapeForQuotes(shown));
  }
  return maskUrlPasswords(text);
}

/** Returns a replacement for each form in which a message may repeat the argument at `position`. */
function replacementsFor(args: readonly string[], position: number): Replacement[] {
  const word = args[position]!;
  const previousWord = args[position - 1] ?? "";

  // The word is the value in `--password SECRET`.
  const followsSecretFlag = previousWord.startsWith("-") && SECRET_SETTING.test(previousWord);
  if (word !== "" && followsSecretFlag) return quotedReplacements(word, MASK);

  // The word is `-pSECRET`.
  if (ATTACHED_PASSWORD.test(word)) {
    return [[` ${word}`, ` -p${MASK}`], ...quotedReplacements(word, `-p${MASK}`)];
  }

  // The word is `NAME=VALUE`. A value that is secret as a whole needs its name as the context.
  const [, name, value = ""] = /^([\w-]+)=(.*)$/s.exec(word) ?? [];
  if (name !== undefined) {
    const shown = shownValue(name, value);
    return shown === MASK ? [[word, `${name}=${MASK}`]] : [[value, shown]];
  }

  // The word is `-uNAME:PASSWORD`, or an argument of a command such as `user add NAME:PASSWORD`.
  const followsFlag = /^-[^=]*$/.test(previousWord);
  const isArgumentOfUserCommand = args.slice(0, position).includes("user") && !followsFlag;
  if (word.startsWith("-u") || isArgumentOfUserCommand) return [[word, maskAfterColon(word)]];

  // Any other word may be the value of `--user`, or a URL with a password.
  return [[word, shownValue(followsFlag ? previousWord : "", word)]];
}

/** Returns the replacements for a text that stands between quotes. */
function quotedReplacements(given: string, shown: string): Replacement[] {
  return [
    [`"${escapeForQuotes(given)}"`, `"${shown}"`],
    [`"${given}"`, `"${shown}"`],
    [`'${given}'`, `'${shown}'`],
  ];
}

function maskAfterColon(user: string): string {
  return user.replace(/:.+/s, `:${MASK}`);
}

/** Returns the text as it appears between the double quotes of a message. */
function escapeForQuotes(text: string): string {
  return JSON.stringify(text).slice(1, -1);
}
