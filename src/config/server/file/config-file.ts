/**
 * Reads the server's flags from etcd's configuration file (`etcd.conf.yml.sample`).
 *
 * The same file must mean the same to etcd and to Walnut. etcd's `ConfigFromFile` converts YAML 1.1
 * to JSON, and decodes that into a Go structure. These rules follow from it:
 *
 * - Keys are case-insensitive. Of several spellings of a key, the last in byte order counts, so
 *   `name` overrides `Name`. Of a repeated key, the last in the file counts.
 * - `null` leaves a setting unchanged. A value of the wrong type is rejected.
 * - Unknown keys and further documents are ignored. Walnut warns of them, and stops the start if
 *   they were meant to protect data.
 *
 * Unlike etcd, Walnut also accepts a time with a unit, such as `5s`.
 */
import { closestWord } from "../../../base/display/closest-word.ts";
import { isObject } from "../../../base/input/json.ts";
import { rejectFlag } from "../../environment/argument-error.ts";
import { canonicalValue } from "../canonical-value.ts";
import { flagDescription, type FlagName } from "../flags.ts";
import type { FlagsWithWarnings, Warning } from "../given-flags.ts";
import { noEffectWarning } from "../mistakes/ignored-settings.ts";
import { adviceFor, asksForAuth, meantFlag } from "../mistakes/meant-flag.ts";
import { protectionsOfKey } from "../mistakes/protective-settings.ts";
import { keyOfFlag, keysOf, meaningOfKey, type Section, withoutKeyPrefix } from "./config-keys.ts";
import { flagTextOf, showYamlValue } from "./config-values.ts";
import { parseYamlDocuments, type YamlMapping } from "./yaml-documents.ts";

/** etcd's default of `initial-cluster`: the default name with the default peer URL. */
const INITIAL_CLUSTER_DEFAULT = `${flagDescription("name").default}=${flagDescription("initial-advertise-peer-urls").default}`;

/** The flags for which an empty text is a value. For other flags, it selects the default. */
const FLAGS_WITH_EMPTY_VALUE: readonly FlagName[] = [
  "name",
  "initial-cluster",
  "auth-token",
  "logger",
];

/**
 * Returns the flags that a configuration file sets.
 *
 * @param path names the file in errors and warnings
 * @throws ArgumentError `CONFIG_FILE_INVALID`, or the error of an invalid value
 */
export function parseConfigFile(text: string, path: string): FlagsWithWarnings {
  const { mapping, ignoredDocuments } = parseYamlDocuments(text, path);
  const reader = new MappingReader(path);
  reader.readMapping(mapping, "", undefined);
  const { given, warnings } = reader;

  // As in etcd, the default that a sample file spells out does not conflict with the discovery
  // service.
  const hasDefaultCluster = given.get("initial-cluster") === INITIAL_CLUSTER_DEFAULT;
  if (hasDefaultCluster && given.has("discovery-endpoints")) given.delete("initial-cluster");

  if (ignoredDocuments.length > 0) warnings.push(warningOfFurtherDocuments(ignoredDocuments, path));
  return { given, warnings };
}

/** Walks through the nested mappings of one file, and collects their flags and warnings. */
class MappingReader {
  readonly given = new Map<FlagName, string>();
  readonly warnings: Warning[] = [];
  readonly #path: string;

  constructor(path: string) {
    this.#path = path;
  }

