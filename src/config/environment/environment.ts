/**
 * Reads the environment variables without the marks that an editor on Windows adds to a file of
 * variables: a carriage return at the end of each line, and a byte order mark before the first
 * name. Both are invisible, and would become part of a value or a name.
 */
import { rawEnvironment } from "./raw-text.ts";

/** Environment variables by their names. */
export type Environment = Readonly<Record<string, string | undefined>>;

/** Matches the name of a variable that Walnut reads, and captures it without a byte order mark. */
const SETTING_NAME = /^\ufeff?((?:ETCD|ETCDCTL|WALNUT)_.*)$/s;

/**
 * Removes all carriage returns and byte order marks. They can also be in the middle, because a
 * value may be composed of other variables.
 */
export function withoutEditorMarks(value: string): string {
  return value.replaceAll(/[\r\ufeff]/g, "");
}

/**
 * Returns the environment with the marks removed from the `ETCD_*`, `ETCDCTL_*` and `WALNUT_*`
 * variables. All other variables are unchanged.
 */
export function cleanEnvironment(environment: Environment = rawEnvironment()): Environment {
  const cleaned: Record<string, string | undefined> = {};
  for (const [writtenName, value] of Object.entries(environment)) {
    const name = SETTING_NAME.exec(writtenName)?.[1];
    if (name === undefined) {
      cleaned[writtenName] = value;
      continue;
    }

    // If a name is set both with and without a byte order mark, the name without the mark wins.
    const isOverridden = name !== writtenName && environment[name] !== undefined;
    if (!isOverridden) cleaned[name] = withoutEditorMarks(value ?? "");
  }
  return cleaned;
}
