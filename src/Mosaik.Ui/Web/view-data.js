// The groups and collections of the cluster, and the items of one collection. Items are not polled, because a search is expensive.

const NOTABLE_MEMBER_LAG = 10;

function getDataView() {
  if (route.table) return { load: loadHotKeys, render: renderActivity, pollMs: POLL_INTERVAL_MS, trail: [[route.table]] };
  return route.collection && sources.data.length
    ? { load: loadItems, render: page => page && renderItems(page), trail: [[route.collection]] }
    : { load: loadCollections, render: renderGroups, hasFilter: true };
}

/** Returns the URL of each collection that the user may browse. An application can map several data routes with different policies. */
async function loadCollections() {
  const results = await Promise.allSettled(sources.data.map(async url => (await request(url, { view: 'collections' })).names.map(name => [name, url])));
  if (results.length && results.every(result => result.reason)) throw results[0].reason;
  return new Map(results.flatMap(result => result.value ?? []));
}

async function loadItems() {
  const { collection, index, key, search, from } = route;
  const url = sources.data.length > 1 && (await loadCollections()).get(collection) || sources.data[0];
  return request(url, { view: 'items', collection, index, key, search, from });
}

async function loadHotKeys() {
  const collection = route.table, url = (await loadCollections()).get(collection);
  return url ? request(url, { view: 'activity', collection }) : {};
}

function describeMember({ role, node, lag }) {
  return [role !== '?' ? role : node.unresponsiveSince ? 'no response' : 'no status report', lag > 0 && `, ${formatCount(lag)} behind`];
}

/** Every member holds all of a group's data, so the member with the smallest quota limits the group. */
function renderQuotaShare(group) {
  const limit = Math.min(...group.members.map(member => member.node.quotas.memory?.limitBytes ?? Infinity));
  return renderMeter(group.stateBytes && limit < Infinity ? 100 * group.stateBytes / limit : null, `Share of the memory quota of ${formatBytes(limit)}`);
}

function renderVoters({ votersPresent: present, voters, quorum }) {
  return quorum ? [renderBadge(`${present} of ${voters}`, present < quorum ? 'bad' : present < voters ? 'warn' : 'good'), h('small', `quorum ${quorum}`)] : UNKNOWN;
}

function renderWrites({ key, commandsPerSecond: writes, commits }) {
  return isKnown(commits ?? writes) ? [renderSparkline((isKnown(commits) ? 'commits' : 'g') + key), formatRounded(commits ?? writes)] : UNKNOWN;
}

function renderConflicts({ name, conflicts, isHot }) {
  return isKnown(conflicts) ? h('a', { href: createAddress('data', { table: name }) }, isHot && renderBadge('Hot key', 'warn'), ' ', formatRounded(conflicts)) : UNKNOWN;
}

const findCollection = name => withChildren(cluster?.groups ?? []).find(row => !row.index && row.name === name);

function renderGroups(browsable) {
  const reported = cluster?.groups ?? [];
  const unreported = [...browsable?.keys() ?? []].filter(name => !findCollection(name)).map(name => ({ key: name, name, members: [] }));
  const rows = filterRows([...reported, ...unreported], group =>
    [group.type, group.key, ...group.members.map(member => member.node.name), ...withChildren([group]).map(row => row.name)]);
  const renderLink = ({ name, index }) => {
    if (index) return UNKNOWN;
    if (browsable?.has(name)) return h('a.button', { href: createAddress('data', { collection: name }), 'aria-label': `Browse ${name}` }, 'Browse');
    return cluster.jobs.some(queue => queue.name === name) ? h('a.button', { href: createAddress('jobs', { find: name }) }, 'Jobs') : UNKNOWN;
  };
  const columns = [
    { title: 'Name', cell: group => renderName(group, group.type), sort: group => group.name },
    { title: 'Leader', cell: group => group.leader ? renderNodeLink(group.leader) : group.level ? renderBadge('None', 'bad') : UNKNOWN, sort: group => group.leader?.name },
    { title: 'Voters', cell: renderVoters, sort: group => group.votersPresent },
    { title: 'Slowest member', cell: group => group.table ? UNKNOWN : renderSlowest(group.members, NOTABLE_MEMBER_LAG) },
    createNumberColumn('Items', 'items'),
    createNumberColumn('Size', 'stateBytes', formatBytes),
    { title: 'Memory quota', cell: renderQuotaShare, sort: group => group.stateBytes },
    { ...createNumberColumn('Writes/s', 'commandsPerSecond'), cell: renderWrites },
    { ...createNumberColumn('Conflicts/s', 'conflicts'), cell: renderConflicts },
    createNumberColumn('Latency', 'writeMs', formatLatency),
    { title: 'Content', class: 'actions', cell: renderLink },
  ];
  const details = group => renderFacts(group.table ? [
    ['Declared by', group.declaredBy.map(node => node.name).join(', ') || 'no reporting member'], ['Id', h('code', group.id)],
  ] : [
    ...group.members.map(member => [renderNodeLink(member.node), describeMember(member)]), ['Log size', formatBytes(group.logBytes)], ['Id', h('code', group.key)],
  ]);
  return [
    renderCard('Groups and collections', cluster && `${formatBytes(sum(rows, group => group.stateBytes))} in memory`,
      renderTable({ id: 'group-list', rows, columns, details, empty: cluster ? 'No node has opened a group or a collection.' : 'No status has been received.' })),
    !sources.data.length && renderUnmapped('keys and values', 'app.MapMosaikData(…).RequireAuthorization(…)'),
  ];
}

