import assert from "node:assert/strict";
import { test } from "node:test";
import { type Contact, locate, urlsOfMissing } from "./discovery.ts";

const MEMBERS = [
  { id: "a1", clientUrls: ["http://m1:2379", "http://0.0.0.0:2379"] },
  { id: "a2", clientUrls: ["http://m2:2379"] },
  { id: "a3", clientUrls: ["http://0.0.0.0:2379"] },
  { id: "a4", clientUrls: [] },
];

function kindsAfter(...contacts: Contact[]): string {
  const places = MEMBERS.map((member) => locate(member, MEMBERS, contacts));
  return places
    .map((place) => (place.kind === "silent" ? `silent ${place.tried.length}` : place.kind))
    .join(", ");
}

test("a member is where its ID answers, and silence counts only at a URL that is its own", () => {
  assert.equal(
    kindsAfter({ url: "0.0.0.0:2379", memberId: undefined }),
    "silent 0, silent 0, shared, silent 0",
  );
  assert.equal(
    kindsAfter({ url: "m2:2379", memberId: undefined }),
    "silent 0, silent 1, shared, silent 0",
  );
  assert.equal(
    kindsAfter({ url: "m2:2379", memberId: "a3" }),
    "silent 0, displaced, answers, silent 0",
  );
  assert.equal(
    kindsAfter({ url: "m2:2379", memberId: "ff" }),
    "silent 0, silent 1, shared, silent 0",
  );
});

test("the URLs of the members that have not answered are asked, each once", () => {
  assert.deepEqual(
    urlsOfMissing(MEMBERS, [{ url: "other:2379", memberId: "a2" }]),
    MEMBERS[0]!.clientUrls,
  );
});
