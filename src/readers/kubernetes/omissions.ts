/**
 * Records what the output of `walnut export` does not contain: masked credentials, and Kubernetes
 * objects that cannot be read. The command reports them at its end, so that nobody mistakes the
 * export for a complete copy.
 */
import { counted } from "../../base/display/counted.ts";
import { escapeLine } from "../../base/display/control-characters.ts";
import { MASK } from "../../base/display/mask.ts";

/** A note names at most this many keys, and this many fields of each key. */
const KEYS_MAX = 10;
const FIELDS_MAX = 5;

/** Counts the keys with one kind of omission, and keeps a line for each of the first few. */
class KeyList {
  count = 0;
  readonly #lines: string[] = [];

  /** Counts a key. `describe` is called only if the key's line is kept. */
  add(describe: () => string): void {
    if (this.count < KEYS_MAX) this.#lines.push(describe());
    this.count++;
  }

  /** The indented lines, and then the number of keys that have no line. */
  get lines(): string[] {
    const lines = [...this.#lines];
    const unlistedCount = this.count - lines.length;
    if (unlistedCount > 0) lines.push(`and ${unlistedCount} more`);
    return lines.map((line) => `  ${line}`);
  }
}

/** The omissions of one export. Its memory does not grow with the number of keys. */
export class Omissions {
  readonly #keyText: (key: Uint8Array) => string;
  readonly #masked = new KeyList();
  readonly #unreadable = new KeyList();
  #hasMaskedObjects = false;

  /** @param keyText returns a key as people read it, on one line */
  constructor(keyText: (key: Uint8Array) => string) {
    this.#keyText = keyText;
  }

  /**
   * Records a key whose credentials were masked.
   *
   * @param paths the paths of the masked fields
   * @param isObject whether the export has the value as an object, which gets an annotation that
   *   makes kubectl reject it
   */
  addMasked(key: Uint8Array, paths: readonly string[], isObject: boolean): void {
    if (isObject) this.#hasMaskedObjects = true;
    const more = paths.length > FIELDS_MAX ? ` and ${paths.length - FIELDS_MAX} more` : "";
    this.#masked.add(
      () => `${this.#keyText(key)}: ${paths.slice(0, FIELDS_MAX).join(", ")}${more}`,
    );
  }

  /** Records a key whose object is left out, because it is encrypted or damaged. */
  addUnreadable(key: Uint8Array, why: string): void {
    this.#unreadable.add(() => `${this.#keyText(key)}: ${why}`);
  }

  /** Returns a note of several lines for each kind of omission. A complete export has no notes. */
  notes(): string[] {
    const notes: string[][] = [];
    if (this.#masked.count > 0) notes.push(this.#maskedLines());
    if (this.#unreadable.count > 0) notes.push(this.#unreadableLines());
    return notes.map((lines) => lines.map(escapeLine).join("\n"));
  }

  #maskedLines(): string[] {
    const markNote = this.#hasMaskedObjects
      ? "Masked objects are marked so that kubectl rejects them. "
      : "";
    return [
      `credentials were replaced by ${MASK} in ${counted(this.#masked.count, "key")}:`,
      ...this.#masked.lines,
      `${markNote}Add --show-secrets for the real values.`,
    ];
  }

  #unreadableLines(): string[] {
    return [
      `the output lacks the object of ${counted(this.#unreadable.count, "key")}:`,
      ...this.#unreadable.lines,
    ];
  }
}
