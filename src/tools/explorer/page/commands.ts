/** Commands for a shell, ready to copy. */
import type { CommandsView } from "../views.js";
import { element, on, prose } from "./dom.js";

const SHOWN_MS = 2000;

export function commandsOf({ title, loses, commands }: CommandsView): HTMLElement {
  const section = element(
    "section",
    { class: "commands" },
    element(
      "h3",
      {},
      ...prose(title),
      loses === null ? undefined : element("strong", { class: "loss" }, ` (loses ${loses})`),
    ),
  );
  if (commands.length === 0) return section;
  const text = commands.join("\n");
  const code = element("pre", { tabindex: "0", "aria-label": "Commands" }, text);
  const label = element("span", { role: "status" }, "Copy");
  const button = on(element("button", { type: "button" }, label), "click", () => {
    navigator.clipboard.writeText(text).then(
      () => (label.textContent = "Copied"),
      () => {
        getSelection()?.selectAllChildren(code); // a browser without permission: the user copies it
        label.textContent = "Selected";
      },
    );
    window.setTimeout(() => (label.textContent = "Copy"), SHOWN_MS);
  });
  section.append(element("div", { class: "code" }, code, button));
  return section;
}
