// Run by eng/scenarios/dashboard-application. Operates the dashboard of a real application in Chromium.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { testHotSpots } from './hot-spots.mjs';
import { check, checkLayout, exitWithSummary, launchBrowser, openPage, startShop } from './support.mjs';

const [program, executablePath, screenshots] = process.argv.slice(2);
const MARKUP = '"><img src=x onerror=alert(1)>', UNSAFE = `${MARKUP}\u202e2.5\u2066`, ESCAPED = '<img src=x onerror=alert(1)>\\u202E2.5\\u2066';
const settings = { Replicas: 1, MemoryQuota: '256MiB', DiskQuota: '2GiB', Tags: 'a<img>', Backup: `file://${import.meta.dirname}/backup` };
const [shop, browser] = await Promise.all([startShop(program, 'web-1', settings), launchBrowser(executablePath)]);

await shop.post('imports', { count: 100_000 });
await shop.post('stock', { count: 120 });
await shop.post('customers', { count: 80 });
await shop.post('shifts', { count: 420, text: 'Жук 🐞 <b>\u009b\u202e' });
await shop.post('orders', { key: UNSAFE }, { [UNSAFE]: UNSAFE, long: 'x'.repeat(30_000) });
const revision = await shop.post('orders', { key: 'order/1', ttl: 36_000 }, '{"id":9007199254740993,"lines":[{"sku":"a, {b}"}]}');
await shop.post('mail', { id: UNSAFE, tenant: UNSAFE }, { $type: UNSAFE, to: `${UNSAFE}@example.invalid` });
await shop.post('mail', { id: 'welcome' });
await shop.post('mail', { id: 'endless' }, { ms: -1 });
await shop.post('mail', { id: 'reminder', delay: 86_400 });
await shop.post('quotes', {});
await shop.post('schedules', { name: MARKUP, cron: '0 6 1 1 *' });

const faults = [], posts = [], page = await openPage(browser, `${shop.url}/base/mosaik`, faults);
page.on('request', request => request.method() === 'POST' && posts.push(request.url()));
const waitFor = (selector, hasText) => page.locator(selector, { hasText }).first().waitFor();
const getCell = (row, column) => page.locator('tr', { hasText: row }).first().locator(`[data-label="${column}"]`);
const getFocusedText = () => page.evaluate(() => document.activeElement.textContent);
const click = (name, scope = page) => scope.getByRole('button', { name, exact: true }).first().click();

async function visit(address, selector, text) {
  await page.evaluate(hash => location.hash === hash || new Promise(resolve => {
    addEventListener('hashchange', () => resolve(), { once: true });
    location.hash = hash;
  }), '#' + address);
  await waitFor(`main[aria-busy=false] ${selector}`, text);
}

async function confirm(name, scope) {
  await click(name, scope);
  await Promise.all([page.waitForResponse(response => response.request().method() === 'POST'), click(name, page.locator('dialog'))]);
}

/** Presses Tab until the control has the focus, and then Enter. */
async function activateByKeyboard(text) {
  for (let presses = 0; presses < 60; presses++) {
    await page.keyboard.press('Tab');
    if ((await getFocusedText()).startsWith(text)) return page.keyboard.press('Enter');
  }
  throw new Error(`"${text}" cannot be reached with Tab`);
}

async function testAuthorization() {
  await visit('jobs?queue=mail&state=DeadLetter', '.alert', 'not authorized');
  await visit('data?collection=orders', '.alert', 'not authorized');
  check(!await page.locator('table').count(), 'access to the status gives no access to jobs or data');
  await page.context().addCookies([{ name: 'operator', value: '1', url: shop.url }]);
}

