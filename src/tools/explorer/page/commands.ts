/**
 * Shows shell commands on the web page of `walnut open`, with a button that copies them. The page
 * itself never runs a command.
 */
import type { CommandsView } from "../views.ts";
import { type Child, element, on, prose } from "./dom.ts";

/** After a click, the copy button shows the outcome for this long. */
const FEEDBACK_MS = 2000;

/** Creates a section with a title that says what the commands do and what they lose. */
export function commandsSection({ title, loses, commands }: CommandsView): HTMLElement {
  const heading = element("h3", {}, ...prose(title));
  if (loses !== null) heading.append(element("strong", { class: "loss" }, ` (loses ${loses})`));

  const section = element("section", { class: "commands" }, heading);
  if (commands.length > 0) {
    const words = unbreakableWords(commands.join("\n"));
    const code = element("pre", { tabindex: "0", "aria-label": "Commands" }, ...words);
    section.append(withCopyButton(code));
  }
  return section;
}

/** Creates a `commandsSection` for one command that loses nothing. */
export function singleCommandSection(title: string, command: string): HTMLElement {
  return commandsSection({ title, loses: null, commands: [command] });
}

/** Wraps a block of text together with a button that copies the text as it is at the click. */
export function withCopyButton(code: HTMLElement): HTMLElement {
  const label = element("span", { role: "status" }, "Copy");
  // `data-unchanged` keeps the update of a live view from resetting the label.
  const button = element("button", { type: "button", "data-unchanged": true }, label);
  on(button, "click", () => copyText(button.previousElementSibling!, label));
  return element("div", { class: "code" }, code, button);
}

function copyText(block: Element, label: HTMLElement): void {
  navigator.clipboard.writeText(block.textContent).then(
    () => {
      label.textContent = "Copied";
    },
    () => {
      // The browser has denied access to the clipboard. Select the text for the user to copy.
      getSelection()?.selectAllChildren(block);
      label.textContent = "Selected";
    },
  );
  window.setTimeout(() => {
    label.textContent = "Copy";
  }, FEEDBACK_MS);
}

/** Puts each word into a box, because a browser would break a line after the dashes of a flag. */
function unbreakableWords(text: string): Child[] {
  return text.split(/([ \n]+)/).map((part, i) => {
    const isSeparator = i % 2 === 1;
    return isSeparator ? part : element("span", { class: "word" }, part);
  });
}
