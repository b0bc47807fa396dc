/**
 * Makes this process look like another system to the package, as far as Linux can: `node --import
 * other-system.ts`, with the system's name in `WALNUT_SYSTEM`, and a certificate for the store of
 * Windows in `WALNUT_STORED_AUTHORITY`.
 *
 * The bundle gets Node's modules from `process.getBuiltinModule`, so Node itself keeps its own.
 */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import tls from "node:tls";
import v8 from "node:v8";

type Call = (...args: unknown[]) => unknown;

const replaced = new Map<string, object>();

function failure(code: string): Error {
  return Object.assign(new Error(code), { code });
}

/** A copy of a module whose functions get other arguments. */
function withArguments(module: object, change: (argument: unknown) => unknown): object {
  const changed =
    (call: Call): Call =>
    (...args) =>
      call(...args.map(change));
  const entries = Object.entries(module) as [string, unknown][];
  return Object.fromEntries(
    entries.map(([name, value]) => [
      name,
      typeof value === "function" && /^[a-z]/.test(name) ? changed(value as Call) : value,
    ]),
  );
}

function replaceFiles(change: (argument: unknown) => unknown, more: object = {}): void {
  replaced.set("fs", { ...withArguments(fs, change), ...more });
  replaced.set("fs/promises", withArguments(fs.promises, change));
}

const hiding = (folders: RegExp) => (argument: unknown) =>
  typeof argument === "string" && folders.test(argument) ? `/missing${argument}` : argument;

function windows(): void {
  const onDrive = (folder: string): string => `C:${folder.replaceAll("/", "\\")}`;
  const resolve = (...parts: string[]): string =>
    path.win32.resolve(onDrive(process.cwd()), ...parts);
  replaced.set("path", { ...path.win32, resolve });
  replaced.set("os", { ...os, EOL: "\r\n", tmpdir: () => onDrive(os.tmpdir()) });
  replaced.set("tls", {
    ...tls,
    getCACertificates: () => [process.env["WALNUT_STORED_AUTHORITY"] ?? ""],
  });
  const hide = hiding(/^\/(?:proc|dev|etc|run)\b/);
  const fromDrive = (argument: unknown): unknown =>
    typeof argument === "string"
      ? argument.replace(/^(?:C:)?(\\.*)/s, (_, rest: string) => rest.replaceAll("\\", "/"))
      : argument;
  const fsync = (fd: number, done: fs.NoParamCallback): void =>
    fs.fstatSync(fd).isDirectory() ? done(failure("EPERM")) : fs.fsync(fd, done);
  replaceFiles((argument) => hide(fromDrive(argument)), { fsync });
  const kill = process.kill.bind(process);
  process.kill = (pid, signal = "SIGTERM") => {
    if (!["SIGINT", "SIGTERM", "SIGKILL", 0].includes(signal)) throw failure("ERR_UNKNOWN_SIGNAL");
    return kill(pid, signal);
  };
  for (const name of ["getuid", "geteuid", "getgid", "getegid"]) {
    Reflect.deleteProperty(process, name);
  }
  Object.defineProperty(process, "platform", { value: "win32" });
}

function macos(): void {
  replaceFiles(hiding(/^\/(?:proc|run)\b/));
  Object.defineProperty(process, "platform", { value: "darwin" });
}

/** Bun has no V8. */
function bun(): void {
  const missing = (): never => {
    throw failure("ERR_NOT_IMPLEMENTED");
  };
  replaced.set("v8", { ...v8, setFlagsFromString: missing, cachedDataVersionTag: missing });
  Object.assign(process.versions, { bun: "1.3.11" });
}

/** Deno's callbacks get `undefined` where Node's get `null`. */
function deno(): void {
  replaceFiles((argument) =>
    typeof argument === "function"
      ? (error: unknown, ...rest: unknown[]) => (argument as Call)(error ?? undefined, ...rest)
      : argument,
  );
  Object.assign(process.versions, { deno: "2.8.0" });
}

const SYSTEMS = { windows, macos, bun, deno };
export type System = keyof typeof SYSTEMS;

const builtinModule = process.getBuiltinModule.bind(process) as (name: string) => unknown;
// They read `process.platform` when they are loaded.
for (const name of ["child_process", "net", "tty"]) builtinModule(name);
SYSTEMS[process.env["WALNUT_SYSTEM"] as System]();
Object.assign(process, {
  getBuiltinModule: (name: string) =>
    replaced.get(name.replace(/^node:/, "")) ?? builtinModule(name),
});
