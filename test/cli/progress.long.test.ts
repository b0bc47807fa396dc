/** Progress bars beside other output on a terminal. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";

test("a bar is erased before other text, and stays away once a pipe has output", () => {
  // Standard error pretends to be the terminal on which the reader of standard output prints.
  const script = `
    import { writeSync } from "node:fs";
    import { openBar } from "${new URL("../../src/cli/print/progress.ts", import.meta.url).href}";
    import { note, print } from "${new URL("../../src/cli/print/print.ts", import.meta.url).href}";
    Object.assign(process.stderr, { isTTY: true, columns: 80, write: (text) => writeSync(1, text) });
    const bar = openBar("Reading");
    note("remark");
    bar.show(1, 2);
    print("match");
    bar.show(2, 2);
    bar.close();
    openBar("Writing").close();`;
  const shown = execFileSync(process.execPath, ["--input-type=module", "-e", script], {
    encoding: "utf8",
  });
  const marked = shown.replaceAll("\x1b[2K", "<erased>");
  assert.match(
    marked,
    /^[^\n]*Reading .*<erased>walnut: remark\n.*Reading .* 50%.*<erased>match\n$/,
  );
});
