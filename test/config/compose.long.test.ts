/**
 * `examples/compose.yaml` without containers: its commands and variables, with a port of loopback
 * for each address and a folder for each volume.
 */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { parse } from "yaml";
import { IMAGE_NAME } from "../../packaging/release.ts";
import { runInProcess } from "../cli/command-lines.ts";
import { PROJECT, walnut } from "../support/binaries.ts";
import { freePort } from "../support/ports.ts";
import { Running } from "../support/running.ts";
import { TestServers } from "../support/servers.ts";

type Service = Readonly<Record<"command" | "ports" | "volumes", readonly string[]>> & {
  readonly image: string;
  readonly environment: Readonly<Record<string, string>>;
  readonly healthcheck: { readonly test: readonly string[] };
};

const { services, volumes } = parse(readFileSync(join(PROJECT, "examples/compose.yaml"), "utf8"), {
  merge: true,
}) as {
  readonly services: Readonly<Record<string, Service>>;
  readonly volumes: object;
};
const names = Object.keys(services);

test("each service has the image of this version, its own named volume, and a port only on loopback", () => {
  for (const { image, ports } of Object.values(services)) {
    assert.equal(image, IMAGE_NAME);
    assert.match(ports.join(), /^127\.0\.0\.1:\d+:2379$/);
  }
  const mounted = Object.values(services).map((service) => service.volumes[0]!.split(":")[0]);
  assert.deepEqual(mounted, Object.keys(volumes));
});

test("the services form a cluster of three, keep their data in their volumes, and pass their health checks", async (t) => {
  const servers = TestServers.for(t);
  const { folder } = servers;
  const ports = new Map<string, number>();
  for (const name of names) {
    for (const port of [2379, 2380]) ports.set(`${name}:${port}`, await freePort());
  }
  const outside = (name: string, text: string): string =>
    text
      .replaceAll(/([\w.]+):(2379|2380)\b/g, (_, host: string, port: string) => {
        const owner = ["0.0.0.0", "127.0.0.1"].includes(host) ? name : host;
        return `127.0.0.1:${ports.get(`${owner}:${port}`)}`;
      })
      .replace(services[name]!.volumes[0]!.split(":")[1]!, join(folder, name));

  const members = Object.entries(services).map(([name, { command, environment }]) => {
    assert.equal(command[0], "walnut");
    const env = Object.fromEntries(
      Object.entries(environment).map(([key, value]) => [key, outside(name, value)]),
    );
    assert.ok(env["ETCD_DATA_DIR"]?.startsWith(folder), "the data directory is outside the volume");
    return servers.own(
      new Running(
        [...walnut().command, ...command.slice(1).map((word) => outside(name, word))],
        env,
      ),
    );
  });
  for (const member of members) await member.mustStart();

  for (const [name, { healthcheck }] of Object.entries(services)) {
    const [form, program, ...args] = healthcheck.test.map((word) => outside(name, word));
    assert.deepEqual([form, program], ["CMD", "walnut"]);
    const { code, stderr } = await runInProcess({ args });
    assert.equal(code, 0, stderr);
    assert.ok(existsSync(join(folder, name, "data/member/snap/db")));
  }
  const { stdout } = await runInProcess({
    args: ["member", "list", outside("m1", "--endpoints=m1:2379")],
  });
  assert.deepEqual(stdout.match(/(?<=started, )\w+/g)?.sort(), names);
  assert.doesNotMatch(
    members.flatMap(({ log }) => log).join("\n"),
    /unrecognized environment variable/,
  );
});