async function testLayoutAndInertData() {
  const views = {
    overview: ['overview', '.capacity', 'imports'],
    nodes: ['nodes', '#node-list', 'a<img>'],
    streams: ['streams', '#stream-list', 'prices'],
    functions: ['functions', '#function-list', /pricing.quote.*web-1.*1,024/],
    data: ['data', '#group-list', /mainDatabase.*main\/customers.*Browse.*Emailunique index/],
    rows: ['data?collection=main/customers&key=7', '#item-list', 'customer-7@'],
    items: ['data?collection=orders', '#item-list', 'onerror'],
    seek: ['data?collection=shifts&key=Friday', '#item-list', '<b>\\u009B\\u202E'],
    queues: ['jobs', '#queue-list', '100,000'],
    waiting: ['jobs?queue=imports', '#job-list'],
    dead: ['jobs?queue=mail&state=DeadLetter', '#job-list .bad', ESCAPED],
    job: [`jobs?queue=mail&id=${encodeURIComponent(UNSAFE)}`, '#error', ESCAPED],
    schedules: ['schedules', '#schedule-list', MARKUP],
    backups: ['backups', '#backup-list', 'orders'],
  };
  for (const width of [400, 1400]) {
    await page.setViewportSize({ width, height: 900 });
    await page.emulateMedia({ colorScheme: width === 400 ? 'dark' : 'light' });
    for (const [name, view] of Object.entries(views)) {
      await visit(...view);
      await checkLayout(page, name);
      if (screenshots) await page.screenshot({ path: `${screenshots}/${width}-${name}.png` });
    }
  }
}

async function testData() {
  await visit('data?collection=orders', '#item-list');
  check(await getCell('order/1', 'TTL').innerText() === '10 h' && await getCell('order/1', 'Revision').innerText() === revision, 'a row shows its TTL and revision');
  await click('"order/1"');
  const formatted = '{\n  "id": 9007199254740993,\n  "lines": [\n    {\n      "sku": "a, {b}"\n    }\n  ]\n}';
  check(await page.textContent('pre') === formatted, 'JSON is indented, and a 64-bit integer keeps its digits');

  const status = await (await fetch(`${shop.url}/mosaik/state.json`)).json();
  const mebibytes = Math.max(...status.groups.map(group => group.stateBytes ?? 0)) / 2 ** 20;
  const readMeter = async (row, column) => Number(await getCell(row, column).getByRole('meter').getAttribute('aria-valuenow'));
  await visit('data', '[data-label=Size]', `${Math.round(mebibytes)} MiB`);
  check(mebibytes > 10 && await readMeter('imports', 'Memory quota') === Math.round(mebibytes / 2.56), 'a group shows its bytes and its share of the memory quota');
  check(/^3\d KiB$/.test(await getCell('orders', 'Size').innerText()), 'a table with a row of 30,000 characters shows its size');
  await visit('nodes', '#node-list');
  for (const [column, limit] of [['Memory quota', 256], ['Disk quota', 2048]]) {
    const [percent, used] = (await getCell('web-1', column).innerText()).match(/[\d.]+/g).map(Number);
    check(used >= mebibytes && Math.abs(percent - 100 * used / limit) < 1.1, `${column}: ${used} of ${limit} MiB is shown as ${percent}%`);
  }
}

