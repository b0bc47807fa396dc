/**
 * Highlights the syntax of JSON and YAML values on the web page of `walnut open`. It does not
 * validate, because a value may be cut off or malformed. Whatever the text is, its tokens together
 * are exactly that text again.
 */
import type { VersionView } from "../views.ts";
import { element } from "./dom.ts";

/**
 * Selects the colour of a token. `name` is the name of a field, and `word` is a literal such as
 * `true` or `null`. Undefined leaves the token uncoloured.
 */
type TokenKind = "name" | "string" | "number" | "word" | "comment" | undefined;

export type Token = readonly [text: string, kind: TokenKind];

/**
 * Captures a string with the colon after it, or a number, or a literal. The other alternatives
 * consume all remaining characters. A string's closing quote is optional, because the text may be
 * cut off.
 */
const JSON_TOKEN =
  /("(?:[^"\\]|\\.)*"?)(\s*:)?|(-?\d[\d.eE+-]*)|(true|false|null)|[^"\d\-tfn]+|[^]/g;

/**
 * Matches every line. It captures the indentation with any list dashes, the name of a field and its
 * colon if the line has them, and the rest of the line.
 */
const YAML_LINE =
  /^(\s*(?:- +)*)(?:("(?:[^"\\]|\\.)*"|[^\s"'#][^:]*(?::[^\s:][^:]*)*)(:)(?= |$))?([^]*)$/;

/** The indicator with which a YAML string of several lines begins, such as `|` or `>-`. */
const BLOCK_SCALAR_HEADER = /^[|>][\d+-]*$/;

/** Splits a text into tokens. Some of them may be empty. */
export function tokensOf(text: string, syntax: VersionView["syntax"]): Token[] {
  switch (syntax) {
    case "json":
      return [...text.matchAll(JSON_TOKEN)].flatMap(tokensOfJsonMatch);
    case "yaml":
      return yamlTokens(text);
    case "text":
      return [[text, undefined]];
  }
}

/** Returns a `code` element with the coloured text. */
export function highlightedCode(text: string, syntax: VersionView["syntax"]): HTMLElement {
  const code = element("code", {});
  // Append the tokens one by one, since a value may have more tokens than a call may have
  // arguments.
  for (const [tokenText, kind] of tokensOf(text, syntax)) {
    if (tokenText === "") continue;
    if (kind === undefined) code.append(tokenText);
    else code.append(element("span", { class: `token-${kind}` }, tokenText));
  }
  return code;
}

function tokensOfJsonMatch([text, string, colon, number, word]: RegExpExecArray): Token[] {
  if (number !== undefined) return [[text, "number"]];
  if (word !== undefined) return [[text, "word"]];
  if (string === undefined) return [[text, undefined]];
  return [
    [string, colon === undefined ? "string" : "name"],
    [colon ?? "", undefined],
  ];
}

function yamlTokens(text: string): Token[] {
  // Inside a string of several lines, this is the indentation of the line that began it. All lines
  // that are indented further belong to that string.
  let blockIndent = Infinity;

  return text.split(/(\n)/).flatMap((line): Token[] => {
    const indent = line.search(/\S/);
    const isBlank = indent < 0;
    if (isBlank) return [[line, undefined]];
    if (indent > blockIndent) return [[line, "string"]];

    const [, margin = "", name = "", colon = "", rest = ""] = YAML_LINE.exec(line)!;
    const beginsBlock = BLOCK_SCALAR_HEADER.test(rest.trim());
    // For a field in a list item, the dashes count as indentation.
    const ownIndent = name === "" ? indent : margin.length;
    blockIndent = beginsBlock ? ownIndent : Infinity;
    return [
      [margin, undefined],
      [name, "name"],
      [colon, undefined],
      [rest, beginsBlock ? undefined : kindOfYamlScalar(rest.trim())],
    ];
  });
}

function kindOfYamlScalar(text: string): TokenKind {
  if (text.startsWith("#")) return "comment";
  if (/^-?\d+(?:\.\d+)?$/.test(text)) return "number";
  if (/^(?:true|false|null|~)$/.test(text)) return "word";
  const isEmptyOrPunctuation = /^(?:\{\}|\[\]|---|-)?$/.test(text);
  return isEmptyOrPunctuation ? undefined : "string";
}
