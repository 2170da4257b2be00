// The nodes of the cluster, and the connections between them.

const MAX_MATRIX_NODES = 14, MAX_MATRIX_GROUPS = 9, MAX_MATRIX_SILENT_NODES = 4;
let selectedConnection = null;

const renderNodeLink = node => h('a', { href: createAddress('nodes', { find: node.name }) }, node.name);
const renderName = (row, note) => h('span.name', h('b', { class: row.level && LEVEL_CLASSES[row.level] }, row.name), note && h('small', note));

function renderNodes() {
  const nodes = filterRows(cluster.nodes, node => [node.id, node.zone, node.host, ...node.tagLabels]);
  const createQuotaColumn = (title, resource) => ({
    title,
    cell: node => node.quotas[resource] ? [renderMeter(node.quotas[resource].percent, title), h('small', node.quotas[resource].text)] : UNKNOWN,
    sort: node => node.quotas[resource]?.percent,
  });
  const columns = [
    { title: 'Node', cell: node => renderName(node, node.tagLabels.join(' ')), sort: node => node.name },
    { title: 'State', cell: renderNodeState, sort: node => node.uptimeSeconds },
    { title: 'Zone', cell: node => node.zone ?? UNKNOWN, sort: node => node.zone },
    { title: 'Peers reached', cell: renderReachedPeers },
    createQuotaColumn('Memory quota', 'memory'),
    createQuotaColumn('Disk quota', 'disk'),
    { ...createNumberColumn('CPU', 'cpuPercent'), cell: node => node.reachability === 'up' && isKnown(node.cpuPercent) ? [renderSparkline(node.series, 100), `${Math.round(node.cpuPercent)}%`] : UNKNOWN },
    { ...createNumberColumn('Memory', 'memoryBytes'), cell: node => node.reachability === 'up' ? formatBytes(node.memoryBytes) : UNKNOWN },
    { title: 'Version', cell: node => node.version ?? UNKNOWN, sort: node => node.version },
  ];
  const upNodes = cluster.nodes.filter(isNodeUp);
  const versionCount = new Set(upNodes.map(node => node.version).filter(Boolean)).size;
  return [
    renderCard('Members', `${upNodes.length} of ${cluster.nodes.length} up${versionCount > 1 ? `, with ${versionCount} versions of Mosaik` : ''}`,
      renderTable({ id: 'node-list', rows: nodes, columns, details: renderNodeDetails, empty: 'No node has been found yet.' })),
    renderVoterPlacement(),
    renderConnectivity(nodes.length > 1 ? nodes : cluster.nodes),
  ];
}

function renderVoterPlacement() {
  const rows = filterRows(cluster.domains, row => row.voters.map(node => node.name)).sort((a, b) => compareNames(b.kind, a.kind));
  const columns = [
    { title: 'Location', cell: row => renderName(row, row.kind) },
    { title: 'Voters', cell: row => renderNodeLinks(row.voters) },
    createNumberColumn('Votes', 'votes'),
    { title: 'If it fails', cell: row => row.stops ? h('b.warn', `No quorum in ${formatPlural(row.stops, 'group')}`) : h('span.good', 'Writes continue') },
  ];
  const details = row => renderFacts(row.groups.map(group => [group.name, h('span', { class: group.stops && 'warn' }, `${group.votes} of ${group.voters} voters`)]));
  return rows.length > 0 && renderCard('Voters by zone and host', null, renderTable({ id: 'voter-list', rows, columns, details }));
}

function renderNodeState(node) {
  const { unresponsiveSince: since, latestStart, uptimeSeconds } = node;
  if (since) return [renderBadge(isUnresponsive(node) ? 'No response' : 'Unreachable', node.level > 1 ? 'bad' : 'warn'), h('small', formatStart({ since, latestStart }))];
  return isNodeUp(node) ? [renderBadge('Up', 'good'), h('small', isKnown(uptimeSeconds) ? `for ${formatDuration(uptimeSeconds * 1000)}` : 'no status report')] : UNKNOWN;
}

function renderReachedPeers(node) {
  const paths = node.paths.filter(path => !isUnresponsive(path.to)), reached = paths.filter(path => !path.failure).length;
  return paths.length && !isUnresponsive(node) ? h('span', { class: reached < paths.length && 'warn' }, `${reached} of ${paths.length}`) : UNKNOWN;
}

