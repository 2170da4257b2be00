// What eng/scenarios/dashboard runs on the host "ops". Processes run on "ams" and "fra"; a split isolates the ports of these two on the switch.
import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import { check, exitWithSummary, launchBrowser, openPage } from './support.mjs';

const [net, tool, executablePath, feedFile, shots] = process.argv.slice(2);
const Limit = 5, Patience = 60_000, Well = 'The network is healthy.', Markup = '<img src=x onerror=alert(1)>';
const hosts = { ops: '10.71.0.1', ams: '10.71.0.2', fra: '10.71.0.3' }, running = new Map(), ports = new Map();
let first, pageHtml;

// Started again, a node has the same key and port.
function start(name, host, ...words) {
  if (!ports.has(name)) ports.set(name, 7001 + ports.size);
  const child = spawn('ip', ['netns', 'exec', `${net}-${host}`, 'dotnet', tool, ...words, '-n', 'shop', '--rust-compatible', '--node-name', name, '-s', name, '-t', host,
    '-l', `${hosts[host]}:${ports.get(name)}`, ...(first ? ['-p', first] : [])], { env: { ...process.env, DOTNET_TieredPGO: '0' } });
  running.set(name, child);
  child.address = new Promise(found => createInterface(child.stderr).on('line', line => /^[0-9a-f]{64}@/.test(line) && found(line)));
  return child;
}
async function startVoter(name, host) {
  const child = start(name, host, 'map', 'watch', 'carts', '--member', '--safety', 'majority:3', '--wait', '300s', '--data', `${import.meta.dirname}/${name}`);
  child.stdout.resume();
  return child.address;
}
const kill = (...names) => Promise.all(names.map(name => { const child = running.get(name); running.delete(name); child.kill('SIGKILL'); return once(child, 'exit'); }));
const split = state => ['ams', 'fra'].forEach(host => execFileSync('ip', ['-n', `${net}-lan`, 'link', 'set', `to-${host}`, 'type', 'bridge_slave', 'isolated', state]));
const run = (...words) => new Promise(done => execFile('dotnet', [tool, ...words, '-n', 'shop', '-p', first, '--wait', '60s'], (error, output) => done([error?.code ?? 0, output])));

async function says(page, sentence, what, limit = Limit, began = Date.now()) {
  const came = await page.waitForFunction(text => document.getElementById('verdict')?.textContent === text, sentence, { timeout: Patience, polling: 100 }).then(() => true, () => false);
  const seconds = (Date.now() - began) / 1000;
  check(came && seconds <= limit, `${what}: "${await page.textContent('#verdict')}" after ${seconds.toFixed(1)} s`);
  if (!came) throw new Error(`the page does not say "${sentence}"`);
}

// The cure is the right one, the terminal says the same, and nothing is wider than the window.
async function examine(page, name, cure, code) {
  const sentence = await page.getAttribute('#health', 'title');
  if (cure) check((await page.textContent('#problems')).includes(cure), `${name}: the cure is "${cure}"`);
  if (code !== undefined) {
    const [exit, output] = await run('status');
    check(exit === code && output.split('\n')[0] === sentence, `${name}: mosaik status ends with ${exit}: "${output.split('\n')[0]}"`);
  }
  let fits = true;
  for (const width of [400, 1400]) for (const colorScheme of ['dark', 'light']) {
    await page.setViewportSize({ width, height: 900 });
    await page.emulateMedia({ colorScheme });
    await page.screenshot({ path: `${shots}/${name}-${width}-${colorScheme}.png`, fullPage: true });
    fits &&= await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth);
  }
  check(fits, `${name}: fits into 1400 and 400 pixels`);
}

