// The functions of the cluster, and the handlers and callers of one function.

function getFunctionsView() {
  const row = cluster?.functions.find(({ key }) => key === route.id);
  return { render: () => requireCluster(row ? () => renderFunction(row) : renderFunctions), trail: row && [[row.name]], hasFilter: !row };
}

const createCallColumns = () => [
  createNumberColumn('Running', 'running'),
  createNumberColumn('Waiting', 'waiting'),
  createNumberColumn('Calls/s', 'callsPerSecond', formatRounded),
  { ...createNumberColumn('Failed', 'failed'), cell: ({ failed, recentCalls }) => recentCalls ? h('span', { class: failed && 'bad' }, `${formatCount(failed)} of ${formatCount(recentCalls)}`) : UNKNOWN },
  createNumberColumn('Median', 'p50', formatLatency),
  createNumberColumn('p99', 'p99', formatLatency),
];

function renderFunctions() {
  const getNodes = participants => participants.filter(participant => !participant.isStandby).map(participant => participant.node);
  const rows = filterRows(cluster.functions, row => [row.key, ...[...row.handlers, ...row.callers].map(({ node }) => node.name)]);
  const renderHandlers = ({ handlers, avoided, slow }) => getNodes(handlers).length
    ? [renderNodeLinks(getNodes(handlers)), ' ', avoided > 0 && renderBadge(`${avoided} avoided`, 'warn'), ' ', slow > 0 && renderBadge(`${slow} slow`, 'warn')]
    : renderBadge('No handler', 'warn');
  const columns = [
    { title: 'Function', cell: row => h('a', { href: createAddress('functions', { id: row.key }) }, renderName(row)), sort: row => row.name },
    { title: 'Handlers', cell: renderHandlers, sort: row => row.handlers.length },
    { title: 'Callers', cell: row => renderNodeLinks(getNodes(row.callers)), sort: row => row.callers.length },
    createNumberColumn('Capacity', 'capacity'),
    ...createCallColumns(),
  ];
  return renderCard('Handlers and callers', formatPlural(rows.length, 'function'),
    renderTable({ id: 'function-list', rows, columns, empty: 'No node serves or calls a function.' }));
}

function renderRouting({ avoided, isSlow }) {
  if (avoided) return [renderBadge('Avoided', 'warn'), h('small', avoided)];
  return isSlow ? [renderBadge('Slow', 'warn'), h('small', 'The handler has been slower than the others, but no caller avoids it.')] : UNKNOWN;
}

function renderFunction(row) {
  const columns = [
    { title: 'Node', cell: ({ node, isStandby }) => [renderNodeLink(node), isStandby && h('small', 'standby')] },
    { title: 'Routing', cell: renderRouting },
    ...createCallColumns(),
    { title: 'Last error', cell: ({ error, errorAt }) => error ? [h('span.name', error), h('small', renderTime(Math.min(errorAt, cluster.at), cluster.at))] : UNKNOWN },
  ];
  const renderSide = (title, id, rows) => renderCard(title, RECENT, renderTable({
    id, columns, empty: 'None.', rows: rows.sort((a, b) => !a.avoided - !b.avoided || (a.avoided ? !a.failed - !b.failed : !a.isSlow - !b.isSlow) || compareNames(a.node.name, b.node.name)),
  }));
  return [
    h('div.columns',
      renderRowChart('Calls per second', row, [['All', 'accent', 'calls'], ['Failed', 'bad', 'failures']]),
      renderRowChart('Latency in ms', row, [['Median', 'accent', 'p50'], ['p99', 'warn', 'p99']])),
    renderSide('Handlers', 'handler-list', row.handlers),
    renderSide('Callers', 'caller-list', row.callers),
  ];
}
