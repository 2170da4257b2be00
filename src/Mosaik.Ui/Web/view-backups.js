// The status of the continuous backup, and the times that can be restored.

/** The last listing of the backup store. The store is listed only on request, because cloud providers charge for listings. */
let backupListing = null;

function getBackupsView() {
  if (!sources.backups.length) return { render: () => renderUnmapped('backups', 'app.MapMosaikUi()') };
  return { load: () => request(sources.backups[0], {}), pollMs: POLL_INTERVAL_MS, render: page => page && renderBackups(page) };
}

function renderBackups(page) {
  if (!page.destination)
    return h('section.card', renderEmpty('This replica makes no backups. To back up continuously, set ', h('code', 'Mosaik:Backup'), ' to a directory, an S3 bucket or an Azure container.'));
  const columns = [
    { title: 'Group', cell: group => renderName(group), sort: group => group.name },
    { title: 'State', cell: renderBackupState },
    { title: 'Reason', class: 'wide', cell: group => group.error ?? group.exclusion ?? UNKNOWN },
    createNumberColumn('Lag', 'lag', formatDuration),
    createNumberColumn('Last upload', 'lastUpload', time => renderTime(time, page.now)),
  ];
  const problems = cluster?.problems.filter(problem => /^(backup|restore)-/.test(problem.code)) ?? [];
  return [
    problems.filter(problem => problem.level).map(problem => renderAlert(h('b', problem.summary), ' ', problem.cause, ' ', problem.fix)),
    h('section.card', renderFacts([['Destination', h('code', page.destination)], ['Retention', formatDuration(page.retention)], ['Encryption', page.isEncrypted ? 'On' : 'Off']])),
    renderCard('Uploads', 'Each group is uploaded by its leader', renderTable({ id: 'backup-list', rows: page.groups, columns, empty: 'This replica has no groups.' })),
    renderCard('Restore points', [backupListing?.now && `Listed at ${formatClock(backupListing.now)}`, h('button.button', { onclick: listRestorePoints }, 'List restore points')], renderRestorePoints()),
  ];
}

function renderBackupState({ error, exclusion, lag }) {
  if (error) return renderBadge('Failing', 'bad');
  if (exclusion) return renderBadge('Not backed up', 'warn');
  return !isKnown(lag) ? renderBadge('On its leader') : lag ? renderBadge('Uploading', 'accent') : renderBadge('Up to date', 'good');
}

async function listRestorePoints() {
  if (backupListing?.isBusy) return;
  backupListing = { isBusy: true, message: 'Listing the store…' };
  render();
  backupListing = await request(sources.backups[0], { view: 'points' }).catch(error => ({ message: h('span.bad', error.message) }));
  render();
}

function renderRestorePoints() {
  if (!backupListing?.groups) return renderEmpty(backupListing?.message ?? 'The backup store is listed only on request.');
  const renderRanges = group => [
    group.ranges.map(({ from, to }) => h('div', h('code', formatUtc(from)), ' to ', h('code', formatUtc(to)))),
    group.problems.map(problem => h('div.bad', problem)),
  ];
  const columns = [{ title: 'Group', cell: group => renderName(group) }, { title: 'Restorable times', class: 'wide', cell: renderRanges }, createNumberColumn('Size', 'bytes', formatBytes)];
  return [
    renderTable({ id: 'restore-list', rows: backupListing.groups, columns, empty: 'The store contains no backup yet.' }),
    h('footer.muted', 'Restore a running cluster with ', h('code', 'mosaik backup restore'), ', and a lost cluster with the settings ', h('code', 'Mosaik:RestoreFrom'), ' and ', h('code', 'Mosaik:RestoreReplaces'), '.'),
  ];
}