async function realNetwork(browser, faults) {
  first = await startVoter('orders-1', 'ams');
  await Promise.all([startVoter('orders-2', 'fra'), startVoter('orders-3', 'ams')]);
  const prices = start('prices-1', 'ams', 'pub', '-S', 'prices', '--lagging', 'skip', '--buffer', '256', '--wait-for', '2');
  const audit = start('audit-1', 'fra', 'sub', '-S', 'prices', '--queue', '16');
  start('web-1', 'ams', 'sub', '-S', 'prices', '-t', Markup).stdout.resume();
  audit.stdout.resume();
  let line = 'ETH 3812.5\n';
  prices.stdin.on('error', () => {}); // it is killed at the end
  const writing = setInterval(() => prices.stdin.writableLength < 1e6 && prices.stdin.write(line.repeat(5)), 50).unref();
  const [url] = await once(createInterface(start('ops-laptop', 'ops', 'ui').stdout), 'line');
  const page = await openPage(browser, url, faults);
  pageHtml = await (await fetch(url)).text();
  await page.locator('#summary', { hasText: '6 nodes are up' }).waitFor();
  await page.click('nav >> text=Data');
  await page.locator('#group-list', { hasText: '3 of 3' }).waitFor();
  await page.click('#health');
  await run('map', 'set', 'carts', 'apple', '1', '--safety', 'majority:3');
  await says(page, Well, 'at the start', Infinity);
  await examine(page, 'well', null, 0);
  await page.click('nav >> text=Nodes');
  check((await page.textContent('#node-list')).includes(Markup) && await page.locator('img').count() === 0, 'a tag with markup is text');
  await page.click('#health');

  await kill('orders-2');
  await says(page, 'orders-2 does not answer.', 'a node is killed');
  await examine(page, 'killed', 'Restart orders-2.', 3);
  await startVoter('orders-2', 'fra');
  await says(page, Well, 'it runs again');

  await pause(3000);
  split('on');
  await says(page, 'The network is partitioned: ams and fra cannot reach each other.', 'a split');
  await examine(page, 'split', 'Allow UDP between ams and fra', 4);
  split('off');
  await says(page, Well, 'it is mended');

  // The seconds count from the first item that is missed: buffers on the way fill before.
  await pause(3000);
  line = 'x'.repeat(64 * 1024) + '\n';
  audit.stdout.pause();
  const stream = async () => (await (await fetch(url + 'state.json')).json()).streams[0];
  for (const before = (await stream()).missed, end = Date.now() + Patience; (await stream()).missed === before && Date.now() < end;) await pause(100);
  await says(page, "audit-1 is too slow for 'prices' and misses messages.", 'a slow consumer', Limit - 1);
  await examine(page, 'slow', 'Speed up the consumer on audit-1', 3);
  audit.stdout.resume();
  await says(page, Well, 'it reads again');
  clearInterval(writing);

  await kill('orders-2', 'orders-3');
  await says(page, "'carts' has lost its quorum: 2 of 3 voters are unavailable.", 'two of three voters are killed');
  await examine(page, 'voters', 'Restart orders-2 and orders-3', 4);
  await Promise.all([startVoter('orders-2', 'fra'), startVoter('orders-3', 'ams')]);
  await says(page, Well, 'they run again');

  await page.click('.events a >> text=orders-2');
  await page.click('#node-list .toggle');
  check(await page.locator('#node-list .name').count() === 1 && (await page.textContent('.details')).includes('carts'), 'a name links to its node');
  await page.press('.matrix', 'ArrowRight');
  check((await page.textContent('#connection')).includes('→'), 'the arrow keys select a connection');

  await page.click('nav >> text=Streams');
  await page.setViewportSize({ width: 400, height: 900 });
  check(await page.locator('#stream-list .name b').evaluate(name => {
    name.firstChild.data = 'broadcast/signalr/1/NotificationsHub';
    return name.getBoundingClientRect().right <= innerWidth;
  }), 'a long stream name fits into 400 pixels');
  await page.click('#health');
  await kill('ops-laptop');
  await says(page, 'The dashboard has lost the connection to its server.', 'mosaik ui is killed');
  await page.close();
}

// Processor time of all processes of the browser, while the recorded messages come at the pace at which they were made.
async function manyNodes(browser, faults) {
  const messages = readFileSync(feedFile, 'utf8').trim().split('\n'), session = await browser.newBrowserCDPSession();
  const used = async () => (await session.send('SystemInfo.getProcessInfo')).processInfo.reduce((all, one) => all + one.cpuTime, 0);
  let feed;
  const server = createServer((request, answer) => request.url === '/events'
    ? (feed = answer.writeHead(200, { 'Content-Type': 'text/event-stream' })).write(`event: status\ndata: ${messages[0]}\n\n`)
    : answer.writeHead(200, { 'Content-Type': 'text/html' }).end(pageHtml)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const page = await openPage(browser, `http://127.0.0.1:${server.address().port}/#nodes`, faults);
  await page.waitForSelector('#node-list .name');
  await pause(2000);
  const [before, began] = [await used(), Date.now()];
  for (const message of messages.slice(1)) {
    feed.write(`event: status\ndata: ${message}\n\n`);
    await pause(500);
  }
  const share = (await used() - before) / (Date.now() - began) * 1e5, average = messages.join('').length / messages.length;
  check(share < 5, `200 nodes: the browser takes ${share.toFixed(1)} % of a core`);
  check(average < 20_000, `200 nodes: a message has ${Math.round(average)} bytes on average`);
  const alive = setInterval(() => feed.write('event: status\ndata: {}\n\n'), 500);
  await examine(page, '200');
  clearInterval(alive);
  await page.close();
  server.close();
}

const browser = await launchBrowser(executablePath);
for (const part of [realNetwork, manyNodes]) {
  const faults = [];
  await part(browser, faults).catch(error => faults.push(error.stack));
  await kill(...[...running].filter(([, child]) => child.exitCode === null && child.signalCode === null).map(([name]) => name));
  check(!faults.length, `no error, and no request to anybody else ${faults.join('\n')}`);
}
await browser.close();
exitWithSummary();
