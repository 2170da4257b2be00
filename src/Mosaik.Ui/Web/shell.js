// The frame around the views: routing, navigation and keyboard shortcuts. The server joins all scripts of this directory into the page,
// so the scripts share one scope, and no script may use another script's declarations before DOMContentLoaded.

const LOGO_PATH = 'M1 1h6v6H1zM9 1h6v6H9zM1 9h6v6H1zM12 8.5l3.5 3.5-3.5 3.5L8.5 12z';

/** The URLs that serve each kind of data. Each URL has its own authorization rule in the application. */
const sources = { status: [], backups: [], jobs: [], data: [] };

/** The name of the current section, and the parameters of the address. */
let route = {};

/** Returns the entries of the navigation. getView() returns { render, load, pollMs, trail, hasFilter }, of which only render is required. */
function getSections() {
  return {
    overview: { title: 'Overview', icon: 'M2 10h4l2-6 4 12 2-6h4', getView: () => ({ render: () => requireCluster(renderOverview) }) },
    nodes: { title: 'Nodes', icon: 'M3 3h14v6H3zM3 11h14v6H3zM6 6h1M6 14h1', getView: () => ({ render: () => requireCluster(renderNodes), hasFilter: true }) },
    streams: { title: 'Streams', icon: 'M3 6h13M13 3l3 3-3 3M3 14h9M9 11l3 3-3 3', getView: () => ({ render: () => requireCluster(renderStreams), hasFilter: true }) },
    functions: { title: 'Functions', icon: 'M3 6h13M13 3l3 3-3 3M17 14H4M7 11l-3 3 3 3', getView: getFunctionsView },
    data: { title: 'Data', icon: 'M3 5c0-3 14-3 14 0S3 8 3 5v10c0 3 14 3 14 0V5M3 10c0 3 14 3 14 0', getView: getDataView },
    jobs: { title: 'Jobs', icon: 'M2 5l2 2 3-4M10 5h8M2 14l2 2 3-4M10 14h8', getView: getJobsView },
    schedules: { title: 'Schedules', icon: 'M3 4h14v13H3zM3 8h14M7 2v3M13 2v3', getView: getSchedulesView },
    backups: { title: 'Backups', icon: 'M2 3h16v4H2zM4 7v10h12V7M8 11h4', getView: getBackupsView },
  };
}

const getView = () => getSections()[route.section].getView();
const createAddress = (section, parameters = {}) => `#${section}?${toQuery(parameters)}`.replace(/\?$/, '');
const changeAddress = changes => createAddress(route.section, { ...route, section: null, ...changes });
const renderUnmapped = (subject, call) => h('section.card', renderEmpty(`To see ${subject}, use the dashboard of an application that calls `, h('code', call), '.'));

function requireCluster(renderContent) {
  if (!sources.status.length) return renderUnmapped('the status of the cluster', 'app.MapMosaikUi()');
  return cluster ? renderContent() : !feed.isLost && renderEmpty('Loading…');
}

function getHealth() {
  if (feed.isLost) return { tone: 'warn', label: 'Disconnected', summary: 'The dashboard has lost the connection to its server.' };
  const level = cluster?.problems[0]?.level ?? 0;
  if (!level && !(cluster?.nodes.length && feed.isSettled)) return { tone: 'muted', label: 'Connecting', summary: 'Looking for nodes.' };
  return { tone: LEVEL_CLASSES[level], label: ['Healthy', 'Degraded', 'Unhealthy'][level], summary: cluster.summary };
}

function renderSidebar() {
  const countTroubled = rows => rows.filter(getTrouble).length;
  const warnings = !cluster ? {} : {
    overview: cluster.problems.filter(problem => problem.level).length,
    nodes: countTroubled(cluster.nodes),
    streams: countTroubled(cluster.streams),
    functions: countTroubled(cluster.functions),
    data: countTroubled(cluster.groups),
    jobs: sum(cluster.jobs, group => group.dead),
  };
  return h('aside.sidebar',
    h('div.brand', h('svg', { viewBox: '0 0 16 16', 'aria-hidden': true }, h('path', { d: LOGO_PATH })), h('b', 'Mosaik'), h('span', cluster?.network)),
    h('nav', { 'aria-label': 'Sections' }, Object.entries(getSections()).map(([name, { title, icon }]) =>
      h('a', { href: createAddress(name), 'aria-current': name === route.section ? 'page' : null },
        h('svg', { viewBox: '0 0 20 20', 'aria-hidden': true }, h('path', { d: icon })), title,
        warnings[name] > 0 && h('span.badge.warn', { title: name === 'jobs' ? 'Dead letters' : 'Problems' }, formatCount(warnings[name]))))),
    cluster && h('p', `Observed from ${cluster.seenFrom}`));
}