function renderNodeDetails(node) {
  return renderFacts([
    ['Reason', node.reason], ['Id', h('code', node.id)], ['Address', node.address], ['Host', node.host],
    ['Connection', node.path && `${node.path === 'relayed' ? 'through' : 'direct to'} ${node.pathAddress}, ${formatLatency(node.rttMs)}`],
    ...cluster.groups.flatMap(group => group.members.filter(member => member.node === node).map(member => [group.name, describeMember(member)])),
    ...cluster.streams.filter(stream => stream.producers.includes(node)).map(stream => [stream.name, 'producer']),
    ...cluster.streams.flatMap(stream => stream.consumers.filter(consumer => consumer.node === node).map(consumer => [stream.name, describeConsumer(consumer)])),
  ]);
}

/** Returns the rows of the connectivity matrix. In a large cluster, responding nodes share a row by their first tag or by their name. */
function groupNodes(nodes) {
  const getTag = node => node.tagLabels[0] ?? 'no tag', toRow = node => ({ name: node.name, nodes: [node] });

  // Nodes with the same tag are adjacent, so that a partition between sites appears as a block.
  const sorted = [...nodes].sort((a, b) => compareNames(getTag(a), getTag(b)) || compareNames(a.name, b.name));
  if (nodes.length <= MAX_MATRIX_NODES) return sorted.map(toRow);
  const silent = sorted.filter(isUnresponsive).slice(0, MAX_MATRIX_SILENT_NODES);
  const tagCount = new Set(nodes.map(getTag)).size, groups = new Map();
  for (const node of sorted.filter(candidate => !silent.includes(candidate))) {
    const preferred = tagCount > 1 && tagCount <= MAX_MATRIX_GROUPS ? getTag(node) : node.name.replace(/[-_. ]*\d+$/, '');
    const name = groups.has(preferred) || groups.size < MAX_MATRIX_GROUPS ? preferred : 'others';
    groups.set(name, [...groups.get(name) ?? [], node]);
  }
  return [...silent.map(toRow), ...[...groups].map(([name, members]) => ({ name: `${name} ×${members.length}`, nodes: members }))];
}

function describeConnections(from, to) {
  const paths = from.nodes.flatMap(node => node.paths).filter(path => to.nodes.includes(path.to)), failed = paths.filter(path => path.failure);
  if (!paths.length) return { symbol: from === to ? '' : '·', text: 'no connection reported' };
  if (failed.length === paths.length) return { symbol: '✕', tone: 'bad', text: failed[0].failure };
  if (failed.length) return { symbol: `${failed.length} ✕`, tone: 'warn', text: `${failed.length} of ${paths.length} connections are failing, ${failed[0].failure}` };
  const median = paths.sort((a, b) => a.rttMs - b.rttMs)[paths.length >> 1], latency = formatLatency(median.rttMs);
  return { symbol: parseFloat(latency), tone: median.isRelayed ? 'accent relayed' : 'good', text: `${median.isRelayed ? 'through a relay' : 'direct'}, ${latency}` };
}

function renderConnectivity(nodes) {
  const paths = nodes.flatMap(node => node.paths), failed = paths.filter(path => path.failure).length;
  if (!paths.length) return null;
  const rows = groupNodes(nodes), [from, to] = selectedConnection?.map(index => rows[index]) ?? [];
  const select = position => {
    selectedConnection = position;
    render();
  };
  const move = event => {
    const step = { ArrowUp: [-1, 0], ArrowDown: [1, 0], ArrowLeft: [0, -1], ArrowRight: [0, 1] }[event.key];
    if (!step) return;
    event.preventDefault();
    select((selectedConnection ?? [0, 0]).map((index, axis) => Math.min(rows.length - 1, Math.max(0, index + step[axis]))));
  };
  const renderCell = (row, column) => {
    const { symbol, tone = '' } = describeConnections(rows[row], rows[column]);
    return h('td', { class: tone + (rows[row] === from && rows[column] === to ? ' selected' : ''), onmouseenter: () => select([row, column]) }, symbol);
  };
  return renderCard('Connectivity', failed ? `${failed} of ${paths.length} connections are failing` : 'All connections work',
    h('div.scroll', h('table.matrix', { tabindex: 0, 'aria-label': 'Connectivity', onkeydown: move, onmouseleave: () => select(null) },
      h('tr', h('th', 'from / to'), rows.map(row => h('th', { scope: 'col', title: row.name }, row.name))),
      rows.map((row, index) => h('tr', h('th', { scope: 'row', title: row.name }, row.name), rows.map((_, column) => renderCell(index, column)))))),
    h('footer.muted', { id: 'connection', 'aria-live': 'polite' }, from && to
      ? `${from.name} → ${to.name}: ${describeConnections(from, to).text}`
      : 'Round-trip times in milliseconds. A dotted underline marks a relayed connection, and ✕ marks a failing connection.'));
}
