// Uses the pages of tests/blazor while their replica has no quorum. Usage: node blazor.mjs PROGRAM BROWSER
import { setTimeout as delay } from 'node:timers/promises';
import { check, exitWithSummary, launchBrowser, openPage, startShop } from './support.mjs';

const [program, executable] = process.argv.slice(2);
const browser = await launchBrowser(executable);
const faults = [];
process.setMaxListeners(0); // each replica has an exit listener

for (const routing of ['static', 'interactive', 'hub']) {
  process.env.Routing = routing;
  const settings = { Key: 'a key that only this test has', Replicas: 3, ElectionTimeout: '5s', PortMapping: false };
  const survivor = await startShop(program, `${routing}-0`, settings, 'Development');
  const others = await Promise.all([1, 2].map(i => startShop(program, `${routing}-${i}`, { ...settings, Peers: survivor.address }, 'Development')));
  for (let attempt = 0; !await survivor.post('stock', { count: 7 }).then(() => true, () => false); attempt++) {
    if (attempt === 60) throw new Error('The replicas have not formed a cluster.');
    await delay(1000);
  }

  const expect = async (page, text, description) => {
    const shown = await page.locator('p', { hasText: text.split(':')[0] }).innerText();
    check(shown === text, `${routing} routing: ${description} (${shown})`);
  };
  const open = async (name, value) => {
    const page = await openPage(browser, `${survivor.url}/${name}`, faults);
    await expect(page, `${name} 0: ${value}`, 'a circuit starts');
    return page;
  };
  const click = async (page, label, text, description) => {
    await page.getByText(label, { exact: true }).dispatchEvent('click');
    await expect(page, text, description);
  };

  const current = await open('current', 7);
  const stale = await open('stale', 7);
  const plain = await open('plain', 'nothing');
  await click(current, 'count', 'current 1: 7', 'a click reads with a quorum');
  others.forEach(replica => replica.kill());

  const startedAt = Date.now();
  await click(plain, 'count', 'plain 1: nothing', 'a page that reads nothing works without a quorum');
  await click(stale, 'count', 'stale 1: 7', 'so does a page that allows stale reads');
  console.log(`The two clicks took ${Date.now() - startedAt} ms.`);
  await click(current, 'count', 'current 2: offline', 'another page gets no stale data');
  await click(current, 'stale', 'stale 0: 7', 'a link leads to stale reads');
  await click(current, 'count', 'stale 1: 7', 'the exemption lasts');
  await click(current, 'current', 'current 0: offline', 'the exemption ends with its page');
  await click(current, 'count', 'current 1: offline', 'it does not return');

  // Blazor has no public method that drops the connection.
  const overlay = stale.locator('#components-reconnect-modal dialog');
  const reconnected = stale.waitForEvent('websocket');
  await stale.evaluate(() => Blazor._internal.forceCloseConnection());
  await reconnected;
  await overlay.waitFor({ state: 'hidden' });
  await click(stale, 'count', 'stale 2: 7', 'the exemption survives a reconnection');
  const late = await open('stale', 7);
  await click(late, 'moved', 'current 0: offline', 'a redirection ends the exemption');
  await click(late, 'count', 'current 1: offline', 'it does not return');
  await click(late, 'renamed', 'stale 0: 7', 'a redirection leads to stale reads');
  await Promise.all([current, stale, plain, late].map(page => page.close()));
  survivor.kill();
}

check(!faults.length, `the pages have no script errors ${faults.join(', ')}`);
await browser.close();
exitWithSummary();