function renderActivity(page) {
  const table = findCollection(route.table);
  const renderKey = ({ text, index, isRange }) => [
    text ? h('a', { href: createAddress('data', { collection: route.table, key: text }) }, renderPreview(text)) : 'No row',
    h('small', isRange && 'first row of a range', index && ` in the index ${index}`),
  ];
  const columns = [{ title: 'Key', class: 'wide', cell: renderKey }, createNumberColumn('Writes', 'writes'), createNumberColumn('Conflicts', 'conflicts')];
  return [
    table && renderRowChart('Transactions per second', table, [['Writes', 'accent', 'commits'], ['Conflicts', 'bad', 'conflicts']]),
    page?.isOffline && renderAlert('This replica is offline, so it may miss transactions.'),
    page && (!page.keys ? renderUnmapped('the keys of this table', 'app.MapMosaikData(…)') : renderCard('Most contended keys', RECENT,
      renderTable({ id: 'key-list', rows: page.keys.map((row, key) => ({ ...row, key })), columns, empty: 'No key is contended.' }))),
  ];
}

function renderIndexChoice(page) {
  return [{ name: 'Key' }, ...page.indexes.sort((a, b) => compareNames(a.name, b.name))].flatMap(({ id, name }) =>
    [id === page.index ? h('strong', name) : h('a.button', { href: changeAddress({ index: id ?? null, key: null, from: null }) }, name), ' ']);
}

function renderItems(page) {
  const group = findCollection(route.collection), keyIndex = page.columns.indexOf('key');
  const rows = page.rows.map(row => ({ ...row, key: row.cells[keyIndex] ?? row.position }));
  const titles = page.columns.map(title => title[0].toUpperCase() + title.slice(1));
  const columns = [
    ...titles.map((title, index) => ({ title, class: index === titles.length - 1 ? 'wide' : 'key', cell: row => renderPreview(row.cells[index]) })),
    { title: 'Size', class: 'number', cell: row => formatBytes(row.bytes) },
    { title: 'TTL', class: 'number', cell: row => row.isEphemeral ? 'ephemeral' : row.expires ? formatDuration(row.expires - page.now) : row.revision ? h('span.muted', 'none') : UNKNOWN },
    { title: 'Revision', class: 'number', cell: row => row.revision ?? UNKNOWN },
  ];
  const details = row => [
    renderFacts([...row.cells.slice(0, -1).map((cell, index) => [titles[index], h('code', cell)]), ['Position', row.position], ['Expires', row.expires && formatUtc(row.expires)]]),
    renderJson(row.cells.at(-1)),
  ];
  const total = page.selected ?? page.count, end = page.next ?? total;
  const range = `${formatCount(Math.min(page.from + 1, end))}–${formatCount(end)} of ${formatCount(total)}`;
  const chosenIndex = page.indexes?.find(index => index.id === page.index);
  const keyField = (page.hasKeys || route.key) && ['key', chosenIndex ? `Value of ${chosenIndex.name}` : page.isOrdered ? 'Key or prefix' : 'Key', 8192];
  return [
    page.isOffline && renderAlert('This replica is offline, so the items may be stale.'),
    h('section.card', renderFacts([
      ['Type', group?.type], ['Items', formatCount(page.count)], ['Size', group && formatBytes(group.stateBytes)], ['Memory quota', group && renderQuotaShare(group)], ['Revision', page.revision],
      ['Activity', page.isOrdered ? h('a', { href: createAddress('data', { table: route.collection }) }, 'Contended keys') : null],
      ['Find by', page.indexes?.length ? renderIndexChoice(page) : null],
    ])),
    h('section.card', { key: 'items' },
      renderPager(route.search ? `${rows.length} found in ${range}` : range, [
        ['First', page.from && changeAddress({ from: null })],
        ['Previous', page.from && !route.search && changeAddress({ from: Math.max(0, page.from - page.pageSize) })],
        [route.search ? 'Continue the search' : 'Next', page.next && changeAddress({ from: page.next })],
      ], renderSearch([keyField, ['search', 'Contains text']].filter(Boolean)),
      h('button.button', { onclick: loadView }, 'Refresh'), h('span.muted', `Read at ${formatClock(page.now)}`)),
      renderTable({ id: 'item-list', rows, columns, details, isPaged: true, empty: page.count ? 'No item was found in this range.' : 'The collection is empty.' })),
  ];
}