async function testKeyboard() {
  await activateByKeyboard('Jobs');
  await waitFor('#queue-list a');
  await page.keyboard.press('/');
  await page.keyboard.type('impo');
  check(await page.locator('#queue-list tbody tr').count() === 1, 'the slash key focuses the filter');
  await activateByKeyboard('imports');
  await waitFor('.pager', '50 of 100,000 jobs');
  await activateByKeyboard('Next');
  await waitFor('#job-list b', /^#51$/);
  await page.keyboard.press('Enter');
  await waitFor('#job-list b', /^#101$/);
  check(await page.locator('#job-list tbody tr').count() === 50 && await getFocusedText() === 'Next', '100,000 jobs are paged, and the focus survives updates');
  await page.keyboard.press('Shift+Tab');
  await page.keyboard.press('Enter');
  await waitFor('#job-list b', /^#51$/);
  await activateByKeyboard('#51');
  await waitFor('pre', '51');
  await activateByKeyboard('Cancel job');
  check(await getFocusedText() === 'Go back', 'a destructive action asks first, with the focus on the harmless button');
  await page.keyboard.press('Escape');
  check(await getFocusedText() === 'Cancel job', 'Escape closes the dialog and restores the focus');
  await page.keyboard.press('Enter');
  await activateByKeyboard('Cancel job');
  await waitFor('.empty', 'no such job');
  check(posts.length === 1, 'only the confirmed action is sent');
}

/** The other origin differs only in its port, so the browser sends the operator's cookie with the form. */
async function testForgedRequest() {
  const form = `<form method="post" action="${shop.url}/admin/jobs?queue=imports&action=remove&state=Waiting&job=0"><button>Send</button></form>`;
  const server = createServer((_, response) => response.setHeader('Content-Type', 'text/html').end(form)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const other = await browser.newPage({ storageState: await page.context().storageState() });
  await other.goto(`http://127.0.0.1:${server.address().port}`);
  const [response] = await Promise.all([other.waitForResponse(/admin/), other.click('button')]);
  check(response.status() === 403, 'a form on another origin cannot cancel jobs');
  await other.close();
}

async function testJobActions() {
  await visit('jobs?queue=imports', '.pager', '99,999');
  await confirm('Cancel all');
  await waitFor('.pager', '0 of 0 jobs');
  check((await page.textContent('#outcome')).includes('99,999'), 'all waiting jobs are canceled');

  await visit('jobs?queue=mail&state=Running', '#job-list', 'endless');
  await confirm('Cancel job');
  await visit('jobs?queue=mail&state=Canceled', '#job-list', 'endless');
  await confirm('Pause');
  await visit('jobs?queue=mail&state=Delayed', '#job-list', 'reminder');
  await confirm('Run');
  await visit('jobs?queue=mail&state=DeadLetter', '#job-list');
  await confirm('Requeue');
  check((await page.textContent('#question')).includes(ESCAPED), 'the confirmation shows a job id as text');
  await visit('jobs?queue=mail&state=Waiting', '.pager', '2 of 2 jobs');
  await click('Resume');
  await visit('jobs?queue=mail&state=Completed', '#job-list', 'reminder');
  await visit('jobs?queue=mail&state=DeadLetter', '#job-list');
  await confirm('Delete');
  await waitFor('.empty');
  check((await page.textContent('.tabs')).includes('Dead letters0Completed2'), 'jobs are canceled, paused, requeued, resumed and deleted');
}

async function search(label, text) {
  await page.getByLabel(label, { exact: true }).fill(text);
  await page.keyboard.press('Enter');
}

async function testSeeks() {
  await visit('data?collection=shifts', '#item-list');
  await search('Key or prefix', 'Fryday');
  await waitFor('.alert', 'Friday');
  check(!await page.locator('#item-list').count(), 'an invalid key is explained, and shows no rows');
  await search('Key or prefix', 'friday');
  await waitFor('.pager', '1–50 of 60');
  await page.getByRole('link', { name: 'Next' }).click();
  await waitFor('.pager', '51–60 of 60');
  const [key, value] = await page.locator('#item-list code').allInnerTexts();
  await search('Key or prefix', key);
  await waitFor('.pager', '1–1 of 1');
  for (const text of [key, value]) await visit(`data?collection=shifts&search=${encodeURIComponent(text)}`, '.pager', '1 found in 1–420');
  check(value.includes('Жук 🐞'), 'a key or value that is copied from the page finds its row');

  const held = new Promise(resolve => page.route(/search=slow/, resolve, { times: 1 }));
  await search('Contains text', 'slow');
  const request = await held;
  check(!await page.locator('#item-list').count() && !(await page.textContent('.pager')).includes('found'), 'a slow search hides the previous result');
  await request.continue();
  await waitFor('.pager', '0 found');
}

async function testJobSelection() {
  for (const $type of ['invoice', 'invoice', 'invoice', 'receipt']) await shop.post('mail', { delay: 86_400 }, { $type });
  await visit('jobs?queue=mail&state=Delayed&attempt=retry', '.empty', 'matches the filter');
  await visit('jobs?queue=mail&state=Delayed', '.pager', '4 of 4 jobs');
  await click('Cancel all');
  await visit('jobs?queue=mail&state=Delayed&attempt=first', '.pager', '4 found');
  check(!await page.locator('dialog[open]').count(), 'navigation closes a confirmation');
  await page.getByRole('link', { name: 'invoice' }).first().click();
  await waitFor('.pager', '3 found');
  check(!await page.getByRole('button', { name: 'Cancel all' }).count(), 'a filtered list offers no action on all jobs');
  await page.getByLabel('Select this page').check();
  await page.locator('#job-list input').first().uncheck();
  if (screenshots) await page.screenshot({ path: `${screenshots}/1400-selection.png` });
  await confirm('Cancel 2 selected');
  await waitFor('#outcome', 'Canceled 2 jobs.');
  await visit('jobs?queue=mail&state=Delayed', '.pager', '2 of 2 jobs');
  check((await page.locator('#job-list .type').allInnerTexts()).join() === 'invoice,receipt', 'only the selected jobs are canceled');
}

async function testLinks() {
  const links = await page.evaluate(() => createNameLinker()("The node's mail on web-1: the consumer group 'stock' of 'mail' imports orders.")
    .flat().filter(part => part.tag).map(link => link.attributes.href));
  check(links.join() === '#nodes?find=web-1,#jobs?find=mail', 'ordinary words are not links');
}

async function testSchedulesAndBackups() {
  await visit('schedules', '#schedule-list');
  const row = page.locator('tr', { hasText: 'onerror' });
  await confirm('Trigger', row);
  await confirm('Pause', row);
  await click('Resume', row);
  await row.getByText('Active').waitFor();
  await confirm('Remove', row);
  await row.waitFor({ state: 'detached' });
  check(await page.locator('#schedule-list tbody tr').count() === 1, 'a schedule is triggered, paused, resumed and removed');
  await visit('jobs?queue=mail', '.tabs', 'Completed3');

  await visit('backups', 'tr', /orders.*Up to date/);
  await click('List restore points');
  check(/Z to 2/.test(await page.locator('#restore-list tr', { hasText: 'orders' }).innerText()), 'the restorable times are listed');
}

async function testLiveGraph() {
  await visit('jobs?queue=mail', '.plot');
  const traffic = setInterval(() => shop.post('mail', {}).catch(error => faults.push(error.stack)), 500);
  await page.waitForFunction(() => [...document.querySelectorAll('.plot .line.good')].some(line => line.getBBox().y < 100), null, { polling: 250 });
  clearInterval(traffic);
  await shop.post('mail', {}); // the earlier requests complete before this request does
  check(/Completed \d/.test(await page.textContent('.columns')), 'the graph follows completed jobs');
}

async function testDirectRoutesAndOutage() {
  await page.goto(`${shop.url}/admin/data?collection=stock&from=100`);
  check((await page.textContent('.pager')).includes('101–120 of 120'), 'the route of MapMosaikData opens the requested page');
  await page.goto(`${shop.url}/base/admin/jobs/?queue=mail`);
  await waitFor('.brand', 'shop');
  await waitFor('.tabs');
  check(await page.textContent('h1') === 'Jobs / mail', 'the route of MapMosaikJobs opens the requested queue');
  shop.kill();
  await waitFor('.alert', 'may be stale');
  check(await page.textContent('#health') === 'Disconnected', 'stale data is marked when the server exits');
}

try {
  for (const test of [
    testAuthorization, testLayoutAndInertData, testData, testKeyboard, testForgedRequest, testJobActions,
    testSeeks, testJobSelection, testLinks, testSchedulesAndBackups, testLiveGraph, testDirectRoutesAndOutage,
  ]) await test();
} catch (error) {
  faults.push(error.stack, (await page.innerText('body')).slice(0, 1500));
}
check(!faults.length, `no error, and no request to another origin ${faults.join('\n')}`);
await page.close();
await testHotSpots(program, browser, screenshots);
await browser.close();
exitWithSummary();
