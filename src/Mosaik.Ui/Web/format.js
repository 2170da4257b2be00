// Formats numbers, times and JSON. An unknown value is shown as a dash, so that it cannot be mistaken for zero.

const UNKNOWN = '–';
const numberFormat = new Intl.NumberFormat('en');
const compareNames = new Intl.Collator('en', { numeric: true }).compare;

const isKnown = value => value !== undefined && value !== null;
const sum = (items, select) => items.reduce((total, item) => total + (select(item) || 0), 0);
const findLargest = (items, select) => items.reduce((largest, item) => select(item) > (largest ? select(largest) : -1) ? item : largest, null);

const formatCount = count => isKnown(count) ? numberFormat.format(Math.round(count)) : UNKNOWN;
const formatPlural = (count, noun) => `${formatCount(count)} ${noun}${count === 1 ? '' : 's'}`;
const formatLatency = ms => isKnown(ms) ? `${ms.toFixed(ms < 9.95 ? 1 : 0)} ms` : UNKNOWN;

/** Rounds to two significant digits, which keeps live values from flickering. */
function formatRounded(value) {
  if (!isKnown(value)) return UNKNOWN;
  if (value >= 1e6) return `${Number((value / 1e6).toPrecision(2))} M`;
  return numberFormat.format(Number(value >= 1 ? value.toPrecision(2) : value.toFixed(1)));
}

function formatBytes(bytes) {
  if (!isKnown(bytes)) return UNKNOWN;
  const unit = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10)), value = bytes / 1024 ** unit;
  return `${Number(value.toFixed(value < 10 ? 1 : 0))} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][unit]}`;
}

function formatDuration(ms) {
  if (!isKnown(ms)) return UNKNOWN;
  const [length, unit] = [[864e5, 'd'], [36e5, 'h'], [6e4, 'min']].find(([candidate]) => ms >= 2 * candidate) ?? [1000, 's'];
  return `${Math.max(0, Math.round(ms / length))} ${unit}`;
}

const formatUtc = time => new Date(time).toISOString();
const formatRelative = (time, now) => time > now ? `in ${formatDuration(time - now)}` : `${formatDuration(now - time)} ago`;

/** Formats a time in the browser's time zone. The date is included unless it is today. */
function formatClock(time) {
  const date = new Date(time), day = date.toDateString();
  return (day === new Date().toDateString() ? '' : day.slice(4, 11)) + date.toTimeString().slice(0, 8);
}

/** The server escapes characters beyond U+FFFF as surrogate pairs. This function restores the visible ones. */
const showEmoji = token => token.replace(/\\\\|\\uD[89AB][\dA-F]{2}\\uD[C-F][\dA-F]{2}/gi, escape => {
  const character = JSON.parse(`"${escape}"`);
  return /[\\\p{C}]/u.test(character) ? escape : character;
});

/** Only a range is known for an outage that started before the monitoring did. */
const formatStart = ({ since, latestStart }) => latestStart ? `started between ${formatClock(since)} and ${formatClock(latestStart)}` : `since ${formatClock(since)}`;

/** Highlights and optionally indents JSON. JSON.parse is avoided, because it rounds 64-bit integers and rejects truncated values. */
function formatJson(text, isIndented) {
  let depth = 0;
  const breakLine = () => isIndented ? '\n' + '  '.repeat(Math.min(32, Math.max(0, depth))) : ' ';
  const tokens = text.startsWith('base64:') ? [text] : text.match(/"(?:[^"\\]|\\.)*"?|\{\}|\[\]|[{}[\],:]|[^\s"{}[\],:]+/g) ?? [];
  return tokens.map((token, index) => {
    if (token === '{' || token === '[') { depth++; return token + breakLine(); }
    if (token === '}' || token === ']') { depth--; return breakLine() + token; }
    if (token === ',') return token + breakLine();
    if (token === ':') return ': ';
    return h('span', { class: tokens[index + 1] === ':' ? 'json-name' : token[0] === '"' ? 'json-string' : 'json-literal' }, showEmoji(token));
  });
}
