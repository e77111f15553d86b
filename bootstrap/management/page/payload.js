// How the bytes of a payload are shown.
import { element, paragraph } from './elements.js';
import { formatted } from './format.js';
import { number, visible } from './text.js';

const maxShown = 65536; // characters of a content

// decode returns a content as text, or null if it is not UTF-8. A byte order mark is kept. A truncated content may end inside a character.
export function decode(base64, truncated) {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(Uint8Array.from(atob(base64), (c) => c.charCodeAt(0)), { stream: Boolean(truncated) });
  } catch {
    return null;
  }
}

export const encode = (text) => btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(''));

// bySegment gives each segment of an HL7 message a line, unless the message has line feeds, which would look the same.
export const bySegment = (text) => (/^(MSH|FHS|BHS)\W/.test(text) && !text.includes('\n') ? text.replaceAll('\r', '\n') : text);

// verbatim is a text node that keeps line breaks and tabs.
export const verbatim = (text) => document.createTextNode(text.replaceAll('\r\n', '\n').replace(/[^\n\t]+/g, visible));

export const textBlock = (text) => [element('pre', { tabindex: '0' }, verbatim(bySegment(text.slice(0, maxShown)))),
  text.length > maxShown && paragraph('quiet', `The first ${number(maxShown)} of ${number(text.length)} characters.`)];

export const disclosure = (title, ...content) => element('details', null, element('summary', null, title), content);

// contentOf shows JSON and XML formatted, and as they are on request.
export function contentOf({ content, truncated }) {
  const text = decode(content, truncated);
  if (text === null) return paragraph('quiet', `${number(atob(content).length)} bytes that are not UTF-8 text.`);
  const shown = formatted(text) ?? text;
  return [textBlock(shown), shown.trim() !== text.trim() && disclosure('Unformatted', textBlock(text))];
}
