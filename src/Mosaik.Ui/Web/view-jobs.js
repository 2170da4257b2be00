// The work queues of the cluster, the jobs of one queue, and the details of one job.

/** For each state: the label, the meaning of a job's time, the consumer group's counter, and the actions that apply. */
const JOB_STATES = {
  Waiting: { label: 'Waiting', time: 'Due', counter: 'waiting', remove: 'Cancel' },
  Delayed: { label: 'Delayed', time: 'Due', counter: 'delayed', remove: 'Cancel', requeue: 'Run' },
  Running: { label: 'Running', time: 'Started', counter: 'running', remove: 'Cancel', tone: 'accent' },
  DeadLetter: { label: 'Dead letters', time: 'Failed', counter: 'dead', remove: 'Delete', requeue: 'Requeue', tone: 'bad' },
  Completed: { label: 'Completed', time: 'Finished', counter: 'completed', tone: 'good' },
  Canceled: { label: 'Canceled', time: 'Finished' },
  Discarded: { label: 'Discarded', time: 'Finished', tone: 'warn' },
  Unknown: { label: 'Unknown outcome', time: 'Time' },
};
const MAX_REMEMBERED_PAGES = 1000, FILTERED_POLL_INTERVAL_MS = 4000; // a filter makes the server examine many jobs
const MAP_JOBS_CALL = 'app.MapMosaikJobs().RequireAuthorization(…)';

/** The series of the selected queue. They are sampled from the queue's counters while the queue is shown. */
let queueHistory = {};

/** Maps the continuation token of each visited page to the token of the page before, because the server pages only forward. */
const previousTokens = new Map();

/** The keys of the selected jobs, which are always on the current page. */
const selectedJobs = new Set();

const getJobKey = job => `${job.group}/${job.number}/${job.id}`;
const hasJobFilter = () => Boolean(route.type || route.search || route.attempt);

function getJobsView() {
  const { queue, group, job, id } = route, pollMs = POLL_INTERVAL_MS;
  if (!sources.jobs.length) return { render: renderQueues, hasFilter: true };
  if (!queue) return { load: () => request(sources.jobs[0], { view: 'queues' }), pollMs, render: renderQueues, hasFilter: true };
  if (!job && !id) return { load: loadJobs, pollMs: hasJobFilter() ? FILTERED_POLL_INTERVAL_MS : pollMs, render: page => page && renderQueue(page), trail: [[queue]] };
  return {
    load: () => request(sources.jobs[0], { view: 'job', queue, group, job, id }),
    pollMs,
    render: page => page && !loaded.isOutdated && renderJob(page),
    trail: [[queue, changeAddress({ job: null, id: null })], [id ?? `#${job}`]],
  };
}

async function loadJobs() {
  const { queue, group, state, after, type, search, attempt } = route;
  const page = await request(sources.jobs[0], { view: 'jobs', queue, group, state, after, type, search, attempt });
  page.totals = Object.fromEntries(['waiting', 'delayed', 'running', 'dead', 'enqueued', 'completed', 'failed'].map(counter =>
    [counter, sum(page.groups.filter(candidate => !group || candidate.name === group), candidate => candidate[counter])]));
  sampleQueue(JSON.stringify([queue, group]), page.totals);
  return page;
}

function sampleQueue(key, totals) {
  const at = performance.now();
  if (queueHistory.key !== key) queueHistory = { key, at, totals, enqueued: [null], completed: [null], failed: [null], waiting: [totals.waiting] };
  const elapsedMs = at - queueHistory.at, intervals = Math.floor(elapsedMs / POLL_INTERVAL_MS);
  if (!intervals) return;

  // A counter can appear to decrease if a load balancer sends the next request to a replica that lags.
  for (const counter of ['enqueued', 'completed', 'failed'])
    queueHistory[counter] = extendSeries(queueHistory[counter], Math.max(0, totals[counter] - queueHistory.totals[counter]) * 1000 / elapsedMs, intervals);
  Object.assign(queueHistory, { at, totals, waiting: extendSeries(queueHistory.waiting, totals.waiting, intervals) });
}

