// How elements are made, and how the document is brought up to date. All text goes through visible() into text nodes, never into HTML.
import { visible } from './text.js';

const roles = { table: 'table', thead: 'rowgroup', tbody: 'rowgroup', tr: 'row', td: 'cell' }; // CSS takes them away on a phone

function fill(made, attributes, content) {
  for (const [key, value] of Object.entries(attributes || {})) if (value || value === 0 || value === '') made.setAttribute(key, value);
  for (const part of content.flat(Infinity)) {
    if (part instanceof Node) made.append(part);
    else if (part || part === 0) made.append(document.createTextNode(visible(part)));
  }
  return made;
}

// element makes one; its content is elements and texts, or lists of them. Empty ones are left out.
export function element(name, attributes, ...content) {
  return fill(document.createElement(name), { role: roles[name], ...attributes }, content);
}

export const drawing = (name, attributes, ...content) => fill(document.createElementNS('http://www.w3.org/2000/svg', name), attributes, content);

export const styled = (style, ...content) => element('span', { class: style }, ...content);
export const name = (id) => element('bdi', null, id);
export const names = (ids) => ids.map((id, i) => [i > 0 ? ', ' : '', name(id)]);
export const paragraph = (style, ...content) => element('p', { class: style }, ...content);

export const section = (key, ...content) => element('section', { 'data-key': key }, ...content);

// heading is the title of a section, with links or buttons on its right.
export const heading = (title, ...tools) => element('div', { class: 'heading' }, element('h2', null, title), element('div', { class: 'tools' }, tools));

// badge is a state. tone is good, warn, bad, info or plain.
export const badge = (tone, ...content) => styled(`badge ${tone}`, ...content);

// clipped is a name on one line, which is cut with an ellipsis if it is too long.
export const clipped = (text) => element('bdi', { class: 'clipped', title: visible(text) }, text);

export const warnings = (texts) => (texts || []).map((text) => paragraph('notice warn', text));
export const empty = (...content) => paragraph('empty', ...content);

// field is an input or a select with its label. options are [value, text].
export const field = (label, input) => element('label', { class: 'field' }, element('span', null, label), input);
export const select = (key, value, options) => element('select', { name: key },
  options.map(([option, text]) => element('option', { value: option, selected: option === (value || '') && '' }, text)));

export const button = (label, attributes) => element('button', { type: 'button', ...attributes }, label);

// action is a button that actions.js handles. data become its data attributes.
export const action = (label, what, data, style) => button(label,
  { class: style, 'data-do': what, ...Object.fromEntries(Object.entries(data || {}).map(([key, value]) => [`data-${key}`, value])) });

export const row = (key, ...cells) => ({ key, cells });

// table has a column for each [title, style]; the first cell of a row names it. A row is its cells, with a key by which it is known again.
export function table(columns, rows) {
  const cell = (content, i) => {
    const [title, style] = columns[i];
    if (i === 0) return element('th', { scope: 'row', role: 'rowheader', class: style }, content);
    const inner = element('div', null, content); // one box beside the title, on a phone
    return element('td', { 'data-label': title, class: style }, inner.childNodes.length ? inner : '');
  };
  return element('table', null,
    element('thead', null, element('tr', null, columns.map(([title, style]) => element('th', { scope: 'col', role: 'columnheader', class: style }, title)))),
    element('tbody', null, rows.map(({ key, cells }) => element('tr', { 'data-key': key }, cells.map(cell)))));
}

export function facts(rows) {
  return element('dl', null, rows.filter((row) => row).map(([title, ...content]) => [element('dt', null, title), element('dd', null, ...content)]));
}

// update makes an element of the document equal to a new one. It changes only what differs, so that a selected text stays selected, and a
// button keeps the focus.
export function update(old, now) {
  if (old.nodeName !== now.nodeName) {
    old.replaceWith(now);
    return;
  }
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== now.data) old.data = now.data;
    return;
  }
  for (const key of old.getAttributeNames()) if (!now.hasAttribute(key) && key !== 'open') old.removeAttribute(key); // the reader has opened details
  for (const key of now.getAttributeNames()) if (old.getAttribute(key) !== now.getAttribute(key)) old.setAttribute(key, now.getAttribute(key));
  const keyOf = (node) => (node.dataset && node.dataset.key) || '';
  const known = new Map([...old.childNodes].filter(keyOf).map((node) => [keyOf(node), node]));
  const children = [...now.childNodes];
  children.forEach((child, i) => {
    const key = keyOf(child);
    const here = old.childNodes[i];
    const match = key ? known.get(key) : here && !keyOf(here) && here;
    if (!match) {
      old.insertBefore(child, here || null);
      return;
    }
    if (match !== here) old.insertBefore(match, here);
    update(match, child);
  });
  while (old.childNodes.length > children.length) old.lastChild.remove();
}
