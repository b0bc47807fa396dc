/**
 * Lays out the treemap of sizes in `walnut open`. It divides a rectangle into areas that are
 * proportional to given sizes, each as close to a square as possible (Bruls, Huizing and van Wijk,
 * "Squarified treemaps").
 *
 * The areas are laid out in rows along the shorter side of the free space. A row takes one more
 * area as long as that does not make its most elongated area worse.
 */

/** A rectangle, in the same unit as the rectangle that is divided. */
export interface Area {
  readonly left: number;
  readonly top: number;
  readonly width: number;
  readonly height: number;
}

/**
 * Returns an area for each size, or no areas if there is nothing to divide.
 *
 * @param sizes Positive numbers in descending order.
 */
export function divide(sizes: readonly number[], width: number, height: number): Area[] {
  const totalSize = totalOf(sizes);
  if (totalSize <= 0 || width <= 0 || height <= 0) return [];
  const scale = (width * height) / totalSize;
  const surfaces = sizes.map((size) => size * scale);

  const areas: Area[] = [];
  let freeSpace: Area = { left: 0, top: 0, width, height };
  while (areas.length < surfaces.length) {
    const rowLength = Math.min(freeSpace.width, freeSpace.height);
    const row = nextRow(surfaces, areas.length, rowLength);
    freeSpace = layOutRow(row, freeSpace, areas);
  }
  return areas;
}

/** Returns the surfaces, from `start` on, that form the best row of this length. */
function nextRow(surfaces: readonly number[], start: number, rowLength: number): number[] {
  const largest = surfaces[start]!;
  let rowSurface = largest;
  let end = start + 1;
  while (end < surfaces.length) {
    const candidate = surfaces[end]!;
    const ratioWithout = worstAspectRatio(largest, surfaces[end - 1]!, rowSurface, rowLength);
    const ratioWith = worstAspectRatio(largest, candidate, rowSurface + candidate, rowLength);
    if (ratioWith > ratioWithout) break;
    rowSurface += candidate;
    end++;
  }
  return surfaces.slice(start, end);
}

/** Returns the aspect ratio of a row's most elongated area, which is its largest or its smallest. */
function worstAspectRatio(
  largest: number,
  smallest: number,
  rowSurface: number,
  rowLength: number,
): number {
  const squaredLength = rowLength * rowLength;
  const squaredSurface = rowSurface * rowSurface;
  return Math.max(
    (squaredLength * largest) / squaredSurface,
    squaredSurface / (squaredLength * smallest),
  );
}

/** Appends a row along the shorter side of the free space to `areas`. Returns the remaining space. */
function layOutRow(row: readonly number[], freeSpace: Area, areas: Area[]): Area {
  const { left, top, width, height } = freeSpace;
  const isVertical = width >= height;
  const thickness = totalOf(row) / (isVertical ? height : width);

  let position = isVertical ? top : left;
  for (const surface of row) {
    const length = surface / thickness;
    if (isVertical) areas.push({ left, top: position, width: thickness, height: length });
    else areas.push({ left: position, top, width: length, height: thickness });
    position += length;
  }

  return isVertical
    ? { left: left + thickness, top, width: Math.max(0, width - thickness), height }
    : { left, top: top + thickness, width, height: Math.max(0, height - thickness) };
}

function totalOf(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
