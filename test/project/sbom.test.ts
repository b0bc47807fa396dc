/**
 * The SBOM of the npm package. `test/packaging/system/executable.ts` checks those of the other
 * packages.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { BUNDLE } from "../../packaging/release.ts";
import { type Sbom, SBOM_FILE } from "../../packaging/sbom.ts";
import { checkSbom } from "../support/sbom.ts";

const text = readFileSync(join(BUNDLE, SBOM_FILE), "utf8");
const sbom = JSON.parse(text) as Sbom;

test("the SBOM is valid, and has the bundled and the native packages", () =>
  checkSbom(text, [
    "pkg:npm/@koromix/koffi-linux-x64@",
    "pkg:npm/@node-rs/bcrypt-linux-arm64-gnu@",
  ]));

test("an SBOM that lacks a bundled package or breaks the schema is rejected", async () => {
  for (const name of ["commander", "string-width", "client-s3"]) {
    const components = sbom.components.filter((component) => component.name !== name);
    await assert.rejects(
      checkSbom(JSON.stringify({ ...sbom, components })),
      new RegExp(`lacks \\S*${name}@`),
    );
  }
  await assert.rejects(checkSbom(text.replace('"library"', '"package"')), /schema/);
});
