// The building blocks that all views share.

const LEVEL_CLASSES = ['good', 'warn', 'bad'];
const QUOTA_WARNING_PERCENT = 80, SHORT_TABLE_ROWS = 25, PREVIEW_LENGTH = 240;
const RECENT = 'The last 30 to 60 s';
const expandedKeys = new Set(), sortOrders = new Map();

const renderBadge = (text, tone) => h('span.badge', { class: tone }, text);
const renderEmpty = (...content) => h('p.empty', content);
const renderAlert = (...content) => h('p.alert', { role: 'alert' }, content);
const renderTime = (time, now) => time ? h('time', { title: formatUtc(time) }, formatRelative(time, now)) : UNKNOWN;
const renderJson = text => h('pre', formatJson(text, true));
const renderPreview = text => h('code.preview', formatJson(text.length > PREVIEW_LENGTH ? text.slice(0, PREVIEW_LENGTH) + '…' : text, false));
const renderCard = (title, aside, ...content) => h('section.card', { key: title }, h('header', h('h2', title), h('div.aside', aside)), content);

/** Renders [label, value] pairs, and omits the pairs that have no value. */
const renderFacts = facts => h('dl.facts', facts.filter(([, value]) => isKnown(value)).map(([label, value]) => h('div', h('dt', label), h('dd', value))));

function renderMeter(percent, label) {
  if (!isKnown(percent)) return UNKNOWN;
  const tone = percent >= 100 ? 'bad' : percent >= QUOTA_WARNING_PERCENT ? 'warn' : null;
  return h('span.meter', { role: 'meter', class: tone, 'aria-label': label, 'aria-valuenow': Math.round(percent), title: label },
    h('svg', h('rect', { width: `${Math.min(100, percent)}%`, height: '100%' })), percent < 1 ? '<1%' : `${Math.round(percent)}%`);
}

function renderToggle(key, ...content) {
  const toggle = () => {
    if (!expandedKeys.delete(key)) expandedKeys.add(key);
    render();
  };
  return h('button.toggle', { 'aria-expanded': expandedKeys.has(key), onclick: toggle }, content);
}

/** Renders [label, address] pairs as buttons. A button without an address is disabled, but keeps the keyboard focus. */
function renderPager(summary, links, ...tools) {
  return h('div.pager', tools, h('nav.buttons', { 'aria-label': 'Pages' }, h('span.muted', !loaded.isOutdated && summary),
    links.map(([label, href]) => [label, !loaded.isOutdated && href]).map(([label, href]) =>
      h('a.button', { href: href || null, role: 'link', tabindex: href ? 0 : -1, 'aria-disabled': !href }, label))));
}

/** Renders a form with one box for each [parameter, label, maxlength]. Submitting it opens the first page of the result. */
function renderSearch(fields, action = 'Search') {
  const submit = event => {
    event.preventDefault();
    const previous = location.hash;
    location.hash = changeAddress({ from: null, after: null, ...Object.fromEntries(fields.map(([name], index) => [name, event.target.elements[index].value || null])) });
    if (location.hash === previous) loadView();
  };
  return h('form', { key: action, role: 'search', onsubmit: submit },
    fields.map(([name, label, maxlength = 256]) => h('input', { key: name, type: 'search', value: route[name] ?? '', maxlength, placeholder: label, 'aria-label': label })),
    h('button.button', action));
}

/**
 * Renders a table. Each row needs a unique "key". A column has a title, cell(row), and optionally a CSS class and sort(row).
 * With details(row), the first cell expands the row. Columns in which every value is unknown are omitted.
 * The "children" of a row stay below that row in any sort order.
 */
function renderTable({ id, rows, columns, details, empty, isPaged }) {
  if (isPaged && loaded.isOutdated) return loaded.isBusy && renderEmpty('Loading…');
  if (!rows.length) return renderEmpty(route.find ? `Nothing matches “${route.find}”.` : empty);
  const visible = columns.filter(column => withChildren(rows).some(row => column.cell(row) !== UNKNOWN));
  const isLong = !isPaged && rows.length > SHORT_TABLE_ROWS;
  const shown = sortRows(rows, columns, sortOrders.get(id)).slice(0, isLong && !expandedKeys.has(id) ? SHORT_TABLE_ROWS : Infinity);
  const renderRow = row => {
    const key = `${id}/${row.key}`;
    const cells = visible.map((column, index) => h('td', { key: column.title, class: column.class, 'data-label': column.title },
      details && !index ? renderToggle(key, column.cell(row)) : column.cell(row)));
    return [h('tr', { key, class: row.class }, cells), expandedKeys.has(key) && h('tr.details', { key }, h('td', { colspan: visible.length }, details(row)))];
  };
  return [
    h('div.scroll', h('table.list', { id }, h('thead', h('tr', visible.map(column => renderColumnHeader(id, column)))), h('tbody', withChildren(shown).map(renderRow)))),
    isLong && h('footer', renderToggle(id, `All ${formatCount(rows.length)} rows`)),
  ];
}

const withChildren = rows => rows.flatMap(row => [row, ...row.children ?? []]);

function sortRows(rows, columns, order) {
  if (!order) return rows;
  const { sort } = columns.find(column => column.title === order.title);
  const compare = (a, b) => typeof (a ?? b) === 'string' ? compareNames(a ?? '', b ?? '') : (a ?? -1) - (b ?? -1);
  return [...rows].sort((a, b) => compare(sort(a), sort(b)) * (order.isAscending ? 1 : -1));
}

function renderColumnHeader(tableId, column) {
  const order = sortOrders.get(tableId), isSorted = order?.title === column.title;
  const sort = () => {
    sortOrders.set(tableId, { title: column.title, isAscending: isSorted ? !order.isAscending : column.class !== 'number' });
    render();
  };
  const direction = !isSorted ? null : order.isAscending ? 'ascending' : 'descending';
  return h('th', { key: column.title, scope: 'col', class: column.class, 'aria-sort': direction }, column.sort ? h('button', { onclick: sort }, column.title) : column.title);
}

const createNumberColumn = (title, field, format = formatCount) => ({ title, class: 'number', cell: row => format(row[field]), sort: row => row[field] });

/** An avoided or slow handler or a hot key does not affect the cluster's health, but ranks like a warning. */
const getTrouble = row => row.level || Number(row.avoided > 0 || row.slow > 0 || withChildren([row]).some(table => table.isHot));

/** Applies the filter box to rows, and puts rows with problems first. */
function filterRows(rows, getTexts) {
  const text = (route.find ?? '').trim().toLowerCase();
  return rows.filter(row => !text || [row.name, ...getTexts(row)].some(candidate => candidate?.toLowerCase().includes(text)))
    .sort((a, b) => getTrouble(b) - getTrouble(a) || compareNames(a.name, b.name));
}