function renderJobCharts(getValues, intervalMs) {
  const rates = [['Enqueued', 'accent'], ['Completed', 'good'], ['Failed', 'bad']].map(([label, tone]) => ({ label, tone, values: getValues(label.toLowerCase()) }));
  return h('div.columns',
    renderChart('Jobs per second', rates, intervalMs),
    renderChart('Backlog', [{ label: 'Waiting', tone: 'accent', values: getValues('waiting') }], intervalMs, formatCount));
}

/** Lists the queues of the whole cluster. Only the queues that are open on the serving replica link to their jobs. */
function renderQueues(page) {
  const reported = cluster?.jobs ?? [];
  const local = (page?.queues ?? []).flatMap(queue => (queue.groups.length ? queue.groups : [{}]).map(group => {
    const { enqueued, completed } = reported.find(row => row.name === queue.name && row.group === group.name) ?? {};
    return { ...group, enqueued, completed, name: queue.name, group: group.name, isPaused: queue.isPaused || group.isPaused, isLocal: true };
  }));
  const rows = [...local, ...reported.filter(row => !local.some(({ name }) => name === row.name))].map(row => ({ ...row, key: `${row.name}/${row.group}` }));
  const renderLink = (row, state, content) => row.isLocal ? h('a', { href: createAddress('jobs', { queue: row.name, group: row.group, state }) }, content) : content;
  const columns = [
    { title: 'Queue', cell: row => renderLink(row, null, renderName(row)), sort: row => row.name },
    { title: 'Consumer group', cell: row => row.group ?? UNKNOWN, sort: row => row.group },
    { title: 'Workers', cell: renderWorkers, sort: row => row.workers },
    ...Object.entries(JOB_STATES).filter(([, { remove }]) => remove).map(([state, { label, counter, tone }]) => ({
      ...createNumberColumn(label, counter), cell: row => row[counter] ? renderLink(row, state, h('span', { class: tone }, formatCount(row[counter]))) : 0,
    })),
    createNumberColumn('Longest wait', 'oldest', formatDuration),
    createNumberColumn('Enqueued/s', 'enqueued', formatRounded),
    createNumberColumn('Completed/s', 'completed', formatRounded),
  ];
  return [
    reported.length > 0 && renderJobCharts(getSeries, SAMPLE_INTERVAL_MS),
    renderCard('Work queues', null, renderTable({ id: 'queue-list', rows: filterRows(rows, row => [row.group]), columns, empty: 'No work queue has been found.' })),
    !sources.jobs.length && renderUnmapped('individual jobs', MAP_JOBS_CALL),
  ];
}

const renderWorkers = ({ isPaused, workers }) => isPaused ? renderBadge('Paused', 'warn') : workers ? renderBadge(formatPlural(workers, 'worker'), 'good') : renderBadge('No worker', 'warn');
const renderOfflineAlert = page => page.isOffline && renderAlert('This replica is offline, so the data may be stale and actions may fail.');

function renderQueue(page) {
  const tabs = Object.entries(JOB_STATES).map(([state, { label, counter, tone }]) =>
    h('a', { href: changeAddress({ state, after: null }), 'aria-current': state === (route.state ?? 'Waiting') ? 'page' : null },
      label, counter && renderBadge(formatCount(page.totals[counter]), page.totals[counter] && tone)));
  return [
    renderOfflineAlert(page),
    renderQueueSummary(page),
    renderJobCharts(name => queueHistory[name], POLL_INTERVAL_MS),
    h('section.card', { key: 'jobs' }, h('nav.tabs', { 'aria-label': 'States' }, tabs), renderJobList(page)),
  ];
}

