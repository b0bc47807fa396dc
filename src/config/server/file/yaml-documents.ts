/**
 * Parses the YAML of a configuration file as etcd's library does. The file may have passwords, so
 * no error quotes its content.
 */
import {
  type Document,
  type DocumentOptions,
  parseAllDocuments,
  type ParseOptions,
  type SchemaOptions,
} from "yaml";
import { describeError } from "../../../base/errors.ts";
import { isObject } from "../../../base/input/json.ts";
import { ArgumentError } from "../../environment/argument-error.ts";

export type YamlMapping = Readonly<Record<string, unknown>>;

/** The content of a configuration file. */
interface YamlDocuments {
  /** The first document, which has the settings. It has no keys if the file is empty. */
  readonly mapping: YamlMapping;
  /** The further documents, which etcd does not read. An unreadable document is undefined. */
  readonly ignoredDocuments: readonly unknown[];
}

/**
 * YAML 1.1 as etcd's library reads it: a key may be repeated, numbers keep all their digits, and
 * times and dates stay text.
 */
const YAML_OPTIONS: ParseOptions & DocumentOptions & SchemaOptions = {
  version: "1.1",
  uniqueKeys: false,
  intAsBigInt: true,
  customTags: (tags) =>
    tags.filter((tag) => {
      if (typeof tag === "string") return true;
      const isDateOrTime = tag.tag === "tag:yaml.org,2002:timestamp" || tag.format === "TIME";
      return !isDateOrTime;
    }),
};

/**
 * Parses all documents of a file.
 *
 * @throws ArgumentError `CONFIG_FILE_INVALID` if the first document is not YAML, or not a mapping
 */
export function parseYamlDocuments(text: string, path: string): YamlDocuments {
  const documents: readonly Document.Parsed[] = [...parseAllDocuments(text, YAML_OPTIONS)];
  const [firstDocument, ...furtherDocuments] = documents;
  const ignoredDocuments = furtherDocuments.map(maybeContentOf);

  let content: unknown;
  try {
    if (firstDocument?.errors[0] !== undefined) throw firstDocument.errors[0];
    content = firstDocument?.toJS();
  } catch (error) {
    const detail = `${path} is not YAML: ${describeYamlError(error)}${pasteHint(text)}`;
    throw new ArgumentError("CONFIG_FILE_INVALID", detail);
  }

  if (content === null || content === undefined) return { mapping: {}, ignoredDocuments };
  if (isObject(content)) return { mapping: content, ignoredDocuments };
  throw new ArgumentError(
    "CONFIG_FILE_INVALID",
    `${path} contains no mapping of flags to values: write lines such as "name: m1", as in etcd.conf.yml.sample`,
  );
}

/** Returns the content of a further document, or undefined if it cannot be converted. */
function maybeContentOf(document: Document.Parsed): unknown {
  try {
    return document.toJS();
  } catch {
    // etcd does not read this document, so its errors are no reason to reject the file.
    return undefined;
  }
}

/**
 * Returns what the parser has found, with its line and column. The words and lines of the file that
 * the parser quotes are removed.
 */
function describeYamlError(error: unknown): string {
  const [firstLine = ""] = describeError(error).split("\n");
  const [, problem = "", position = ""] = /^(.*?)( at line \d+, column \d+)?:?$/s.exec(firstLine)!;
  const withoutQuotations = problem
    .replace(/(?<=\S): .*|(?<=escape sequence) .*/, "")
    .replace(/^The \S+ tag/, "A tag");
  return withoutQuotations + position;
}

/**
 * Returns a clause about the characters that a copy from a web page has brought along. Returns an
 * empty text if the file has none.
 */
function pasteHint(text: string): string {
  if (/^```/m.test(text)) return "; remove the lines with ```";
  if (text.includes("\u00a0")) return "; replace its non-breaking spaces (U+00A0) with spaces";
  return "";
}
