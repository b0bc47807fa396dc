/**
 * The packages for arm64 under QEMU. The server runs in the unpacked image, so it has only the
 * libraries that the image brings.
 */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync } from "node:fs";
import test from "node:test";
import { ARM64, PACKAGES, packagesOf } from "../../../packaging/release.ts";
import { hashOf } from "../../../packaging/tree.ts";
import { reference } from "../../support/binaries.ts";
import { unpackImage } from "./image-layout.ts";
import { host, type Program, Root } from "./root.ts";

const WALNUT = "/usr/local/bin/walnut";
const ON_ARM = ["/qemu", "-cpu", "cortex-a72", WALNUT];
const ON_X64 = ["/x64/walnut"];
const LIBRT = "/lib/x86_64-linux-gnu/librt.so.1";

const { root } = unpackImage(ARM64);
root.write("/qemu", readFileSync("/usr/bin/qemu-aarch64-static"), 0o755);
root.write("/etc/hosts", "127.0.0.1 localhost\n");
root.mountSystem();

const etcdctl = (...args: string[]): string =>
  host(reference().etcdctl, "--dial-timeout=60s", "--command-timeout=60s", ...args);
const asRoot = (...args: string[]): string => etcdctl("--user=root:secret", ...args);

test("the image and the Debian package have the executable for arm64", () => {
  const { executable, debian } = packagesOf(ARM64);
  assert.equal(hashOf(root.path(WALNUT)), hashOf(executable));
  assert.equal(host("dpkg-deb", "--field", debian, "Architecture"), "arm64\n");
  const sums = host("dpkg-deb", "--info", debian, "md5sums");
  assert.ok(sums.includes(`${hashOf(executable, "md5")}  usr/bin/walnut\n`), sums);
});

test("a directory goes from x64 to arm64, through a kill, and back", async (t) => {
  // Not the image's root: there the x64 executable would find the native libraries for arm64.
  const x64 = new Root();
  x64.addProgram(PACKAGES.executable, ON_X64[0]);
  x64.write(LIBRT, readFileSync(LIBRT), 0o755);
  x64.mountSystem();
  for (const folder of ["/tmp", "/data"]) mkdirSync(x64.path(folder));
  host("mount", "--bind", root.path("/var/lib/etcd"), x64.path("/data"));

  let server: Program | undefined;
  t.after(async () => server?.stop("SIGKILL"));
  const start = async (on: "x64" | "arm64"): Promise<Program> => {
    const env = { NODE_DEBUG: "walnut" };
    server =
      on === "x64"
        ? x64.start(ON_X64, { cwd: "/data" })
        : root.start(ON_ARM, { cwd: "/var/lib/etcd", env });
    await server.prints("ready to serve client requests");
    return server;
  };

  const first = await start("x64");
  for (let i = 0; i < 20; i++) etcdctl("put", `x64/${i}`, "v".repeat(i * 1000 + 1));
  for (const words of ["user add root:secret", "user grant-role root root", "auth enable"]) {
    etcdctl(...words.split(" "));
  }
  const ofX64 = asRoot("endpoint", "hashkv");
  await first.stop();

  const killed = await start("arm64");
  assert.match(killed.stderr, /compiled code of main\.cjs: accepted/);
  assert.equal(asRoot("endpoint", "hashkv"), ofX64);
  for (let i = 0; i < 10; i++) assert.equal(asRoot("put", `arm64/${i}`, String(i)), "OK\n");
  const ofArm = asRoot("endpoint", "hashkv");
  assert.notEqual(ofArm, ofX64);
  await killed.stop("SIGKILL");

  const restarted = await start("arm64");
  assert.equal(asRoot("endpoint", "hashkv"), ofArm);
  assert.equal(
    await root.run([
      ...ON_ARM,
      "--user=root:secret",
      "--dial-timeout=60s",
      "--command-timeout=60s",
      "get",
      "arm64/9",
    ]),
    "arm64/9\n9\n",
  );
  await restarted.stop();

  await start("x64");
  assert.equal(asRoot("endpoint", "hashkv"), ofArm);
});