function renderQueueSummary(page) {
  const { queue, group } = route, selected = page.groups.filter(candidate => !group || candidate.name === group);
  const names = page.groups.map(candidate => candidate.name).filter(Boolean), paused = page.isPaused ? {} : selected.find(candidate => candidate.isPaused);
  const renderChoice = name => h('a.button', { href: changeAddress({ group: name, after: null }), 'aria-current': name === group || null }, name ?? 'All');
  return h('section.card', renderFacts([
    ['Consumer group', names.length > 1 ? h('div.buttons', [undefined, ...names].map(renderChoice)) : names[0] ?? 'none yet'],
    ['Processing', h('div.buttons', renderWorkers({ isPaused: paused, workers: sum(selected, candidate => candidate.workers) }), paused
      ? renderAction(paused.name && selected.length > 1 ? `Resume ${paused.name}` : 'Resume', { action: 'resume', queue, group: paused.name })
      : renderAction('Pause', { action: 'pause', queue, group }, `Pause ${describeScope()}?`, 'Running jobs continue. No further job starts until you resume.'))],
    ['Longest wait', formatDuration(findLargest(selected, candidate => candidate.oldest)?.oldest)],
    ['Concurrency limit', page.concurrencyLimit],
    [`Size: ${formatBytes(page.bytes)} of ${formatBytes(page.maxBytes)}`, renderMeter(100 * page.bytes / page.maxBytes, 'Share of the size limit')],
  ]));
}

const describeScope = () => route.group ? `the consumer group '${route.group}' of '${route.queue}'` : `the queue '${route.queue}'`;

function renderJobFilters() {
  const attempts = [[undefined, 'All'], ['first', 'First attempts'], ['retry', 'Retries']].map(([attempt, label]) =>
    h('a.button', { href: changeAddress({ attempt, after: null }), 'aria-current': attempt === route.attempt || null }, label));
  return h('div.filters', renderSearch([['search', 'Payload or error'], ['type', 'Job type']], 'Filter'),
    h('nav.buttons', { 'aria-label': 'Attempts' }, attempts), renderSearch([['id', 'Job id']], 'Open'));
}

function renderCheckbox(label, jobs) {
  const keys = jobs.map(getJobKey), checked = keys.every(key => selectedJobs.has(key));
  const toggle = () => {
    for (const key of keys) checked ? selectedJobs.delete(key) : selectedJobs.add(key);
    render();
  };
  return h('input', { type: 'checkbox', checked, 'aria-label': label, onchange: toggle });
}

function renderJobList(page) {
  const state = JOB_STATES[page.state], total = state.remove && page.totals[state.counter];
  const renderLink = job => h('a.name', { href: changeAddress({ group: job.group, after: null, ...state.remove ? { job: job.number } : { id: job.id } }) },
    h('b', job.number > 0 && `#${job.number}`), job.id && h('small.preview', job.id));
  const renderContent = job => job.payload || job.error ? [job.payload && renderPreview(job.payload), job.error && h('span.preview.bad', job.error.split(/\r?\n/)[0])] : UNKNOWN;
  const columns = [
    { title: 'Job', cell: job => h('div.selectable', state.remove && renderCheckbox(`Select job ${job.number}`, [job]), renderLink(job)) },
    { title: 'Type', cell: job => job.type ? h('a.preview.type', { href: changeAddress({ type: job.type, after: null }), title: 'Show only this type' }, job.type) : UNKNOWN },
    { title: 'Payload and last error', class: 'wide', cell: renderContent },
    { title: 'Group', cell: job => !route.group && page.groups.length > 1 && job.group || UNKNOWN },
    { title: 'Node', cell: job => job.node ?? UNKNOWN },
    { title: 'Attempts', class: 'number', cell: job => [job.isRetry && state.remove === 'Cancel' && [renderBadge('Retry', 'warn'), ' '], job.attempts] },
    { title: state.time, cell: job => renderTime(job.time, page.now) },
    { title: 'Actions', class: 'actions', cell: job => state.remove ? renderJobActions(job, page) : UNKNOWN },
  ];

  // An action on all jobs ignores the filters, so a filtered list offers only actions on selected jobs.
  const selection = page.rows.filter(job => selectedJobs.has(getJobKey(job)));
  for (const key of selectedJobs) selection.some(job => getJobKey(job) === key) || selectedJobs.delete(key);
  const renderSelectionAction = (action, consequence) => renderAction(`${state[action]} ${selection.length} selected`,
    selection.map(job => createJobRequest(action, job)), `${state[action]} ${formatPlural(selection.length, 'selected job')}?`, consequence);
  const renderBulkAction = (action, consequence) => !hasJobFilter() && renderAction(`${state[action]} all`,
    createJobRequest(action, { group: route.group, state: page.state, number: 0 }),
    `${state[action]} all ${state.label.toLowerCase()}${page.state === 'DeadLetter' ? '' : ' jobs'} in ${describeScope()}?`,
    `This affects ${formatPlural(total, 'job')}, and any job that reaches this state before you confirm. ${consequence}`);
  if (page.next && !loaded.isOutdated) previousTokens.set(page.next, route.after);
  if (previousTokens.size > MAX_REMEMBERED_PAGES) previousTokens.delete(previousTokens.keys().next().value);
  const actions = Object.entries({ requeue: 'The jobs run as soon as workers are free.', remove: 'You cannot undo this.' })
    .map(([action, consequence]) => state[action] && (selection.length ? renderSelectionAction : renderBulkAction)(action, consequence));
  return [
    renderJobFilters(),
    renderPager(state.remove ? `${page.rows.length} ${hasJobFilter() ? 'found on this page, of' : 'of'} ${formatPlural(total, 'job')}` : 'Only recent jobs with an id are listed.', [
      ['First', route.after && changeAddress({ after: null })],
      ['Previous', previousTokens.has(route.after) && changeAddress({ after: previousTokens.get(route.after) })],
      [hasJobFilter() ? 'Continue the search' : 'Next', page.next && changeAddress({ after: page.next })],
    ], state.remove && page.rows.length > 0 && !loaded.isOutdated && [h('label.selectable', renderCheckbox('Select this page', page.rows), 'Select this page'), actions]),
    renderTable({
      id: 'job-list', rows: page.rows.map(job => ({ ...job, key: getJobKey(job) })), columns, isPaged: true,
      empty: page.next ? 'No job has matched so far. Continue the search.' : route.after ? 'There are no further jobs.'
        : hasJobFilter() ? 'No job in this state matches the filter.' : 'No job is listed in this state.',
    }),
  ];
}

