/**
 * The bundlers of Node programs, with the settings that their manuals recommend for Node and no
 * exception for Walnut.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import commonjsModule from "@rollup/plugin-commonjs";
import { nodeResolve } from "@rollup/plugin-node-resolve";
import { build } from "esbuild";
import { rollup } from "rollup";
import webpack from "webpack";

/** Its types describe the CommonJS version, in which the function is a property. */
const commonjs = commonjsModule as unknown as typeof commonjsModule.default;

/** Bundles a program without a warning, and returns the name of the file beside it. */
export type Bundler = (folder: string, program: string) => Promise<string>;

function esbuild(format: "cjs" | "esm", file: string): Bundler {
  return async (folder, program) => {
    const options = { bundle: true, platform: "node", format, logLevel: "silent" } as const;
    const { warnings } = await build({
      ...options,
      entryPoints: [join(folder, program)],
      outfile: join(folder, file),
    });
    assert.deepEqual(warnings, []);
    return file;
  };
}

export const BUNDLERS: Readonly<Record<string, Bundler>> = {
  "esbuild (CommonJS)": esbuild("cjs", "esbuild.cjs"),
  "esbuild (ES module)": esbuild("esm", "esbuild.mjs"),

  rollup: async (folder, program) => {
    const warnings: string[] = [];
    const bundle = await rollup({
      input: join(folder, program),
      plugins: [nodeResolve({ preferBuiltins: true }), commonjs()],
      onwarn: ({ message }) => warnings.push(message),
    });
    await bundle.write({
      file: join(folder, "rollup.mjs"),
      format: "es",
      inlineDynamicImports: true,
    });
    await bundle.close();
    assert.deepEqual(warnings, []);
    return "rollup.mjs";
  },

  webpack: async (folder, program) => {
    const compiler = webpack({
      mode: "development",
      devtool: false,
      target: "node",
      context: folder,
      entry: `./${program}`,
      output: { path: folder, filename: "webpack.cjs" },
    });
    const stats = await new Promise<webpack.Stats | undefined>((resolve, reject) => {
      compiler.run((error, result) => (error === null ? resolve(result) : reject(error)));
    });
    assert.deepEqual(stats?.toJson({ all: false, errors: true, warnings: true }), {
      errors: [],
      warnings: [],
    });
    return "webpack.cjs";
  },
};
