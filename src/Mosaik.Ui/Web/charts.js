// Draws time series. A series is an array of evenly spaced values, oldest first, in which null marks a gap.

/** Returns the paths of one series in a box of 100 by 100 units. The newest value is at the right edge. */
function renderCurve(values, points, maximum, tone) {
  const runs = [[]];
  values.forEach((value, index) => {
    const x = 100 * (index + points - values.length) / Math.max(1, points - 1), y = 100 - 100 * Math.min(1, value / maximum);
    isKnown(value) ? runs.at(-1).push([x.toFixed(1), y.toFixed(1)]) : runs.push([]);
  });
  return runs.filter(run => run.length > 1).map(run => [
    h('path.area', { class: tone, d: `M${run[0][0]},100L${run.join('L')}V100Z` }),
    h('path.line', { class: tone, d: `M${run.join('L')}` }),
  ]);
}

const renderPlot = (name, ...paths) => h(`svg.${name}`, { viewBox: '0 0 100 100', preserveAspectRatio: 'none', 'aria-hidden': true }, paths);

function renderSparkline(key, maximum) {
  const values = getSeries(key);
  return renderPlot('sparkline', renderCurve(values, getSeries('up').length, maximum ?? Math.max(1e-9, ...values) * 1.15, 'accent'));
}

/** Renders a chart of series, each given as { label, tone, values }. The legend shows the latest values. */
function renderChart(title, series, intervalMs, format = formatRounded) {
  const points = Math.max(2, ...series.map(({ values }) => values.length)), spanMs = (points - 1) * intervalMs;
  const peak = Math.max(2, ...series.flatMap(({ values }) => values)), magnitude = 10 ** Math.floor(Math.log10(peak));
  const maximum = magnitude * [1.2, 1.6, 2, 4, 6, 8, 10].find(step => step * magnitude >= peak);
  const legend = series.map(({ label, tone, values }) => h('span', h('span.dot', { class: tone }), label, ' ', h('b', format(values.at(-1)))));
  return renderCard(title, legend, h('div.chart',
    h('div.y-axis', [maximum, maximum / 2, 0].map(value => h('span', formatRounded(value)))),
    renderPlot('plot', h('path.grid', { d: 'M0,0H100M0,50H100M0,100H100' }), series.map(({ values, tone }) => renderCurve(values, points, maximum, tone))),
    h('div.x-axis', h('span', `${formatDuration(spanMs)} ago`), h('span', 'now'))));
}

/** Renders the fields of a function or table, each given as [label, tone, field]. */
const renderRowChart = (title, row, fields) =>
  renderChart(title, fields.map(([label, tone, field]) => ({ label, tone, values: getSeries(field + row.key) })), SAMPLE_INTERVAL_MS);
