/**
 * Draws the table as an SVG bar chart. The length of a bar is the ratio of a server's figure to
 * etcd's, so rows with different units can be compared. The scale is linear and ends at 4; longer
 * bars are cut off. A line on a bar is the range over the rounds. Why no charting library is used:
 * docs/decisions/dependencies.md#the-benchmark.
 */
import { describeSpread } from "../figures.ts";
import { describeRatio, type Row } from "./rows.ts";

const WIDTH = 1110;
const MARGIN = 16;
const TITLE_WIDTH = 380;
const FIGURE_WIDTH = 340;
const BAR_HEIGHT = 12;
const ROW_GAP = 9;
const RATIO_MAX = 4;
const PANELS = [
  ["more", "Speed: longer is better"],
  ["less", "Cost: shorter is better"],
] as const;
const COLORS = ["#9db4c8", "#b5651d"];
const PAPER = "#ffffff";
const TEXT = "#24292f";
const LINE = "#c8ccd0";

/** @returns the text of an SVG file */
export function drawBarChart(rows: readonly Row[], etcdName: string): string {
  const servers = [etcdName, "Walnut"];
  const canvas = new Canvas();
  canvas.text(MARGIN, 24, `Walnut compared with ${etcdName}`, { size: 16, bold: true });
  drawLegend(canvas, servers);
  for (const [better, title] of PANELS) {
    drawPanel(
      canvas,
      title,
      rows.filter((row) => row.better === better),
      servers,
    );
  }
  return canvas.svg();
}

function drawLegend(canvas: Canvas, servers: readonly string[]): void {
  for (const [i, server] of servers.entries()) {
    const left = MARGIN + i * 140;
    canvas.bar(left, 38, 12, 10, colorOf(i), server);
    canvas.text(left + 18, 47, server);
  }
  canvas.below = 64;
}

const BARS_LEFT = MARGIN + TITLE_WIDTH;
const BARS_WIDTH = WIDTH - BARS_LEFT - FIGURE_WIDTH - MARGIN;
const xOf = (ratio: number): number =>
  BARS_LEFT + (Math.min(ratio, RATIO_MAX) / RATIO_MAX) * BARS_WIDTH;

function drawPanel(
  canvas: Canvas,
  title: string,
  rows: readonly Row[],
  servers: readonly string[],
): void {
  canvas.text(MARGIN, canvas.below + 12, title, { bold: true });
  for (let ratio = 0; ratio <= RATIO_MAX; ratio++) {
    canvas.text(xOf(ratio), canvas.below + 12, `${ratio}×`, { anchor: "middle" });
  }
  const top = canvas.below + 20;
  const height = servers.length * BAR_HEIGHT;
  const bottom = top + rows.length * (height + ROW_GAP);
  for (let ratio = 0; ratio <= RATIO_MAX; ratio++) {
    canvas.line(xOf(ratio), top, bottom, ratio === 1);
  }
  let y = top + 4;
  for (const row of rows) {
    canvas.text(MARGIN, y + height / 2 + 4, row.title);
    drawBars(canvas, y, row, servers);
    y += height + ROW_GAP;
  }
  canvas.below = bottom + 20;
}

function drawBars(
  canvas: Canvas,
  top: number,
  { unit, result }: Row,
  servers: readonly string[],
): void {
  if (typeof result === "string") {
    return canvas.text(BARS_LEFT + 4, top + BAR_HEIGHT + 4, "not measured", { halo: true });
  }
  for (const [i, figures] of [result.etcd, result.walnut].entries()) {
    const at = (value: number): number => xOf(value / result.etcd.median);
    const figure = `${describeSpread(figures)} ${unit}`;
    const y = top + i * BAR_HEIGHT;
    canvas.bar(
      BARS_LEFT,
      y,
      at(figures.median) - BARS_LEFT,
      BAR_HEIGHT - 1,
      colorOf(i),
      `${servers[i]}: ${figure}`,
    );
    canvas.range(at(figures.low), at(figures.high), y + (BAR_HEIGHT - 1) / 2);
    const label = i === 0 ? figure : `${figure}, ratio ${describeRatio(result.ratio)}`;
    canvas.text(at(figures.high) + 4, y + BAR_HEIGHT - 2, label, { size: 10, halo: true });
  }
}

const colorOf = (server: number): string => COLORS[server % COLORS.length]!;

interface TextStyle {
  readonly size?: number;
  readonly bold?: boolean;
  readonly anchor?: "start" | "middle";
  readonly halo?: boolean;
}

/** Collects SVG elements and tracks the height they need. */
class Canvas {
  readonly #elements: string[] = [];
  below = 0;

  /** @param style `halo`: adds a background, so that the text is readable on top of a line */
  text(x: number, y: number, text: string, style: TextStyle = {}): void {
    const { size = 11, bold = false, anchor = "start", halo = false } = style;
    const weight = bold ? ` font-weight="600"` : "";
    const around = halo ? ` stroke="${PAPER}" stroke-width="3" paint-order="stroke"` : "";
    this.#elements.push(
      `<text x="${number(x)}" y="${number(y)}" font-size="${size}"${weight}${around} text-anchor="${anchor}">${escape(text)}</text>`,
    );
  }

  bar(x: number, y: number, width: number, height: number, color: string, title: string): void {
    this.#elements.push(
      `<rect x="${number(x)}" y="${number(y)}" width="${number(width)}" height="${number(height)}" fill="${color}"><title>${escape(title)}</title></rect>`,
    );
  }

  line(x: number, top: number, bottom: number, strong: boolean): void {
    const stroke = strong ? `stroke="${TEXT}"` : `stroke="${LINE}" stroke-dasharray="2 3"`;
    this.#elements.push(
      `<line x1="${number(x)}" y1="${number(top)}" x2="${number(x)}" y2="${number(bottom)}" ${stroke}/>`,
    );
  }

  range(left: number, right: number, y: number): void {
    this.#elements.push(
      `<path d="M${number(left)} ${number(y)}H${number(right)}" stroke="${TEXT}"/>`,
    );
  }

  svg(): string {
    const height = Math.ceil(this.below);
    return [
      `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" font-family="system-ui, sans-serif" fill="${TEXT}">`,
      `<rect width="${WIDTH}" height="${height}" fill="${PAPER}"/>`,
      ...this.#elements,
      `</svg>`,
      "",
    ].join("\n");
  }
}

const number = (value: number): string => String(Math.round(value * 10) / 10);

const escape = (text: string): string =>
  text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
