// Where the parts of one chain are drawn. A part has the lists before and after, and gets x, y and width.

const gap = 26; // between two columns
const rowGap = 6;
const minWidth = 140;
const maxWidth = 320;
const gutter = 22; // for the links of a chain that flows downwards
const drop = 12; // between two boxes of such a chain

// columnsIn is how many boxes fit side by side.
export const columnsIn = (room) => Math.floor((room + gap) / (minWidth + gap));

// walk returns the parts in an order in which neighbours are close.
function walk(parts) {
  const seen = new Set();
  const from = (part) => (seen.has(part) ? [] : seen.add(part) && [...part.before.flatMap(from), part, ...part.after.flatMap(from)]);
  return parts.flatMap(from);
}

// columnOf is the length of the longest way to a part.
export function columnOf(part) {
  if (part.column === undefined) {
    part.column = 0; // ends a cycle
    part.column = Math.max(0, ...part.before.map((other) => columnOf(other) + 1));
  }
  return part.column;
}

export const columnsOf = (parts) => 1 + Math.max(...parts.map(columnOf));

// assignRows puts each part in the row of its first predecessor, or below; one for errors comes last. A link across columns keeps its row free.
function assignRows(parts) {
  const taken = new Set();
  for (const part of parts.toSorted((a, b) => a.column - b.column || Boolean(a.forErrors) - Boolean(b.forErrors))) {
    const reach = Math.max(part.column + 1, ...part.after.map(columnOf));
    const cells = (row) => Array.from({ length: reach - part.column }, (_, i) => `${part.column + i} ${row}`);
    part.row = part.before.length ? Math.min(...part.before.map((other) => other.row ?? 0)) : 0;
    while (cells(part.row).some((cell) => taken.has(cell))) part.row++;
    for (const cell of cells(part.row)) taken.add(cell);
  }
  return 1 + Math.max(...parts.map((part) => part.row));
}

// wideLayout lets messages flow from left to right. heightAt returns the height that the boxes need at a width.
export function wideLayout(chain, room, heightAt) {
  const parts = walk(chain);
  const columns = Math.max(3, columnsOf(parts));
  const rows = assignRows(parts);
  const width = Math.min(maxWidth, Math.floor((room + gap) / columns) - gap);
  const height = heightAt(width);
  for (const part of parts) Object.assign(part, { x: part.column * (width + gap), y: part.row * (height + rowGap), width, height });
  const path = (from, to) => {
    const [start, end] = [from.y + height / 2, to.y + height / 2];
    return `M${from.x + width} ${start}H${to.x - gap}C${to.x - gap / 2} ${start} ${to.x - gap + 4} ${end} ${to.x - 8} ${end}h7`;
  };
  return { parts, width: room, height: rows * (height + rowGap) - rowGap, path };
}

// narrowLayout lets messages flow downwards. A link that skips a part goes around it on the left.
export function narrowLayout(chain, room, heightAt) {
  const ordered = new Set();
  const entered = new Set();
  const add = (part) => {
    if (entered.has(part)) return;
    entered.add(part);
    part.before.forEach(add);
    ordered.add(part);
  };
  walk(chain).forEach(add);
  const height = heightAt(room - gutter);
  const step = height + drop;
  [...ordered].forEach((part, i) => Object.assign(part, { x: gutter, y: i * step, width: room - gutter, height }));
  const path = (from, to) => (to.y - from.y === step ? `M${gutter + 40} ${from.y + height}V${to.y - 1}`
    : `M${gutter} ${from.y + height - 12}H${2 + 4 * ((to.y / step) % 3)}V${to.y + 12}H${gutter - 1}`);
  return { parts: [...ordered], width: room, height: ordered.size * step, path };
}
