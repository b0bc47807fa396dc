/**
 * The formats `yaml-map` and `json-map` of `walnut export`: one map from keys to values, from which
 * `import` gets the same bytes. `readers/key-files/write-entry.ts` chooses the form of each entry.
 */
import { counted } from "../../../../base/display/counted.ts";
import { MASKED_MARK } from "../../../../readers/key-files/key-map.ts";
import type { KeyAndValue } from "../../../../readers/key-files/key-value.ts";
import {
  type MaskedValue,
  maybeJsonEntry,
  yamlEntry,
} from "../../../../readers/key-files/write-entry.ts";
import type { ExportedKeyValue } from "../../../../readers/kubernetes/export-formats.ts";
import type { Omissions } from "../../../../readers/kubernetes/omissions.ts";
import { hasCredentials, readShownValue } from "../../../../readers/kubernetes/shown-value.ts";
import { CommandFailure, ExitCode } from "../../../../cli/io/failure.ts";
import { shownKey } from "../../../../cli/print/print.ts";

/** Produces the text of a map, key by key. */
export class KeyMapWriter {
  readonly #syntax: "yaml" | "json";
  readonly #showSecrets: boolean;
  readonly #omissions: Omissions;
  #writtenCount = 0;
  #leasedCount = 0;

  constructor(syntax: "yaml" | "json", showSecrets: boolean, omissions: Omissions) {
    this.#syntax = syntax;
    this.#showSecrets = showSecrets;
    this.#omissions = omissions;
  }

  /**
   * Returns the text for a key. A key with a lease gets no text: a map cannot record the lease, so
   * an import would make the key permanent.
   *
   * @throws CommandFailure if a JSON map cannot hold the key or the value
   */
  entry(keyValue: ExportedKeyValue): string {
    if (keyValue.lease !== 0n) {
      this.#leasedCount++;
      return "";
    }

    const isFirst = this.#writtenCount === 0;
    this.#writtenCount++;
    const mask = this.#maybeMask(keyValue);
    if (this.#syntax === "yaml") return yamlEntry(keyValue, mask);

    const jsonEntry = maybeJsonEntry(keyValue, mask);
    if (jsonEntry === undefined) throw notTextError(keyValue.key);
    return `${isFirst ? "{" : ","}\n${jsonEntry}`;
  }

  /** Returns the text that closes the map. */
  end(): string {
    if (this.#writtenCount === 0) return "{}\n";
    return this.#syntax === "json" ? "\n}\n" : "";
  }

  /** Returns a note if keys with a lease were left out. */
  notes(): string[] {
    if (this.#leasedCount === 0) return [];
    return [`the map leaves out ${counted(this.#leasedCount, "key")} with a lease`];
  }

  /** Returns what to write instead of a value with credentials, and records the omission. */
  #maybeMask({ key, value }: KeyAndValue): MaskedValue | undefined {
    if (this.#showSecrets || !hasCredentials(key, value)) return undefined;
    // A damaged object has no paths, and is masked as a whole.
    const { masked = ["value"] } = readShownValue(Buffer.from(key).toString(), value, {});
    this.#omissions.addMasked(key, masked, false);
    return { [MASKED_MARK]: masked };
  }
}

function notTextError(key: Uint8Array): CommandFailure {
  const sentence = `${shownKey(key)} has bytes that are no text, which a JSON map cannot hold`;
  return new CommandFailure(ExitCode.error, sentence, {
    advice: "use --format=yaml-map or --format=jsonl",
  });
}
