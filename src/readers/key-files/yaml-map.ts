/**
 * Reads a file for `walnut import` or `walnut diff` that is one YAML map from keys to values.
 *
 * The values of a YAML parser have lost what was typed: `1.10`, `00501`, and the digits of a long
 * number. So this reader walks the syntax tree and takes the source text of each scalar. It must
 * therefore resolve aliases (`*name`) and merge keys (`<<`) itself. Both can multiply the data, so
 * each visit of a node is charged to a `Budget`, which rejects a file that expands too far. To save
 * memory, the map is parsed in parts of several entries each (`yaml-parts.ts`).
 */
import {
  type Alias,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  type ParsedNode,
  type Scalar,
  type YAMLMap,
} from "yaml";
import { Budget, type MapContent } from "./budget.ts";
import { invalidFileError, MalformedFileError, repeatedKeyError } from "./errors.ts";
import { bytesOfBase64, bytesOfText, type MapEntry } from "./key-value.ts";
import { DEPTH_MAX, isEmptyScalar, YamlParts } from "./yaml-parts.ts";

export const EXPECTED_MAP = "expected a map from keys to values, such as `/app/limit: 10`";

const STANDARD_TAG = /^tag:yaml\.org,2002:(str|int|float|bool|null|timestamp|map|seq|binary)$/;
const JSON_NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][-+]?\d+)?$/;

/** A scalar, a list or a map: any node but an alias. */
type ResolvedNode = Exclude<ParsedNode, Alias.Parsed>;

/** An entry of a map, with its aliases resolved. */
interface Field {
  readonly name: Scalar.Parsed;
  readonly value: ResolvedNode;
}

export class YamlMap {
  readonly #text: string;
  readonly #budget: Budget;
  readonly #parts: YamlParts;
  /** The latest node with each anchor. A file may use the name of an anchor again. */
  readonly #anchors = new Map<string, ResolvedNode>();
  /** The node that each alias stands for. `#bindAliasesAndCheck` fills it in. */
  readonly #aliasTargets = new WeakMap<ParsedNode, ResolvedNode>();

  /**
   * @param text the whole file, with line feeds as line ends
   * @param name the name of the file in errors
   */
  constructor(text: string, name: string, content: MapContent) {
    this.#text = text;
    this.#budget = new Budget(text, name, content);
    this.#parts = new YamlParts(text, name, this.#budget, content);
  }

  /**
   * Yields the entries in the order of the file, and then the entries that `<<` merges in. A scalar
   * value is as it was typed, and any other value is JSON. A long section of a file of users comes
   * as several entries with the same key.
   *
   * @throws KeyFileError
   */
  *entries(): Generator<MapEntry> {
    const takenNames = new Set<string>();
    const mergedNodes: ResolvedNode[] = [];
    let previousOffset = -1;
    for (const part of this.#parts.read()) {
      if (!isMap(part)) throw new MalformedFileError(this.#locationOf(part), EXPECTED_MAP);
      this.#bindAliasesAndCheck(part, []);
      // A part continues a section if it begins with the very key with which the last part began.
      const offset = part.items[0]?.key.range[0] ?? -1;
      let isContinued = offset === previousOffset;
      previousOffset = offset;
      for (const field of this.#writtenFields(part)) {
        if (isMerge(field)) {
          mergedNodes.push(field.value);
          continue;
        }
        takenNames.add(field.name.source);
        yield { ...this.#entryOf(field), isContinued };
        isContinued = false;
      }
    }

    // Merged entries come last, because a later part may have an entry that overrides them.
    for (const node of mergedNodes) {
      for (const field of this.#mergedFields(node, takenNames, 0)) yield this.#entryOf(field);
    }
  }

  #entryOf({ name, value }: Field): MapEntry {
    const line = this.#parts.lineAt(name.range[0]);
    return {
      key: this.#bytesOf(name),
      value: this.#bytesOf(value),
      line,
      isNested: !isScalar(value),
    };
  }

  /** Returns the bytes to store for a key or a value. */
  #bytesOf(node: ResolvedNode): Uint8Array {
    const location = this.#locationOf(node);
    if (!isScalar(node)) return bytesOfText(this.#jsonOf(node, 0), location);

    this.#budget.spendCharacters(node.source.length);
    return standardTagOf(node) === "binary"
      ? bytesOfBase64(node.source, location)
      : bytesOfText(node.source, location);
  }

  /** Converts a nested value to JSON without spaces. */
  #jsonOf(node: ResolvedNode, depth: number): string {
    this.#chargeVisit(node, depth);
    if (isScalar(node)) return this.#chargeText(this.#scalarJson(node));
    if (isSeq(node)) {
      const items = node.items.map((item) => this.#jsonOf(this.#resolve(item), depth + 1));
      return `[${items.join(",")}]`;
    }

    const seenNames = new Set<string>();
    const members = this.#fieldsOf(node, depth).map(({ name, value }) => {
      if (seenNames.has(name.source)) {
        throw repeatedKeyError(this.#locationOf(name), Buffer.from(name.source));
      }
      seenNames.add(name.source);
      return `${this.#chargeText(JSON.stringify(name.source))}:${this.#jsonOf(value, depth + 1)}`;
    });
    return `{${members.join(",")}}`;
  }

  /**
   * Converts a scalar inside a nested value to JSON. A number that JSON cannot hold as it was
   * typed, such as `00501`, becomes a string.
   */
  #scalarJson(node: Scalar.Parsed): string {
    const { source } = node;
    const tag = standardTagOf(node);
    if (tag === "binary") {
      this.#reject(node, "JSON cannot hold !!binary; give the value a key of its own");
    }

    const isString = tag === "str" || (tag === undefined && node.type !== "PLAIN");
    if (isString) return JSON.stringify(source);
    if (JSON_NUMBER.test(source)) return source;
    if (/^(?:true|True|TRUE|false|False|FALSE)$/.test(source)) return source.toLowerCase();
    return /^(?:|~|null|Null|NULL)$/.test(source) ? "null" : JSON.stringify(source);
  }

