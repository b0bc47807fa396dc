/**
 * Compares etcd's versions in the forms that members exchange and store: `3.5.30` for a server, and
 * `3.5.0` for a cluster. Only the major and the minor number matter.
 */

/** Returns the major and the minor number of a version: `3.5` for `3.5.0`. */
export function minorVersion(version: string): string {
  return version.split(".").slice(0, 2).join(".");
}

/** Whether a version is older than another version. Patch numbers are ignored. */
export function isOlderVersion(version: string, than: string): boolean {
  const [major, minor] = majorAndMinorOf(version);
  const [thanMajor, thanMinor] = majorAndMinorOf(than);
  return major < thanMajor || (major === thanMajor && minor < thanMinor);
}

/**
 * Returns the cluster version before this version: `3.5.0` for `3.6.0`. A cluster is downgraded by
 * one minor version at a time.
 */
export function previousVersion(version: string): string {
  const [major, minor] = majorAndMinorOf(version);
  return `${major}.${minor - 1}.0`;
}

/** Returns the cluster version after this version: `3.7.0` for `3.6.0`. */
export function nextVersion(version: string): string {
  const [major, minor] = majorAndMinorOf(version);
  return `${major}.${minor + 1}.0`;
}

function majorAndMinorOf(version: string): readonly [number, number] {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  return [major, minor];
}
