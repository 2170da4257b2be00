// The functions of the cluster, with their handlers and callers.

function renderFunctions() {
  const getNodes = participants => participants.filter(participant => !participant.isStandby).map(participant => participant.node);
  const rows = filterRows(cluster.functions, row => [row.key, ...[...row.handlers, ...row.callers].map(({ node }) => node.name)]);
  const columns = [
    { title: 'Function', cell: row => renderName(row), sort: row => row.name },
    { title: 'Handlers', cell: row => getNodes(row.handlers).length ? renderNodeLinks(getNodes(row.handlers)) : renderBadge('No handler', 'warn'), sort: row => row.handlers.length },
    { title: 'Callers', cell: row => renderNodeLinks(getNodes(row.callers)), sort: row => row.callers.length },
    createNumberColumn('Running', 'running'),
    createNumberColumn('Capacity', 'capacity'),
    createNumberColumn('Waiting', 'waiting'),
    createNumberColumn('Calls/s', 'calls', formatRounded),
    createNumberColumn('Failed/s', 'failures', formatRounded),
  ];
  const describe = role => ({ node, isStandby, total, failed, running, waiting }) => [renderNodeLink(node), [
    isStandby ? 'standby handler' : role,
    isKnown(total) && h('small', `${formatPlural(total, 'call')}, ${formatCount(failed)} failed, ${formatCount(running)} running`, waiting && `, ${formatCount(waiting)} waiting`),
  ]];
  const details = row => renderFacts([...row.handlers.map(describe('handler')), ...row.callers.map(describe('caller'))]);
  return renderCard('Handlers and callers', formatPlural(rows.length, 'function'),
    renderTable({ id: 'function-list', rows, columns, details, empty: 'No node serves or calls a function.' }));
}
