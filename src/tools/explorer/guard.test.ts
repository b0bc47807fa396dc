import assert from "node:assert/strict";
import { test } from "node:test";
import { admit, type RequestHead } from "./guard.ts";
import { divide } from "./page/treemap-layout.ts";

const PORT = 4321;
const SECRET = "a-secret-of-this-test";

interface Changes {
  readonly method?: string;
  readonly path?: string;
  readonly host?: string | undefined;
  readonly origin?: string;
  readonly site?: string;
}

function outcome(changes: Changes): string {
  const { method = "GET", path = `/${SECRET}/`, origin, site } = changes;
  const host = "host" in changes ? changes.host : `127.0.0.1:${PORT}`;
  const request: RequestHead = {
    method,
    url: path,
    headers: { host, origin, "sec-fetch-site": site },
  };
  const admission = admit(request, PORT, SECRET);
  return admission.kind === "admitted"
    ? `admitted ${admission.path}`
    : `${admission.status} ${admission.reason}`;
}

test("only requests of the page itself are admitted", () => {
  const own = `http://127.0.0.1:${PORT}`;
  const forget = `/${SECRET}/api/forget`;
  const cases: readonly (readonly [Changes, RegExp])[] = [
    [{}, /^admitted $/],
    [{ site: "none" }, /^admitted $/],
    [{ host: `localhost:${PORT}` }, /^admitted $/],
    [{ path: `/${SECRET}/api/keys?key=YQ` }, /^admitted api\/keys$/],
    [{ path: `/${SECRET}/api/keys`, origin: own, site: "same-origin" }, /^admitted api\/keys$/],
    [{ method: "POST", path: forget, origin: own, site: "same-origin" }, /^admitted api\/forget$/],
    [{ host: "rebound.example" }, /^421 /],
    [{ host: `rebound.example:${PORT}` }, /^421 /],
    [{ host: "127.0.0.1:80" }, /^421 /],
    [{ host: undefined }, /^421 /],
    [{ origin: "http://other.example" }, /^403 /],
    [{ origin: "null" }, /^403 /],
    [{ origin: `http://127.0.0.1:${PORT + 1}` }, /^403 /],
    [{ origin: `https://127.0.0.1:${PORT}` }, /^403 /],
    [{ path: `/${SECRET}/api/keys`, site: "cross-site" }, /^403 /],
    [{ path: `/${SECRET}/page.js`, site: "same-site" }, /^403 /],
    [{ path: "/" }, /^404 .*whole address/],
    [{ path: `/${SECRET}` }, /^404 /],
    [{ path: `/${SECRET.slice(1)}/` }, /^404 /],
    [{ path: `/${SECRET}x/api/keys` }, /^404 /],
    [{ method: "POST" }, /^405 /],
    [{ path: forget }, /^405 /],
    [{ method: "POST", path: forget }, /^403 no Origin/],
  ];
  for (const [changes, expected] of cases) {
    assert.match(outcome(changes), expected, JSON.stringify(changes));
  }
});

test("the areas of a treemap fill it, in proportion to the sizes", () => {
  const sizes = [600, 300, 90, 9, 1];
  const areas = divide(sizes, 200, 100);
  for (const [i, { left, top, width, height }] of areas.entries()) {
    assert.ok(Math.abs(width * height - sizes[i]! * 20) < 0.01, `area ${i}`);
    assert.ok(
      left >= 0 && top >= 0 && left + width < 200.01 && top + height < 100.01,
      `position ${i}`,
    );
  }
  assert.equal(areas.length, sizes.length);
  assert.deepEqual(divide([], 200, 100), []);
});