  /**
   * Reads the keys of a mapping in byte order, so that a later spelling overrides an earlier one.
   *
   * @param keyPrefix the keys of the enclosing mappings, each followed by a dot
   * @param section the keys that the mapping may have; undefined at the top of the file
   */
  readMapping(mapping: YamlMapping, keyPrefix: string, section: Section | undefined): void {
    const entries = Object.entries(mapping);
    entries.sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)));

    for (const [innerKey, value] of entries) {
      const key = keyPrefix + innerKey;
      const meaning = meaningOfKey(innerKey, section);
      const isRootPassword =
        meaning.kind === "flag" && meaning.name === "initial-root-password-file";
      if (isRootPassword && (value ?? "") === "") this.#warnOfEmptyRootPassword(key);
      if (value === null || value === undefined) continue;

      switch (meaning.kind) {
        case "flag":
          this.#readFlag(key, meaning.name, value);
          break;
        case "section":
          this.#readSection(key, meaning.section, value);
          break;
        case "ignored":
          // `false`, 0 and an empty text ask for nothing. The warning leaves out the value, which
          // may be a secret.
          if (value) this.warnings.push(noEffectWarning({ name: key, reason: meaning.reason }));
          break;
        case "unknown":
          this.warnings.push(warningOfUnknownKey(key, value, this.#path, section));
      }
    }
  }

  #readFlag(key: string, name: FlagName, value: unknown): void {
    const where = `${key} in ${this.#path}`;
    const text = flagTextOf(name, value, where);

    // A list whose only element is empty also becomes an empty text, but it is a value.
    const hasElements = Array.isArray(value) && value.length > 0;
    const selectsDefault = text === "" && !hasElements && !FLAGS_WITH_EMPTY_VALUE.includes(name);
    if (selectsDefault) {
      this.given.delete(name);
    } else {
      this.given.set(name, canonicalValue(name, text, { where }));
    }
  }

  #readSection(key: string, section: Section, value: unknown): void {
    if (!isObject(value)) {
      const mayHavePassword = /^discovery/i.test(key);
      const shownText = mayHavePassword ? "of another type" : showYamlValue(value);
      const keys = keysOf(section).join(", ");
      rejectFlag(`${key} in ${this.#path} is ${shownText}: it must be a mapping with ${keys}`);
    }
    this.readMapping(value, `${key}.`, section);
  }

  /** A template that has left out the path of root's password must not leave a cluster open. */
  #warnOfEmptyRootPassword(key: string): void {
    const reason = "it is empty, so it does not enable authentication";
    this.warnings.push({
      ...noEffectWarning({ name: key, reason }),
      asksForAuth: `the empty ${key} in ${this.#path}`,
    });
  }
}

function warningOfFurtherDocuments(documents: readonly unknown[], path: string): Warning {
  const protections = documents
    .filter(isObject)
    .flatMap((document) => Object.entries(document))
    .flatMap(([key, value]) => protectionsOfKey(key, value, `a further document of ${path}`));
  const message = "only the first document of the configuration file is read";
  return { message, fields: { path }, ...(protections.length > 0 && { protections }) };
}

/**
 * Returns the warning of an unknown key, with what the key was probably meant to do.
 *
 * @param section the keys that the key's mapping may have; undefined at the top of the file
 */
function warningOfUnknownKey(
  writtenKey: string,
  value: unknown,
  path: string,
  section: Section | undefined,
): Warning {
  // After `=`, or after a colon without a space, YAML reads a value as a part of the key.
  const key = writtenKey.replace(/[:=].*/s, "");
  const intendedValue = key === writtenKey ? value : writtenKey.slice(key.length + 1);

  const advice = maybeAdviceOnKey(key, section);
  const protections = protectionsOfKey(key, intendedValue, path);
  const valueText = typeof value === "string" || typeof value === "boolean" ? String(value) : "";
  const isForAuth = asksForAuth(withoutKeyPrefix(key), valueText);
  return {
    message: "unrecognized key in the configuration file",
    fields: { key, path, ...(advice !== undefined && { advice }) },
    ...(protections.length > 0 && { protections }),
    ...(isForAuth && { asksForAuth: `${key} in ${path}` }),
  };
}

/** Suggests the key that was meant. Returns undefined if no key is similar enough. */
function maybeAdviceOnKey(key: string, section: Section | undefined): string | undefined {
  const innerKeyStart = section === undefined ? 0 : key.lastIndexOf(".") + 1;
  const word = withoutKeyPrefix(key.slice(innerKeyStart).toLowerCase().replaceAll("_", "-"));

  const similarKey = closestWord(word, keysOf(section));
  const isInPeerSection = section !== undefined && /^peer/i.test(key);
  const peerFlag = isInPeerSection ? meantFlag(`peer-${word}`) : undefined;
  const flag = peerFlag ?? meantFlag(word);

  // Inside a section, a similar key of that section is the better guess. At the top, a flag is.
  const prefersSimilarKey = section !== undefined || flag === undefined;
  if (similarKey !== undefined && prefersSimilarKey) {
    return `it has no effect; did you mean ${key.slice(0, innerKeyStart)}${similarKey}?`;
  }
  return flag === undefined ? undefined : adviceFor(flag, keyOfFlag(flag));
}
