/**
 * The reference of the tests is installed whatever Debian's sid has, and a suite names the files
 * that need the right one. apt is replaced by scripts.
 */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { PROJECT, skipReason } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import { run } from "../support/tools.ts";

/** The variable with the name of a suite has its version of etcd. */
const APT = {
  "apt-get": `case $1$2 in indextargets*) echo file:/debian ;; -qqdownload) echo "\${3#*=}" >"\${3%=*}_1.deb" ;; esac`,
  "apt-cache": `echo "$2 | $(printenv "$(basename "$(dirname "$APT_CONFIG")")") | Packages"`,
  "dpkg-deb": `mkdir -p "$3/usr/bin" && printf '#!/bin/sh\\necho etcd Version: %s\\n' "$(cat "$2")" >"$3/usr/bin/etcd" && chmod +x "$3/usr/bin/etcd"`,
};

for (const [sid, forky, installed] of [
  ["3.5.30-2", "3.5.30-1", "3.5.30-2"],
  ["3.5.33-1", "3.5.30-2", "3.5.30-2"],
  ["3.6.14-1", "3.5.33-1", "3.5.33-1"],
  ["3.6.14-1", "", "3.5.16-4"],
] as const) {
  test(
    `with "${sid}" in sid and "${forky}" in forky, the reference is ${installed}`,
    { skip: skipReason() },
    async (t) => {
      const { folder } = TestServers.for(t);
      const [bin, target] = [join(folder, "bin"), join(folder, "etcd")];
      mkdirSync(bin);
      for (const [name, line] of Object.entries(APT)) {
        writeFileSync(join(bin, name), `#!/bin/sh\n${line}\n`, { mode: 0o755 });
      }
      const env = {
        PATH: `${bin}:${process.env["PATH"]}`,
        WALNUT_ETCD_DIR: target,
        sid,
        forky,
        trixie: "3.5.16-4",
      };
      const { code, stderr } = await run(
        join(PROJECT, "scripts/install-etcd.sh"),
        [target, "sid"],
        { env },
      );
      assert.equal(code, 0, stderr);
      assert.ok(stderr.includes(`etcd Version: ${installed}`), stderr);
      const isOther = !installed.startsWith("3.5.30");
      assert.equal(stderr.includes("takes its place"), isOther);

      const listing = `import("${PROJECT}/scripts/test/programs.ts").then((m) => console.log(JSON.stringify(m.filesForOtherPatch().paths)))`;
      const paths = JSON.parse(
        (await run(process.execPath, ["-e", listing], { env })).stdout,
      ) as string[];
      assert.equal(paths.length > 0, isOther);
      for (const path of paths) assert.ok(existsSync(join(PROJECT, path)), path);
    },
  );
}
