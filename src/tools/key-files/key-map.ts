/**
 * Reads a YAML or JSON map from keys to values. Both are read as a syntax tree without types, because a parser's values have lost what was
 * typed: `1.10`, `00501`, and the digits of a long number.
 */
import { type Alias, isAlias, isMap, isScalar, isSeq, LineCounter, type ParsedNode, parseAllDocuments } from "yaml";
import { type Document, type Scalar, visit, type YAMLError, type YAMLMap } from "yaml";
import { bytesOfBase64, bytesOfText, type FilePair, incomplete, invalid, isBelow } from "./file-pair.js";
import { placeOf, repeatedKey, VALUE_BYTES_MAX } from "./file-pair.js";

/** `export` writes a map with this one name in place of a value with credentials. */
export const MASKED_MARK = "masked by walnut, export with --show-secrets to import";

const STANDARD_TAG = /^tag:yaml\.org,2002:(str|int|float|bool|null|timestamp|map|seq|binary)$/;
const JSON_NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][-+]?\d+)?$/;
/** How `export --format=yaml` begins. Its keys are in comments, so the fields of a value would be taken for keys. */
const EXPORTED_DOCUMENT = /^---\n# .* revision \d+\n/;
/** How `get -w json` begins. Its keys are in a list. */
const RANGE_RESPONSE = /^\{\s*"header":\s*\{\s*"cluster_id":/;
/** The library's search for repeated keys takes quadratic time. */
const OPTIONS = { resolveKnownTags: false, merge: false, uniqueKeys: false, prettyErrors: false } as const;

type Content = Exclude<ParsedNode, Alias.Parsed>;

interface Field {
  readonly name: Scalar.Parsed;
  readonly value: Content;
}

export interface MapOptions {
  /** Of the file, for errors. */
  readonly name: string;
  readonly syntax: "yaml" | "json";
  /** Only keys that begin with it are returned. */
  readonly prefix?: Uint8Array | undefined;
  readonly onOutside?: ((key: Uint8Array, line: number) => void) | undefined;
}

/** The keys in the order of the file. @throws KeyFileError */
export function readKeyMap(text: string, { name, syntax, prefix, onOutside }: MapOptions): FilePair[] {
  const tree = new Tree(text, syntax, (line) => placeOf(name, line));
  const seen = new Set<string>();
  return tree.topFields().flatMap((field) => {
    const [key, line] = [tree.bytesOf(field.name), tree.lineOf(field.name)];
    const place = placeOf(name, line);
    if (key.length === 0) throw invalid(place, "the key is empty, which etcd does not allow");
    const latin1 = Buffer.from(key).toString("latin1");
    if (seen.has(latin1)) throw repeatedKey(place, key);
    seen.add(latin1);
    if (!isBelow(key, prefix)) {
      onOutside?.(key, line);
      return [];
    }
    if (isMap(field.value) && field.value.has(MASKED_MARK)) throw incomplete(place, key, "masked", "--show-secrets");
    return { key, value: tree.bytesOf(field.value), lease: 0n, line };
  });
}

/** One field of a JSON object that has it, by the rules of a map. @throws KeyFileError */
export function readJsonField(json: string, name: string, place: string): Uint8Array {
  const tree = new Tree(json, "json", () => place);
  return tree.bytesOf(tree.topFields().findLast((field) => field.name.source === name)!.value);
}

/** A parsed file without syntax errors. */
class Tree {
  readonly #text: string;
  readonly #placeOf: (line: number) => string;
  readonly #lines = new LineCounter();
  readonly #root: ParsedNode | undefined;
  readonly #aliases = new Map<unknown, Content>();

  constructor(text: string, syntax: MapOptions["syntax"], placeOfLine: (line: number) => string) {
    this.#text = text.replaceAll(/\r\n?/g, "\n"); // YAML's line breaks; the library does not know a CR alone
    this.#placeOf = placeOfLine;
    const documents = parseAllDocuments(this.#text, { ...OPTIONS, schema: "failsafe", lineCounter: this.#lines });
    if (EXPORTED_DOCUMENT.test(this.#text))
      this.#refuse(0, "this is the output of --format=yaml, which is no map; export the keys with --format=yaml-map");
    if (RANGE_RESPONSE.test(this.#text))
      this.#refuse(0, "this is the output of `get -w json`, which is no map; use that of `walnut export`");
    if (syntax === "json") this.#checkJson();
    const [error] = documents.flatMap(({ errors }) => errors);
    if (error !== undefined) this.#refuseYaml(error);
    const [first, second] = documents.filter(({ contents }) => contents !== null && !isNothing(contents));
    if (second !== undefined) this.#refuse(second.range[0], "a second document begins; remove the --- before it");
    if (first !== undefined) this.#checkNodes(first);
    this.#root = first?.contents ?? undefined;
  }

  topFields(): Field[] {
    if (this.#root === undefined) return [];
    if (isMap(this.#root)) return this.#fieldsOf(this.#root);
    return this.#refuse(this.#root.range[0], "expected a map from keys to values, such as `/app/limit: 10`");
  }

  lineOf(node: ParsedNode): number {
    return this.#lines.linePos(node.range[0]).line;
  }

  /** A scalar as it was typed, and anything else as JSON. */
  bytesOf(node: Content): Uint8Array {
    const place = this.#placeOf(this.lineOf(node));
    if (!isScalar(node)) return bytesOfText(this.#jsonOf(node), place);
    return typeOf(node) === "binary" ? bytesOfBase64(node.source, place) : bytesOfText(node.source, place);
  }

  #jsonOf(node: Content): string {
    if (isScalar(node)) return this.#scalarJson(node);
    const parts = isSeq(node) ? node.items.map((item) => this.#jsonOf(this.#resolve(item))) : this.#members(node);
    if (parts.reduce((length, part) => length + part.length, 0) > VALUE_BYTES_MAX)
      this.#refuse(node.range[0], "this value is larger than any server takes");
    return isSeq(node) ? `[${parts.join(",")}]` : `{${parts.join(",")}}`;
  }

  #members(map: YAMLMap.Parsed): string[] {
    const seen = new Set<string>();
    return this.#fieldsOf(map).map(({ name, value }) => {
      if (seen.has(name.source)) throw repeatedKey(this.#placeOf(this.lineOf(name)), Buffer.from(name.source));
      seen.add(name.source);
      return `${JSON.stringify(name.source)}:${this.#jsonOf(value)}`;
    });
  }

  /** A number that JSON cannot hold as it was typed, such as `00501`, becomes a string. */
  #scalarJson(node: Scalar.Parsed): string {
    const { source } = node;
    const type = typeOf(node);
    if (type === "binary") this.#refuse(node.range[0], "JSON cannot hold !!binary; give the value a key of its own");
    if (type === "str" || (type === undefined && node.type !== "PLAIN")) return JSON.stringify(source);
    if (JSON_NUMBER.test(source)) return source;
    if (/^(?:true|True|TRUE|false|False|FALSE)$/.test(source)) return source.toLowerCase();
    return /^(?:|~|null|Null|NULL)$/.test(source) ? "null" : JSON.stringify(source);
  }

  /** With those that `<<` merges in, unless the map or an earlier merged one has the name. */
  #fieldsOf(map: YAMLMap.Parsed): Field[] {
    const written = map.items.map(({ key, value }): Field => {
      const name = this.#resolve(key);
      if (!isScalar(name)) return this.#refuse(key.range[0], "a key must be text; quote what begins with { or [");
      if (name.type === "PLAIN" && /^\s/.test(name.source))
        this.#refuse(key.range[0], "the line is indented with a special space; use ordinary ones");
      if (value === null) return this.#refuse(key.range[0], "a key has no value; write a colon and a space after it");
      return { name, value: this.#resolve(value) };
    });
    const taken = new Set(written.filter((field) => !isMerge(field)).map(({ name }) => name.source));
    return written.flatMap((field) => (isMerge(field) ? this.#merged(field.value, taken) : field));
  }

  #merged(node: Content, taken: Set<string>): Field[] {
    if (isSeq(node)) return node.items.flatMap((item) => this.#merged(this.#resolve(item), taken));
    if (!isMap(node)) return this.#refuse(node.range[0], "<< needs a map, or a list of maps");
    const fields = this.#fieldsOf(node).filter(({ name }) => !taken.has(name.source));
    for (const { name } of fields) taken.add(name.source);
    return fields;
  }

  #resolve(node: ParsedNode): Content {
    return isAlias(node) ? this.#aliases.get(node)! : node;
  }

  /** Finds what each alias stands for, and refuses what would be read as something that was not meant. */
  #checkNodes(document: Document.Parsed): void {
    const anchors = new Map<string, Content>();
    visit(document, {
      Alias: (_, alias, ancestors) => {
        const target = anchors.get(alias.source);
        if (target === undefined || ancestors.includes(target))
          this.#refuse(alias.range![0], "no earlier value has the anchor of this alias; quote what begins with *");
        this.#aliases.set(alias, target);
      },
      Value: (_, found) => {
        const node = found as Content;
        const [start] = node.range;
        if (node.anchor !== undefined) anchors.set(node.anchor, node);
        if (node.tag !== undefined && typeOf(node) === undefined)
          this.#refuse(start, "the tag is not known; quote what begins with !");
        if (isNothing(node) && node.anchor !== undefined)
          this.#refuse(start, "the value is empty, because & begins an anchor; quote what begins with &");
        if (isNothing(node) && /^[ \t]*#\S/.test(this.#text.slice(start, start + 80)))
          this.#refuse(start, "the value is empty, because # begins a comment; quote what begins with #");
      },
    });
  }

  /** The library's message may go on with a part of the file, after a colon. */
  #refuseYaml({ pos: [start], message }: YAMLError): never {
    const [line = ""] = this.#text.slice(start).split("\n", 1);
    const conflict = /^<{7} /m.exec(this.#text);
    if (conflict !== null) this.#refuse(conflict.index, "a conflict of git is not resolved");
    const what = line.includes("\u00a0")
      ? "the line has a no-break space; use an ordinary one"
      : `${message.replace(/: .*/s, "")}; check the indentation and the space after the colon, and quote a value that has a colon or begins with a symbol`;
    return this.#refuse(start, `invalid YAML: ${what}`);
  }

  /** YAML would take a comment or a misspelled word of JSON for a part of a key or a value. */
  #checkJson(): void {
    try {
      if (this.#text.trim() !== "") JSON.parse(this.#text);
    } catch (error) {
      // Only some of V8's messages have a position.
      const position = /at position (\d+)/.exec((error as SyntaxError).message)?.[1];
      const [found] = parseAllDocuments(this.#text, { ...OPTIONS, schema: "json" }).flatMap(({ errors }) => errors);
      const offset = position ?? found?.pos[0] ?? /,\s*\]|:\s*['},]/.exec(this.#text)?.index ?? this.#text.length;
      this.#refuse(Number(offset), "invalid JSON; look for a missing or extra comma, quote or bracket, or a comment");
    }
  }

  #refuse(offset: number, what: string): never {
    throw invalid(this.#placeOf(Math.max(1, this.#lines.linePos(offset).line)), what);
  }
}

/** The name of a standard tag, such as `str` for `!!str`. */
function typeOf({ tag }: Content): string | undefined {
  return STANDARD_TAG.exec(tag ?? "")?.[1];
}

function isNothing(node: ParsedNode): boolean {
  return isScalar(node) && node.type === "PLAIN" && node.source === "";
}

function isMerge({ name }: Field): boolean {
  return name.type === "PLAIN" && name.source === "<<";
}