function createJobRequest(action, { group, state, number }) {
  return { action: state === 'DeadLetter' ? action : { requeue: 'run', remove: 'cancel' }[action], queue: route.queue, group, state, job: number };
}

/** Every action asks first, because a live update can move another row under the pointer just before a click. */
function renderJobActions(job, page) {
  const state = JOB_STATES[job.state];
  const consequences = {
    requeue: 'The job runs as soon as a worker is free.',
    remove: job.state === 'Running' ? 'The handler is asked to stop, but may still complete the job.' : 'The job will not run, and its payload is deleted. You cannot undo this.',
  };
  return Object.entries(consequences).map(([action, consequence]) => state[action] && renderAction(state[action] + (state[action] === 'Cancel' ? ' job' : ''),
    createJobRequest(action, job), `${state[action]} job ${job.id ? `'${job.id}'` : '#' + job.number}?`, consequence));
}

function renderJob(page) {
  const { job } = page;
  if (!job) return [renderOfflineAlert(page), h('section.card', renderEmpty('The queue has no such job. The job may have finished or been removed.'))];
  const state = JOB_STATES[job.state], headers = job.headers.map(({ name, value = '' }) => [name, value]);
  return [
    renderOfflineAlert(page),
    renderCard(job.number ? `Job #${job.number}` : 'Job', renderJobActions(job, page), renderFacts([
      ['State', renderBadge(job.state === 'DeadLetter' ? 'Dead letter' : job.state, state.tone)],
      [state.time, job.time ? [formatRelative(job.time, page.now), h('small', formatUtc(job.time))] : null],
      ['Type', job.type], ['Attempts', job.attempts], ['Consumer group', job.group], ['Id', job.id], ['Ordering key', job.orderingKey], ['Node', job.node],
    ])),
    job.error && renderCard('Last error', null, h('pre', { id: 'error' }, job.error.split(/(\r?\n[^]*)/).map((part, index) => index ? part : h('b.bad', part)))),
    job.payload && renderCard('Payload', formatBytes(job.bytes), renderJson(job.payload)),
    headers.length > 0 && renderCard('Headers', null, renderFacts(headers)),
  ];
}
