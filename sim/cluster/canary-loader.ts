/**
 * For `node --import`: applies the patches in WALNUT_CANARY, as JSON, to the modules that are loaded later. It imports no other module of the
 * project, which would stay unchanged.
 */
import { register } from "node:module";

const patches = process.env["WALNUT_CANARY"];
if (patches !== undefined) register("./canary-hooks.js", import.meta.url, { data: JSON.parse(patches) as unknown });
