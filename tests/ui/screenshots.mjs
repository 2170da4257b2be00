// Run by eng/docs/screenshots. Starts three replicas on loopback, and photographs the dashboard and the output of mosaik top.
import { execFile } from 'node:child_process';
import { hostname } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { launchBrowser, openPage, startShop } from './support.mjs';

const [tool, program, executablePath, output] = process.argv.slice(2);
const settings = { Replicas: 3, MemoryQuota: '32MiB', DiskQuota: '512MiB' }, customers = ['ann', 'bob', 'eve', 'kim'];
let replicas = []; // the replicas that call the function and write the hot row

async function save(element, name) {
  const text = await element.innerText();
  if (new RegExp(`\\b${hostname()}\\b`).test(text) || text.includes(import.meta.dirname)) throw new Error(`${name} would show this host's name or a path:\n${text}`);
  await element.screenshot({ path: `${output}/${name}` });
  console.log(`${output}/${name}`);
}

async function generateTraffic(shop) {
  for (let order = 1000; ; order++) {
    const load = 1 + Math.sin(Date.now() / 5000) / 2, customer = customers[order % customers.length];
    await Promise.all([
      pause(500),
      ...replicas.flatMap(replica => Array.from({ length: Math.round(4 * load) }, () => replica.post('quotes', {}))),
      ...replicas.flatMap(replica => [42, 7].map(id => replica.post(id === 42 ? 'credits/optimistic' : 'credits', { id, count: id === 42 ? Math.round(2 * load) : 1 }))),
      shop.post('prices', { count: Math.round(200 * load) }),
      shop.post('orders', { key: `order/${order}` }, { customer }),
      ...Array.from({ length: Math.round(6 * load) }, () => shop.post('mail', {}, { to: `${customer}@example.com`, order, ms: 900 })),
    ]);
  }
}

const place = number => ({ ...settings, Zone: `zone-${number}`, Host: `server-${number}` });
const shop = await startShop(program, 'web-1', place(1), 'Development');
const others = await Promise.all([2, 3].map(number => startShop(program, `web-${number}`, { ...place(number), Peers: shop.address })));
await shop.post('stock', { count: 50_000 });
for (let write = 0; write < 100; write++) await shop.post('stock', { count: 1 }); // the average latency should not be that of the bulk load
await shop.post('customers', { count: 1200 });
await shop.post('mail', { delay: 86_400 });
replicas = [shop, ...others];
generateTraffic(shop);

const browser = await launchBrowser(executablePath), faults = [];
const page = await openPage(browser, `${shop.url}/mosaik#jobs?queue=mail&state=DeadLetter`, faults);
await page.setViewportSize({ width: 1300, height: 890 });
await pause(30_000); // the charts need some history

const top = await promisify(execFile)('dotnet', [tool, 'top', '--once', '-n', 'shop', '--node-name', 'admin', '-l', '127.0.0.1:0', '-p', shop.address, '--wait', '60s']);
const terminal = await browser.newPage({ viewport: { width: 1300, height: 600 } });
await terminal.setContent('<pre style="display: inline-block; margin: 0; padding: 18px 22px; background: #16181d; color: #dfe2e7; font: 14px/1.4 monospace"></pre>');
await terminal.locator('pre').evaluate((pre, text) => { pre.textContent = text; }, `$ mosaik top --once\n${top.stdout.trimEnd()}`);
await save(terminal.locator('pre'), 'top.png');

await pause(30_000); // the slow calls of the start must leave the latency figures
const second = await openPage(browser, `${shop.url}/mosaik`, faults); // leaving the first page would interrupt its graphs
for (const [section, link, text, name] of [['Data', 'Hot key', 'Most contended keys', 'table'], ['Functions', 'pricing.quote', 'Avoided', 'function']]) {
  await second.click(`nav >> text=${section}`);
  await second.getByRole('link', { name: link }).click();
  if (name === 'function') {
    // The graph samples the rate of the last 2 s every 5 s. The callers soon avoid the handler, so the next sample is taken while it still fails.
    await others[0].post('sickness', {});
    await second.waitForFunction(() => cluster.functions.some(row => row.failedPerSecond > 0), null, { polling: 50 });
    await second.evaluate(() => { feed.sampledAt = cluster.at - SAMPLE_INTERVAL_MS; appendSamples(); render(); });
  }
  await second.getByText(text, { exact: true }).waitFor();
  await second.mouse.move(0, 0);
  await second.setViewportSize({ width: 1300, height: 560 });
  await save(second.locator('body'), `dashboard-${name}.png`);
}
await second.close();

replicas = []; // killing a replica below would interrupt a call
for (const [index, customer] of customers.entries()) {
  await shop.post('mail', { id: `receipt/${1040 + index}` }, { $type: 'receipt', to: `${customer}@example.invalid` });
  await pause(4000);
}
await page.getByText(`${customers.length} of ${customers.length} jobs`).waitFor(); // a later dead letter would survive "Delete all"
await save(page.locator('body'), 'dashboard-jobs.png');

await page.getByRole('button', { name: 'Delete all' }).click();
await page.click('dialog .danger');
await page.waitForSelector('.empty');
others[1].kill();
await page.click('#health');
await page.locator('#verdict', { hasText: 'web-3' }).waitFor();
await page.mouse.move(0, 0);
await page.setViewportSize({ width: 1300, height: 620 });
await pause(10_000);
await save(page.locator('body'), 'dashboard.png');
await browser.close();
if (faults.length) throw new Error(faults.join('\n'));
process.exit();
