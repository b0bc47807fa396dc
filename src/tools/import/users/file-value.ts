/**
 * A value in the file of users and roles that `walnut auth import` reads, with its location in that
 * file. Each method reads the value as one type, and throws a `KeyFileError` that names the
 * location if the value has another type.
 */
import { closestWord } from "../../../base/display/closest-word.ts";
import { KeyFileError } from "../../../readers/key-files/errors.ts";
import { scalarText } from "./write-file.ts";

export class FileValue {
  readonly #content: unknown;
  /** The path to the value, such as `users.yaml, in roles, shop, permissions, item 1`. */
  readonly location: string;

  /** @param content the value as `JSON.parse` returns it, but with each number as its text */
  constructor(content: unknown, location: string) {
    this.#content = content;
    this.location = location;
  }

  /** Returns the entries of a map. A value that is left empty has no entries. */
  entries(): Map<string, FileValue> {
    const content = this.#content ?? {};
    if (typeof content !== "object" || Array.isArray(content)) {
      this.reject(
        "expected a map, with a colon after each name; `walnut auth export` prints an example",
      );
    }
    const entries = Object.entries(content);
    return new Map(
      entries.map(([name, value]) => [
        name,
        new FileValue(value, `${this.location}, ${scalarText(name)}`),
      ]),
    );
  }

  /**
   * Returns the entries of a map, and rejects unknown names. If a misspelled field were ignored,
   * the import would revoke everything that the field lists.
   */
  fields(knownNames: readonly string[]): Map<string, FileValue> {
    const fields = this.entries();
    for (const name of fields.keys()) {
      if (!knownNames.includes(name)) this.reject(unknownFieldText(name, knownNames));
    }
    return fields;
  }

  /** Returns the items of a list. A value that is left empty has no items. */
  items(): FileValue[] {
    const content = this.#content ?? [];
    if (!Array.isArray(content)) {
      this.reject("expected a list; write it as [a, b], or begin each item with a dash");
    }
    return content.map((item, index) => new FileValue(item, `${this.location}, item ${index + 1}`));
  }

  /** Returns a string. It rejects an empty string, which may be a template's unset variable. */
  text(): string {
    const content = this.#content;
    if (content === null || content === "") {
      this.reject("the value is empty; quote a text such as null or ~");
    }
    if (typeof content !== "string") {
      this.reject("expected a text; quote one such as true, or one with { or [");
    }
    if (!content.isWellFormed()) {
      this.reject("a \\u escape is half of a character; add its other half");
    }
    return content;
  }

  reject(problem: string): never {
    throw new KeyFileError("KEY_FILE_INVALID", `${this.location}: ${problem}`);
  }
}

/** Describes an unknown field, and suggests the known name that was probably meant. */
export function unknownFieldText(name: string, knownNames: readonly string[]): string {
  if (/^password/i.test(name)) {
    return "the file holds no passwords; set one with `walnut user add NAME`";
  }
  const meant = closestWord(name, knownNames);
  const advice =
    meant === undefined ? `expected ${knownNames.join(", ")}` : `did you mean ${meant}?`;
  return `the field ${scalarText(name)} is not known; ${advice}`;
}
