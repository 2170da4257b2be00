// The cron schedules of the work queues that are open on the serving replica.

function getSchedulesView() {
  if (!sources.jobs.length) return { render: () => renderUnmapped('schedules', MAP_JOBS_CALL) };
  return {
    load: () => request(sources.jobs[0], { view: 'schedules', search: route.search, from: route.from }),
    pollMs: POLL_INTERVAL_MS,
    render: page => page && renderSchedules(page),
  };
}

function renderSchedules(page) {
  const renderRun = time => time ? [renderTime(time, page.now), h('small', formatClock(time))] : UNKNOWN;
  const columns = [
    { title: 'Schedule', cell: schedule => renderName(schedule, schedule.isDeclared && 'declared in code') },
    { title: 'Queue', cell: ({ queue }) => h('a', { href: createAddress('jobs', { queue }) }, queue) },
    { title: 'Cron', cell: schedule => [h('code', schedule.cron), h('small', schedule.zone)] },
    { title: 'State', cell: schedule => schedule.isPaused ? renderBadge('Paused', 'warn') : renderBadge('Active', 'good') },
    { title: 'Next run', cell: schedule => renderRun(!schedule.isPaused && schedule.nextRun) },
    { title: 'Last run', cell: schedule => renderRun(schedule.lastRun) },
    { title: 'Actions', class: 'actions', cell: renderScheduleActions },
  ];
  const rows = page.rows.map(schedule => ({ ...schedule, key: `${schedule.queue}/${schedule.name}` })), end = page.from + rows.length;
  return [
    renderOfflineAlert(page),
    renderCard('Recurring jobs', renderSearch([['search', 'Schedule name']]),
      rows.length < page.count && renderPager(`${formatCount(page.from + 1)}–${formatCount(end)} of ${formatCount(page.count)}`, [
        ['Previous', page.from && changeAddress({ from: Math.max(0, page.from - page.pageSize) })],
        ['Next', end < page.count && changeAddress({ from: end })],
      ]),
      renderTable({ id: 'schedule-list', rows, columns, isPaged: true, empty: 'No schedule was found. Add schedules with AddRecurringJob or SetScheduleAsync.' })),
  ];
}

function renderScheduleActions({ queue, name, isPaused, isDeclared }) {
  const renderButton = (label, consequence) =>
    renderAction(label, { action: `${label.toLowerCase()}-schedule`, queue, schedule: name }, consequence && `${label} the schedule '${name}'?`, consequence);
  return [
    !isDeclared && renderButton('Remove', 'The schedule enqueues no further jobs. You cannot undo this.'),
    renderButton('Trigger', 'One additional job is enqueued now.'),
    isPaused ? renderButton('Resume') : renderButton('Pause', 'The schedule enqueues no jobs until you resume it.'),
  ];
}
