// The names in the boxes of the map. Addresses often differ only at their ends, so a long name is wrapped, and then loses its middle.
import { visible } from './text.js';

const ruler = document.createElement('canvas').getContext('2d');
ruler.font = '600 13px system-ui, sans-serif'; // as .part .label

const mostSigns = 120; // more never fit on a line

// fitting returns how many of the first signs fit into a width.
function fitting(signs, width) {
  let [low, high] = [1, Math.min(signs.length, mostSigns)];
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if (ruler.measureText(signs.slice(0, middle).join('')).width <= width) low = middle;
    else high = middle - 1;
  }
  return low;
}

const isSeparator = (sign) => /[^\p{L}\p{N}]/u.test(sign);

// wholeWords returns how many of the first signs fit, without a part of a word unless that would leave half of the line empty.
function wholeWords(signs, width) {
  const full = fitting(signs, width);
  const words = signs.slice(0, full).findLastIndex(isSeparator) + 1;
  return words > full / 2 ? words : full;
}

function wrapped(name, width) {
  const fits = (text) => ruler.measureText(text).width <= width;
  if (fits(name)) return [name];
  const signs = [...name];
  const full = fitting(signs, width);
  const end = [signs.slice(0, full).findLastIndex(isSeparator) + 1, full].find((n) => fits(signs.slice(n).join('')));
  if (end) return [signs.slice(0, end).join(''), signs.slice(end).join('')];
  const tail = wholeWords(['…', ...signs.toReversed()], width) - 1;
  return [signs.slice(0, wholeWords(signs, width)).join(''), `…${signs.slice(signs.length - tail).join('')}`];
}

const known = new Map(); // the map is planned several times every two seconds
const mostKnown = 5000;

// linesOf returns a name as one line or two.
export function linesOf(name, width) {
  const key = `${width} ${name}`;
  if (known.size >= mostKnown) known.clear();
  if (!known.has(key)) known.set(key, wrapped(visible(name), width));
  return known.get(key);
}
