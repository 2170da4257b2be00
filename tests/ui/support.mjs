// What the browser scripts share.
import { chromium } from 'playwright-core';
import { check } from './shop.mjs';

export * from './shop.mjs';

const PATIENCE_MS = 120_000;

/** Starts a browser that cannot resolve any name, so that its background services contact no other host. */
export const launchBrowser = executablePath => chromium.launch({
  executablePath,
  args: ['--disable-gpu', '--disable-quic', '--no-proxy-server', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'],
});

/** Opens a page, and adds script errors, policy violations and requests to other origins to the faults. */
export async function openPage(browser, url, faults) {
  const page = await browser.newPage({ viewport: { width: 1400, height: 900 } });
  page.setDefaultTimeout(PATIENCE_MS);
  page.on('request', request => request.url().startsWith(new URL(url).origin) || request.url().startsWith('data:') || faults.push('requested ' + request.url()));
  page.on('pageerror', error => faults.push(error.stack));
  page.on('console', message => /Content Security Policy/.test(message.text()) && faults.push(message.text()));
  page.on('dialog', dialog => { faults.push('data has run as a script'); dialog.dismiss(); });
  await page.goto(url);
  return page;
}

/** Checks that the current view fits its window, and shows data only as text. */
export async function checkLayout(page, name) {
  const defects = await page.evaluate(() => {
    document.querySelector('td .toggle')?.click();
    const some = (selector, predicate) => [...document.querySelectorAll(selector)].some(predicate);
    return [
      some('html, .scroll', element => element.scrollWidth > element.clientWidth) && 'scrolls sideways',
      some('td.wide, pre', element => element.clientWidth < Math.max(300, innerWidth / 3)) && 'squeezes a value',
      document.querySelector('img') && 'interprets markup',
      /\p{Bidi_Control}/u.test(document.getElementById('app').outerHTML) && 'contains a bidirectional control',
      /undefined|NaN|\[object/.test(document.body.innerText) && 'shows a missing value',
    ].filter(Boolean);
  });
  check(!defects.length, `${name} at ${page.viewportSize().width} px ${defects.join(', ') || 'fits, and its data is inert'}`);
}
