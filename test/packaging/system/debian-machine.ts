/**
 * A copy of a minimal Debian of `scripts/install/debian-root.sh`. systemd does not run in it:
 * `startUnit` does what a unit file says.
 */
import assert from "node:assert/strict";
import { chmodSync, existsSync, readFileSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { PROJECT } from "../../../packaging/release.ts";
import { ServiceManager } from "../../support/service-manager.ts";
import { installLine } from "./install-line.ts";
import { host, type Program, Root } from "./root.ts";

const NOTIFY_SOCKET = "/run/notify";
const HOST_NAME = "machine";

export class DebianMachine {
  readonly root = new Root();

  constructor(version: number) {
    host("cp", "--archive", `${join(PROJECT, `.cache/debian${version}/root`)}/.`, this.root.folder);
    this.root.mountSystem();
    this.root.write("/etc/hosts", "127.0.0.1 localhost\n");
    // Packages must not start their services by init scripts.
    this.root.write("/usr/sbin/policy-rc.d", "#!/bin/sh\nexit 101\n", 0o755);
  }

  /**
   * Runs a line in the shell of root, and returns its output. Only one question is answered: apt's,
   * whether to continue.
   */
  async shell(line: string): Promise<string> {
    return this.root.run(["sh", "-ec", line], { cwd: "/tmp", input: "y\n" });
  }

  /** Installs a package with its line of the manual, or with another one. */
  async install(path: string, line = installLine(path)): Promise<string> {
    this.root.write(`/tmp/${basename(path)}`, readFileSync(path));
    return this.shell(line);
  }

  has(path: string): boolean {
    return existsSync(this.root.path(path));
  }

  read(path: string): string {
    return readFileSync(this.root.path(path), "utf8");
  }

  /** What this machine's `systemctl is-enabled` says of a unit. */
  unitState(unit: string): string {
    return host(
      "sh",
      "-c",
      'systemctl --root="$0" is-enabled "$1" 2>&1 || true',
      this.root.folder,
      unit,
    ).trim();
  }

  /**
   * Starts the unit's command line as its user and with its environment, and waits for its
   * notification.
   */
  async startUnit(unit: string): Promise<Program> {
    const settings = assignments(
      this.read(`/lib/systemd/system/${unit}`).replaceAll("%H", HOST_NAME).replaceAll("%p", "etcd"),
    );
    const values = (key: string): string[] =>
      settings.filter(([name]) => name === key).map(([, value]) => value);
    assert.deepEqual(values("Type"), ["notify"]);
    const files = values("EnvironmentFile")
      .map((path) => path.replace(/^-/, ""))
      .filter((path) => this.has(path));
    const env = Object.fromEntries(
      [...values("Environment"), ...files.map((path) => this.read(path))].flatMap(assignments),
    );
    const command = values("ExecStart")[0]!.replace(
      /\$(\w+)/g,
      (_, name: string) => env[name] ?? "",
    );
    const [, , uid, gid, , home] = (await this.shell(`getent passwd ${values("User")[0]}`)).split(
      ":",
    );

    rmSync(this.root.path(NOTIFY_SOCKET), { force: true });
    const manager = await ServiceManager.listen(this.root.path(NOTIFY_SOCKET));
    try {
      chmodSync(this.root.path(NOTIFY_SOCKET), 0o777);
      const start = {
        env: { HOME: home!, NOTIFY_SOCKET, ...env },
        user: [Number(uid), Number(gid)],
      } as const;
      const service = this.root.start(command.trim().split(/ +/), start);
      await service.reaches(manager.notified());
      assert.deepEqual(manager.messages, ["READY=1"]);
      return service;
    } finally {
      await manager.close();
    }
  }
}

/** The lines `NAME=VALUE` of a text. */
function assignments(text: string): (readonly [name: string, value: string])[] {
  return [...text.matchAll(/^(\w+)=(.*)$/gm)].map(([, name, value]) => [name!, value!]);
}
