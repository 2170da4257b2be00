// Plants hot rows and a sick handler in a cluster of three replicas, and finds them by the steps of docs/operations/monitoring.md.
import { setTimeout as pause } from 'node:timers/promises';
import { check, checkLayout, openPage, startShop } from './support.mjs';

const UNSAFE = '"><img src=x onerror=alert(1)>\u202e2.5';

export async function testHotSpots(program, browser, screenshots) {
  const start = (number, Zone, settings) => startShop(program, `shop-${number}`, { Replicas: 3, Zone, Host: `server-${number}`, ...settings });
  const first = await start(1, 'east');
  const shops = [first, ...await Promise.all([start(2, 'east', { Peers: first.address }), start(3, '<img>west', { Peers: first.address })])];
  await shops[1].post('sickness', {});
  await shops[2].post('slowness', { ms: 60 }); // alone in its zone, so its caller has no handler to compare it with
  await first.post('customers', { count: 80 });

  const faults = [];
  let isLoading = true;
  const load = Promise.all(shops.map(async shop => {
    for (let order = 0; isLoading; order++) {
      await Promise.all([
        pause(300), shop.post('credits', { id: 42, count: 8 }), shop.post('credits', { id: 1000 + order, count: 1 }),
        shop.post('visits', { key: UNSAFE, count: 3 }), ...Array.from({ length: 4 }, () => shop.post('quotes', {})),
      ]);
    }
  })).catch(error => faults.push(error.stack));

  const page = await openPage(browser, `${first.url}/mosaik`, faults);
  const waitFor = (selector, hasText) => page.locator(selector, { hasText }).first().waitFor();
  const getRow = (table, hasText) => page.locator(`${table} tbody tr`, { hasText }).first();
  const readCell = async (row, column) => (await row.locator(`[data-label="${column}"]`).innerText()).trim();
  const examine = async name => {
    for (const width of [400, 1400]) {
      await page.setViewportSize({ width, height: 900 });
      await checkLayout(page, name);
      if (screenshots) await page.screenshot({ path: `${screenshots}/${width}-${name}.png`, fullPage: true });
    }
  };

  async function findSickHandler() {
    await page.locator('nav a', { hasText: /Functions\s*1/ }).click();
    await waitFor('#function-list', /\d avoided/);
    await examine('avoided-handler');
    await page.getByRole('link', { name: 'pricing.quote' }).click();
    await waitFor('#handler-list tbody tr:first-child', /shop-2.*Avoided.*fails more calls.*IOException/);
    await waitFor('#handler-list [data-label=Failed]', /^([\d,]+) of \1$/);
    check(!await page.getByText('declined').count(), 'the sick handler comes first, with its reason, failures and the type of its exception');
    await waitFor('#handler-list tbody tr', /shop-3.*slower than the others/);
    check(!/slower/.test(await getRow('#handler-list', 'shop-1').innerText()), 'the slow handler has a badge, and the fast handler has none');
    await page.locator('.plot .line.warn').first().waitFor({ state: 'attached' });
    check(/ms$/.test(await readCell(getRow('#caller-list', 'shop-3'), 'p99')), 'the latency has a graph, and a value for each caller');
    await examine('function');
  }

  async function findHotRow() {
    await page.locator('nav a', { hasText: /Data\s*2/ }).click();
    await waitFor('#group-list', /main\/credits.*Hot key/);
    await examine('hot-tables');
    await getRow('#group-list', 'main/credits').getByRole('link', { name: 'Hot key' }).click();
    await waitFor('.alert', 'not authorized');
    const status = await page.evaluate(() => JSON.stringify(feed.document)) + await (await fetch(`${first.url}/mosaik/state.json`)).text();
    check(!await page.locator('#key-list').count() && !/onerror|declined/.test(status), 'access to the status reveals no key and no exception message');

    await page.context().addCookies([{ name: 'operator', value: '1', url: first.url }]);
    await waitFor('#key-list');
    const hottest = getRow('#key-list');
    check(await readCell(hottest, 'Key') === '42' && parseInt(await readCell(hottest, 'Conflicts')) > 0, 'the hot row of a database comes first, with its conflicts');
    await page.locator('.plot .line.bad').first().waitFor({ state: 'attached' });
    await examine('table');

    await page.click('nav >> text=Data');
    await getRow('#group-list', 'orders').getByRole('link', { name: 'Hot key' }).click();
    await waitFor('#key-list', 'onerror');
    await examine('unsafe-key');
    await getRow('#key-list').getByRole('link').click();
    await waitFor('.pager', '1–1 of 1');
    check((await page.textContent('#item-list')).includes('onerror'), 'the hot key of a standalone table links to its row');
  }

  async function findVoters() {
    await page.click('nav >> text=Nodes');
    await waitFor('#voter-list', /east.*shop-1, shop-2.*No quorum in \d groups/);
    for (const place of ['<img>west', 'server-1']) await waitFor('#voter-list tr', new RegExp(`${place}.*Writes continue`));
    await examine('voters');
    isLoading = false;
    await load;
    shops[2].kill();
    await waitFor('#voter-list tr', /server-1.*No quorum/);
    check(true, 'the voters are listed by zone and host, and a voter that is down does not count');
  }

  try {
    for (const test of [findSickHandler, findHotRow, findVoters]) await test();
  } catch (error) {
    faults.push(error.stack, (await page.innerText('body')).slice(0, 1500));
  }
  check(!faults.length, `no error in a cluster with hot spots ${faults.join('\n')}`);
}
