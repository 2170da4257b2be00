// Run by eng/docs/screenshots. Starts a small network on loopback, and photographs the dashboard and the terminal output of mosaik top.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { hostname } from 'node:os';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { chromium } from 'playwright-core';

const [tool, executablePath, output] = process.argv.slice(2);
const patience = { timeout: 120_000, polling: 250 }, children = [];
let seed;

const node = name => ['-n', 'shop', '--node-name', name, '-l', '127.0.0.1:0', ...(seed ? ['-p', seed] : [])];
function start(name, ...words) {
  const child = spawn('dotnet', [tool, ...words, ...node(name)]);
  children.push(child);
  child.stdin.on('error', () => {}); // the process is killed while input is still being written
  child.address = new Promise((found, failed) => {
    createInterface(child.stderr).on('line', line => /^[0-9a-f]{64}@/.test(line) && found(line));
    child.on('exit', code => code && failed(new Error(`${name} exited with code ${code}`)));
  });
  if (words[0] !== 'ui') child.stdout.resume();
  return child;
}
const voter = name => start(name, 'map', 'watch', 'carts', '--member', '--safety', 'majority:3', '--wait', '300s', '--data', `${import.meta.dirname}/${name}`);
const run = (...words) => promisify(execFile)('dotnet', [tool, ...words, ...node('admin'), '--wait', '60s']);

async function save(element, name) {
  const text = await element.innerText();
  if (new RegExp(`\\b${hostname()}\\b`).test(text) || text.includes(import.meta.dirname)) throw new Error(`${name} would show this host's name or a path:\n${text}`);
  await element.screenshot({ path: `${output}/${name}` });
  console.log(`${output}/${name}`);
}

const browser = await chromium.launch({ executablePath, args: ['--disable-gpu', '--disable-quic', '--disable-background-networking', '--disable-component-update', '--disable-sync'] });
try {
  seed = await voter('orders-1').address;
  const voters = [voter('orders-2'), voter('orders-3')], prices = start('prices-1', 'pub', '-S', 'prices');
  start('web-1', 'sub', '-S', 'prices');
  setInterval(() => prices.stdin.writableLength < 1e6 && prices.stdin.write('apple 0.45\n'.repeat(20 + 8 * Math.sin(Date.now() / 6000))), 50).unref();
  const ui = start('ops', 'ui'), [url] = await once(createInterface(ui.stdout), 'line');

  const page = await browser.newPage({ viewport: { width: 1300, height: 600 } });
  await page.goto(url);
  await page.waitForFunction(() => /^5 nodes/.test(document.getElementById('sum').textContent) && /3 of 3/.test(document.getElementById('groups').textContent), null, patience);
  for (const customer of ['ann', 'bob', 'eve']) await run('map', 'set', 'carts', customer, '2 apples', '--safety', 'majority:3');
  await pause(45_000); // the charts need some history

  const terminal = await browser.newPage({ viewport: { width: 1300, height: 600 } });
  await terminal.setContent('<pre style="display: inline-block; margin: 0; padding: 18px 22px; background: #16181d; color: #dfe2e7; font: 14px/1.4 monospace"></pre>');
  await terminal.locator('pre').evaluate((pre, text) => { pre.textContent = text; }, `$ mosaik top --once\n${(await run('top', '--once')).stdout.trimEnd()}`);
  await save(terminal.locator('pre'), 'top.png');

  voters[0].kill('SIGKILL');
  await page.waitForFunction(() => /orders-2/.test(document.getElementById('say').textContent), null, patience);
  await pause(10_000);
  await page.evaluate(() => { document.body.style.paddingBottom = '24px'; });
  await save(page.locator('body'), 'dashboard.png');
} finally {
  for (const child of children) child.kill('SIGKILL');
  await browser.close();
}
