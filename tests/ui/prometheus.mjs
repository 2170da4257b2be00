// Run by eng/scenarios/prometheus. Checks docs/grafana.json and docs/alerts.yaml against a Prometheus that scrapes a running cluster.
import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import { check, exitWithSummary, startShop } from './shop.mjs';

const PATIENCE_MS = 120_000;
const [program, docs] = process.argv.slice(2), directory = import.meta.dirname;
const settings = { Replicas: 3, PrometheusEndpoint: '127.0.0.1:0', MemoryQuota: '256MiB', DiskQuota: '2GiB', Backup: `file://${directory}/backup` };
const first = await startShop(program, 'web-1', settings);
const shops = [first, ...await Promise.all(['web-2', 'web-3'].map(name => startShop(program, name, { ...settings, Peers: first.address })))];

async function startPrometheus() {
  writeFileSync(`${directory}/prometheus.yml`, JSON.stringify({
    global: { scrape_interval: '1s', evaluation_interval: '1s' },
    rule_files: [`${docs}/alerts.yaml`],
    scrape_configs: [{ job_name: 'shop', static_configs: [{ targets: shops.map(shop => shop.metrics) }] }],
  }));
  const options = [`--config.file=${directory}/prometheus.yml`, `--storage.tsdb.path=${directory}/tsdb`, '--web.listen-address=127.0.0.1:0'];
  const child = spawn('prometheus', options, { stdio: ['ignore', 'ignore', 'pipe'] }), lines = [];
  process.on('exit', () => child.kill('SIGKILL'));
  return new Promise((resolve, reject) => {
    createInterface(child.stderr).on('line', line => {
      lines.push(line);
      const log = lines.join('\n'), port = log.match(/Listening on.*127\.0\.0\.1:(\d+)/)?.[1];
      if (port && log.includes('Server is ready')) resolve(`http://127.0.0.1:${port}/api/v1`);
    });
    child.on('exit', () => reject(new Error(`Prometheus has exited:\n${lines.join('\n')}`)));
  });
}

const api = await startPrometheus();

async function ask(path, parameters) {
  const response = await (await fetch(`${api}/${path}?${new URLSearchParams(parameters)}`)).json();
  if (response.status !== 'success') throw new Error(`${parameters?.query ?? path}: ${response.error}`);
  return response.data;
}

const query = async expression => (await ask('query', { query: expression })).result;

/** Repeats a search for a problem until it finds none. All checks share one time limit, so that many failures do not add up. */
async function eventually(description, findProblem, deadline) {
  let problem;
  while ((problem = await findProblem()) && Date.now() < deadline) await pause(500);
  check(!problem, problem ? `${description}: ${problem}` : description);
}

async function generateTraffic() {
  for (let order = 0; ; order++) {
    await Promise.all([pause(500), ...[...shops].flatMap(shop => [
      shop.post('quotes', {}), shop.post('prices', { count: 5 }), shop.post('mail', {}),
      shop.post('orders', { key: `order/${order}` }), shop.post('credits', { id: 1, count: 2 }),
    ])]);
    if (shops.length < 3) return;
  }
}

/** A panel is useful only if it has values, and if its legend names each line and tells the lines apart. */
async function findPanelProblem({ expr, legendFormat }, network) {
  const series = await query(expr.replaceAll('$network', network).replaceAll('$__rate_interval', '1m'));
  if (!series.some(({ value }) => Number.isFinite(Number(value[1])))) return `no data for ${expr}`;
  const labels = [...legendFormat.matchAll(/{{(\w+)}}/g)].map(match => match[1]), legends = series.map(({ metric }) => labels.map(label => metric[label]));
  const unnamed = legends.findIndex(values => values.some(value => !value || /^[0-9a-f]{10}$/.test(value)));
  if (unnamed >= 0) return `a line has no name: ${JSON.stringify(series[unnamed].metric)}`;
  return new Set(legends.map(String)).size < series.length && `lines share a name: ${JSON.stringify(series.map(({ metric }) => metric))}`;
}

await Promise.all(shops.map(shop => shop.post('collections', {})));
await first.post('stock', { count: 3 });
await first.post('reviews', {});
const traffic = generateTraffic();

const dashboard = JSON.parse(readFileSync(`${docs}/grafana.json`, 'utf8'));
const [, metric, label] = dashboard.templating.list.find(variable => variable.name === 'network').definition.match(/^label_values\((\w+), (\w+)\)$/);
let deadline = Date.now() + PATIENCE_MS, networks;
await eventually('all replicas are scraped', async () => (await query('up == 1')).length < 3
  && `errors: ${(await ask('targets')).activeTargets.map(target => target.lastError)}`, deadline);
await eventually('the dashboard offers the network', async () => (networks = await ask(`label/${label}/values`, { 'match[]': metric })).length !== 1 && `found ${networks}`, deadline);

const panels = dashboard.panels.flatMap(panel => (panel.targets ?? []).map(target => ({ ...target, title: `${panel.title} (${target.legendFormat})` })));
const checkPanels = async selected => {
  for (const target of selected) await eventually(`panel ${target.title}`, () => findPanelProblem(target, networks[0]), deadline);
};
const needsFinding = text => text.includes('mosaik_health_findings');
await checkPanels(panels.filter(target => !needsFinding(target.expr)));

const getRules = async () => (await ask('rules')).groups.flatMap(group => group.rules);
const alertCount = readFileSync(`${docs}/alerts.yaml`, 'utf8').match(/- alert:/g).length;
await eventually(`all ${alertCount} alert rules are loaded and evaluated`, async () => {
  const rules = await getRules();
  return rules.filter(rule => rule.health === 'ok').length !== alertCount && rules.map(rule => `${rule.name} ${rule.health} ${rule.lastError ?? ''}`).join(', ');
}, deadline);

// increase() misses the first event of a counter that has no series before that event.
for (const rule of (await getRules()).filter(candidate => !needsFinding(candidate.query))) {
  for (const selector of new Set(rule.query.match(/mosaik_\w+({[^}]*})?/g)))
    await eventually(`${rule.name} has series for ${selector}`, async () => !(await query(selector)).length && 'none exists', deadline);
}

const lost = shops.pop();
await traffic;
lost.kill();
deadline = Date.now() + PATIENCE_MS;
await eventually('a killed replica makes MosaikDegraded pending', async () =>
  !(await getRules()).some(rule => rule.name === 'MosaikDegraded' && rule.state !== 'inactive') && JSON.stringify(await query('mosaik_health_findings')), deadline);
await checkPanels(panels.filter(target => needsFinding(target.expr)));
exitWithSummary();
