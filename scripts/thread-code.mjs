// Makes the code of a worker thread, a member's or a backup's: one script with all files of the bundle that the thread needs. It is a text in the package, which
// the bundler of a program copies like any other; a file beside the package would be left behind (docs/decisions/worker-thread.md).

/**
 * Runs in the thread. The files get the names that they have in the package, for stack traces and `positions.json`.
 *
 * @param {Record<string, string>} files
 * @param {string} entry
 * @param {string} ownPath where the package's code is in the program's thread; native packages are resolved from there
 */
function load(files, entry, ownPath) {
  const { dirname, join } = require("node:path");
  const modules = new Map();
  const requireOwn = (name) => {
    if (!name.startsWith("./")) return require(name);
    if (!modules.has(name)) {
      const module = { exports: {} };
      modules.set(name, module);
      const filename = join(dirname(ownPath), name);
      const parameters = ["exports", "require", "module", "__filename"];
      const run = require("node:vm").compileFunction(files[name], parameters, { filename });
      run(module.exports, requireOwn, module, filename);
    }
    return modules.get(name).exports;
  };
  requireOwn(entry);
}

/**
 * @param {Map<string, string>} codes the files of the bundle, by name
 * @param {string} entry the file that the thread runs
 * @param {string} ownPath an expression for the path of the package's code
 * @returns {string} an expression for the script
 */
export function threadCode(codes, entry, ownPath) {
  const files = {};
  const add = (name) => {
    if (name in files) return;
    files[name] = codes.get(name.slice("./".length));
    for (const [, other] of files[name].matchAll(/\brequire\("(\.\/[\w.-]+\.cjs)"\)/g)) add(other);
  };
  add(`./${entry}`);
  const call = `(${load.toString()})(${JSON.stringify(files)}, "./${entry}", `;
  return `${JSON.stringify(call)} + JSON.stringify(${ownPath}) + ")"`;
}