  /**
   * Returns the fields of a map, including the fields that `<<` merges in. A merged field is
   * dropped if the map itself or an earlier merged map has its name.
   */
  #fieldsOf(map: YAMLMap.Parsed, depth: number): Field[] {
    const written = this.#writtenFields(map);
    if (!written.some(isMerge)) return written;

    const takenNames = new Set(
      written.filter((field) => !isMerge(field)).map(({ name }) => name.source),
    );
    return written.flatMap((field) =>
      isMerge(field) ? this.#mergedFields(field.value, takenNames, depth + 1) : field,
    );
  }

  /** Returns the fields as the map lists them. A `<<` is a field like any other here. */
  #writtenFields(map: YAMLMap.Parsed): Field[] {
    return map.items.map(({ key, value }): Field => {
      this.#budget.spendNode();
      const name = this.#resolve(key);
      if (!isScalar(name)) this.#reject(key, "a key must be text; quote what begins with { or [");
      if (name.type === "PLAIN" && /^\s/.test(name.source)) {
        this.#reject(key, "the line is indented with a special space; use ordinary ones");
      }
      if (value === null) {
        this.#reject(key, "a key has no value; write a colon and a space after it");
      }
      return { name, value: this.#resolve(value) };
    });
  }

  /**
   * Returns the fields that the value of a `<<` contributes: those whose names are not in
   * `takenNames` yet. It adds their names to that set.
   */
  #mergedFields(node: ResolvedNode, takenNames: Set<string>, depth: number): Field[] {
    this.#chargeVisit(node, depth);
    if (isSeq(node)) {
      return node.items.flatMap((item) =>
        this.#mergedFields(this.#resolve(item), takenNames, depth + 1),
      );
    }
    if (!isMap(node)) this.#reject(node, "<< needs a map, or a list of maps");

    const fields: Field[] = [];
    for (const field of this.#fieldsOf(node, depth)) {
      this.#budget.spendNode();
      if (!takenNames.has(field.name.source)) fields.push(field);
    }
    for (const { name } of fields) takenNames.add(name.source);
    return fields;
  }

  /**
   * Charges one visit of a node to the budget, and checks its depth. The parser has checked the
   * depth of the text, but aliases can make a value deeper than that.
   */
  #chargeVisit(node: ResolvedNode, depth: number): void {
    this.#budget.spendNode();
    if (depth > DEPTH_MAX) this.#parts.rejectDepth(node.range[0]);
  }

  /** Charges a piece of JSON to the budget, and returns it. */
  #chargeText(json: string): string {
    this.#budget.spendCharacters(json.length);
    return json;
  }

  #resolve(node: ParsedNode): ResolvedNode {
    return isAlias(node) ? this.#aliasTargets.get(node)! : node;
  }

  /**
   * Walks a tree in the order of the text, and records which node each alias stands for. It rejects
   * valid YAML that the author has probably not meant, such as a password that begins with `!`.
   */
  #bindAliasesAndCheck(node: ParsedNode, ancestors: readonly ParsedNode[]): void {
    if (isAlias(node)) {
      const target = this.#anchors.get(node.source);
      if (target === undefined || ancestors.includes(target)) {
        this.#reject(
          node,
          "no earlier value has the anchor of this alias; quote what begins with *",
        );
      }
      this.#aliasTargets.set(node, target);
      return;
    }

    if (node.anchor !== undefined) this.#anchors.set(node.anchor, node);
    if (node.tag !== undefined && standardTagOf(node) === undefined) {
      this.#reject(node, "the tag is not known; quote what begins with !");
    }
    if (isScalar(node)) {
      if (isEmptyScalar(node)) this.#checkEmptyValue(node);
      return;
    }

    const path = [...ancestors, node];
    const children = isSeq(node)
      ? node.items
      : node.items.flatMap(({ key, value }) => [key, value]);
    for (const child of children) {
      if (child !== null) this.#bindAliasesAndCheck(child, path);
    }
  }

  /** Rejects a value that is empty only because YAML reads its text as an anchor or a comment. */
  #checkEmptyValue(node: Scalar.Parsed): void {
    const [start] = node.range;
    if (node.anchor !== undefined) {
      this.#reject(
        node,
        "the value is empty, because & begins an anchor; quote what begins with &",
      );
    }
    // A `#` without a space after it, as in `color: #fff`, was probably meant as the value.
    if (/^[ \t]*#\S/.test(this.#text.slice(start, start + 80))) {
      this.#reject(
        node,
        "the value is empty, because # begins a comment; quote what begins with #",
      );
    }
  }

  #locationOf(node: ParsedNode): string {
    return this.#parts.locationAt(node.range[0]);
  }

  #reject(node: ParsedNode, problem: string): never {
    throw invalidFileError(this.#locationOf(node), problem);
  }
}

/** Returns the name of a node's tag, such as `str` for `!!str`, if it has a standard tag. */
function standardTagOf({ tag }: ResolvedNode): string | undefined {
  return tag === undefined ? undefined : STANDARD_TAG.exec(tag)?.[1];
}

/** Whether the field is a merge key. A quoted `"<<"` is an ordinary name. */
function isMerge({ name }: Field): boolean {
  return name.type === "PLAIN" && name.source === "<<";
}
