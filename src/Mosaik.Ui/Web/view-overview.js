// The overview: the cluster's health, activity, capacity and events. The server diagnoses the problems, and this view only displays them.

const SHORT_EVENT_COUNT = 7, LARGEST_GROUP_COUNT = 5;

function renderOverview() {
  const health = getHealth(), linkNames = createNameLinker();
  return [
    h('section.card.verdict', { class: health.tone },
      h('div', { role: 'status' }, h('h2', { id: 'verdict' }, health.summary)),
      !feed.isLost && !cluster.problems[0]?.level && h('p.muted', { id: 'summary' }, summarizeCluster()),
      h('div', { id: 'problems' }, !feed.isLost && cluster.problems.map(problem => renderProblem(problem, linkNames)))),
    cluster.nodes.length > 0 && [renderTiles(), h('div.columns', renderCapacity(), renderEvents(linkNames))],
  ];
}

function summarizeCluster() {
  if (!cluster.nodes.length) {
    return ['Nodes appear here as soon as they are found. If none appears, check the address given with --peer, the network key, and that UDP is allowed.',
      cluster.joinAddress && ` Other nodes can find the network with --peer ${cluster.joinAddress}`];
  }
  const up = cluster.nodes.filter(isNodeUp).length, withoutStatus = cluster.nodes.filter(node => node.reachability === 'upWithoutStatus').length;
  return [up === 1 ? '1 node is up' : `${up} nodes are up`, withoutStatus > 0 && `, ${withoutStatus} of them without status reports`, '.',
    cluster.quietSince && ` No problem has occurred since ${formatClock(cluster.quietSince)}.`];
}

/** Returns a function that turns the names of nodes, groups and streams in a sentence into links. Only node names are unquoted. */
function createNameLinker() {
  const rowsBySection = { functions: cluster.functions, streams: cluster.streams, data: cluster.groups, jobs: cluster.jobs };
  const sections = new Map(Object.entries(rowsBySection).flatMap(([section, rows]) => rows.map(row => [row.name, section])));

  // A node name that has only letters or no letter could be an ordinary word or number of the sentence.
  const nodes = new Set(cluster.nodes.map(node => node.name).filter(name => /\p{L}/u.test(name) && /\P{L}/u.test(name)));
  const renderLink = (section, name) => h('a', { href: createAddress(section, { find: name }) }, name);
  return text => text?.split(/(consumer group '[^']*'|(?<!\S)'[^']*'|"[^"]*"|[\p{L}\p{N}_.-]*[\p{L}\p{N}])/u).map(part => {
    const [, quote, name] = part.match(/^(['"])(.*)\1$/) ?? [];
    return sections.has(name) ? [quote, renderLink(sections.get(name), name), quote] : nodes.has(part) ? renderLink('nodes', part) : part;
  });
}

function renderProblem(problem, linkNames) {
  return h('article',
    problem.summary !== cluster.summary && h('h3', renderBadge(['Notice', 'Degraded', 'Unhealthy'][problem.level], problem.level && LEVEL_CLASSES[problem.level]), ' ', linkNames(problem.summary)),
    renderFacts([[['Cause', problem.since && ` · ${formatStart(problem)}`], linkNames(problem.cause)], ['Impact', linkNames(problem.impact)], ['Fix', linkNames(problem.fix)]]));
}

function renderTiles() {
  const values = getCurrentValues();
  const tiles = [
    ['Nodes up', 'up', count => `${count} of ${cluster.nodes.length}`, 'nodes'],
    ['Writes/s', 'writes', formatRounded, 'data'],
    ['Max write latency', 'slow', formatLatency, 'data'],
    ['Stream messages/s', 'items', formatRounded, 'streams'],
    ...cluster.jobs.length ? [['Jobs completed/s', 'completed', formatRounded, 'jobs'], ['Jobs waiting', 'waiting', formatCount, 'jobs']] : [],
  ];
  return h('div.tiles', tiles.map(([label, key, format, section]) =>
    h('a.card', { href: createAddress(section) }, h('span.muted', label), h('b', format(values.get(key))), renderSparkline(key))));
}

function renderCapacity() {
  const renderQuota = (label, resource) => {
    const node = findLargest(cluster.nodes, candidate => candidate.quotas[resource]?.percent);
    return h('li', h('b', label), h('span.muted', node ? [node.quotas[resource].text, ' on ', renderNodeLink(node)] : 'none reported'), renderMeter(node?.quotas[resource].percent, label));
  };
  const largest = cluster.groups.filter(group => group.stateBytes).sort((a, b) => b.stateBytes - a.stateBytes).slice(0, LARGEST_GROUP_COUNT);
  return renderCard('Capacity', 'The fullest node and the largest data', h('ul.capacity',
    renderQuota('Memory quota', 'memory'),
    renderQuota('Disk quota', 'disk'),
    largest.map(group => h('li', h('a', { href: createAddress('data', { find: group.name }) }, group.name), h('span.muted', `${formatBytes(group.stateBytes)} in memory`), renderQuotaShare(group)))));
}

function renderEvents(linkNames) {
  const events = cluster.events.slice(0, expandedKeys.has('events') ? Infinity : SHORT_EVENT_COUNT);
  return renderCard('Events', null,
    !events.length && renderEmpty('No events yet.'),
    h('ol.events', events.map(event => h('li', { key: event.key }, h('time.muted', { title: formatUtc(event.at) }, formatClock(event.at)),
      h('div', event.level > 0 && h('span.dot', { class: LEVEL_CLASSES[event.level] }), linkNames(event.text), h('div.muted', linkNames(event.cause)))))),
    cluster.events.length > SHORT_EVENT_COUNT && h('footer', renderToggle('events', `All ${cluster.events.length} events`)));
}