function renderHeading(view, health) {
  const trail = [[getSections()[route.section].title, createAddress(route.section)], ...view.trail ?? []];
  const filter = event => {
    route.find = event.target.value || null;
    history.replaceState(null, '', changeAddress({}));
    render();
  };
  return h('header.heading',
    h('h1', trail.map(([title, href], index) => index < trail.length - 1 ? [h('a', { href }, title), h('span.separator', ' / ')] : h('span', title))),
    view.hasFilter && h('input', { type: 'search', value: route.find ?? '', placeholder: 'Filter', 'aria-label': 'Filter', 'aria-keyshortcuts': '/', oninput: filter }),
    sources.status.length > 0 && h('a.badge', { id: 'health', href: '#overview', class: health.tone, title: health.summary }, h('span.dot'), health.label));
}

function render() {
  const view = getView(), health = getHealth(), focused = document.activeElement;
  const dismiss = () => {
    outcome = null;
    render();
  };
  patchChildren(document.getElementById('app'), [
    h('button.button.skip', { onclick: focusContent }, 'Skip to content'),
    renderSidebar(),
    h('main', { tabindex: -1, 'aria-busy': loaded.isBusy },
      renderHeading(view, health),
      feed.isLost && renderAlert(cluster ? `The status shown is from ${formatClock(cluster.at)}.` : 'The status of the cluster is unavailable.',
        ' The dashboard keeps reconnecting. If that fails, check its server and reload the page.'),
      loaded.error && renderAlert(loaded.error, loaded.value && !loaded.isOutdated && ' The data below may be stale.'),
      view.render(loaded.value) || !loaded.error && !feed.isLost && renderEmpty('Loading…')),
    h('div', { id: 'outcome', role: 'status' }, outcome && h('p', { class: outcome.isError && 'bad' }, outcome.text, h('button.button', { onclick: dismiss }, 'Dismiss'))),
  ]);

  // An element loses the focus when it is moved or removed, which would send a keyboard user back to the top of the page.
  if (document.activeElement !== focused) focused.isConnected ? focused.focus({ preventScroll: true }) : focusContent();
  updateBrowserTab(health);
}

function focusContent() {
  document.querySelector('main').focus({ preventScroll: true });
}

function updateBrowserTab(health) {
  const title = escapeControls([getSections()[route.section].title, cluster?.network ?? 'Mosaik', cluster && health.label].filter(Boolean).join(' · '));
  if (document.title === title) return;
  document.title = title;
  const color = { warn: 'orange', bad: 'red' }[health.tone] ?? 'slateblue';
  document.querySelector('link[rel=icon]').href = `data:image/svg+xml,<svg xmlns="${SVG_NAMESPACE}" viewBox="0 0 16 16"><path fill="${color}" d="${LOGO_PATH}"/></svg>`;
}

function navigate(home) {
  // Without a fragment, the query string selects the content, as in /mosaik/jobs?queue=mail.
  const [section, query] = (location.hash.slice(1) || home + location.search).split(/\?(.*)/), previous = route;
  route = { ...Object.fromEntries(new URLSearchParams(query)), section: Object.hasOwn(getSections(), section) ? section : home };
  if (['section', 'collection', 'table', 'queue', 'job', 'id'].some(name => route[name] !== previous[name])) {
    loaded.value = outcome = null;
    expandedKeys.clear();
    scrollTo(0, 0);
  }

  // A confirmation or a selection refers to the rows of the previous address.
  document.getElementById('confirmation').close();
  selectedJobs.clear();
  Object.assign(loaded, { error: null, isBusy: true, isOutdated: true });
  render();
  loadView();
}

addEventListener('DOMContentLoaded', () => {
  // The server of "mosaik ui" lists no routes, because it serves only the status.
  const { home = 'overview', path = '', ...routes } = JSON.parse(document.body.dataset.routes || '{"status":["/events"]}');

  // A reverse proxy may serve the application under another path, so routes are resolved against the address in the browser.
  const page = location.pathname.replace(/\/$/, ''), root = page.split('/').slice(0, 1 - path.split('/').length || Infinity).join('/');
  for (const [kind, paths] of Object.entries(routes))
    sources[kind] = paths.map(target => location.origin + (`${target}/`.startsWith(`${path}/`) ? page + target.slice(path.length) : root + target));

  addEventListener('hashchange', () => navigate(home));
  addEventListener('keydown', event => {
    const search = document.querySelector('input[type=search]');
    if (event.key !== '/' || !search || event.target.type === 'search') return;
    event.preventDefault();
    search.focus();
  });
  navigate(home);
  if (sources.status.length) startFeed(sources.status[0]);
});
