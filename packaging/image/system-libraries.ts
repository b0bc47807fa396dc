/** The C and C++ libraries that Node needs. They are copied from the Debian packages of the machine that builds the image. */
import { basename } from "node:path";
import { PackagingError, tool } from "../tool.js";
import { PROGRAM_MODE, type Tree } from "../tree.js";

const LOADER = "ld-linux-x86-64.so.2";
const FOLDER = "lib/x86_64-linux-gnu";

/** What Node and the native packages are linked with, by Debian package. Since version 2.34, libc itself resolves host names. */
const LIBRARIES: Readonly<Record<string, readonly string[]>> = {
  libc6: [LOADER, "libc.so.6", "libdl.so.2", "libm.so.6", "libpthread.so.0", "librt.so.1"],
  "libgcc-s1": ["libgcc_s.so.1"],
  "libstdc++6": ["libstdc++.so.6"],
};

/** The licenses to which their copyright files refer. */
const COMMON_LICENSES = ["GPL-2", "GPL-3", "LGPL-2.1"];

/** Adds the libraries, their licenses, and their versions in the place where vulnerability scanners look for them. */
export function addSystemLibraries(tree: Tree): void {
  for (const [name, libraries] of Object.entries(LIBRARIES)) {
    const paths = tool("dpkg-query", ["--listfiles", `${name}:amd64`]).split("\n");
    for (const library of libraries) {
      const source = paths.find((path) => basename(path) === library);
      if (source === undefined)
        throw new PackagingError(`this machine's ${name} has no ${library}: build on Debian 12`);
      tree.copy(`${FOLDER}/${library}`, source, PROGRAM_MODE);
    }
    tree.copy(`usr/share/doc/${name}/copyright`, `/usr/share/doc/${name}/copyright`);
    const fields = ["Package", "Status", "Architecture", "Source", "Version"].map(
      (field) => `${field}: \${${field}}\n`,
    );
    tree.write(
      `var/lib/dpkg/status.d/${name}`,
      tool("dpkg-query", ["--show", `--showformat=${fields.join("")}`, `${name}:amd64`]),
    );
  }
  tree.link(`lib64/${LOADER}`, `../${FOLDER}/${LOADER}`);
  tree.copy("etc/os-release", "/etc/os-release");
  for (const name of COMMON_LICENSES)
    tree.copy(`usr/share/common-licenses/${name}`, `/usr/share/common-licenses/${name}`);
}
