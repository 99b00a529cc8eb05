// A real browser, for tests of the dashboard.

import { execFileSync } from 'node:child_process';
import axe from 'axe-core';
import { type Browser, chromium, type Page } from 'playwright-core';
import { hasPrograms } from './programs.js';

export const HAS_BROWSER = hasPrograms('chromium');

/** `executablePath` is a script that starts Chromium, for example on another host. */
export function openBrowser(executablePath?: string): Promise<Browser> {
  const path = execFileSync('sh', ['-c', 'command -v chromium'], { encoding: 'utf8' });
  return chromium.launch({ executablePath: executablePath ?? path.trim() });
}

export interface MonitoredPage {
  readonly page: Page;
  /** Page errors and Content Security Policy violations. */
  readonly errors: readonly string[];
  /** The origins that the page sent requests to, as `http://host:port`. */
  readonly origins: ReadonlySet<string>;
}

export async function openPage(
  browser: Browser,
  url: string,
  options: Parameters<Browser['newPage']>[0] = {},
): Promise<MonitoredPage> {
  const page = await browser.newPage(options);
  page.setDefaultTimeout(30_000);
  const errors: string[] = [];
  const origins = new Set<string>();
  page.on('pageerror', ({ message }) => errors.push(message));
  page.on('console', (message) => {
    if (message.type() === 'error') errors.push(message.text());
  });
  page.on('request', (request) => origins.add(new URL(request.url()).origin));
  await page.goto(url);
  return { page, errors, origins };
}

/** Follows the navigation links to a view, and to one of its sections. */
export async function navigate(page: Page, ...titles: readonly string[]): Promise<void> {
  for (const name of titles) {
    const link = page.getByRole('navigation').getByRole('link', { name, exact: true });
    await link.click();
    await link.and(page.locator('[aria-current=page]')).waitFor();
  }
}

/** Opens every section of every view, and yields its titles once it has loaded. */
export async function* visitAllSections(page: Page): AsyncGenerator<string> {
  const titlesOf = (name: string) => page.locator(`nav[aria-label=${name}] a`).allTextContents();
  const open = async (name: string, at: number): Promise<void> => {
    const link = page.locator(`nav[aria-label=${name}] a`).nth(at);
    await link.press('Enter');
    await link.and(page.locator('[aria-current=page]')).waitFor();
    await page.locator('[aria-busy]').first().waitFor({ state: 'detached' });
  };
  await page.locator('.account').waitFor();
  for (const [at, view] of (await titlesOf('Views')).entries()) {
    await open('Views', at);
    yield view;
    for (const [index, section] of [...(await titlesOf('Sections')).entries()].slice(1)) {
      await open('Sections', index);
      yield `${view} ${section}`;
    }
  }
}

export function horizontalOverflow(page: Page): Promise<number> {
  return page.evaluate(
    'document.documentElement.scrollWidth - document.documentElement.clientWidth',
  );
}

/** Checks the accessibility of the page with axe-core. */
export async function seriousViolations(page: Page): Promise<string[]> {
  if (await page.evaluate('!window.axe')) await page.evaluate(axe.source);
  const violations = await page.evaluate<axe.Result[]>(
    "axe.run({ resultTypes: ['violations'], preload: false }).then((all) => all.violations)",
  );
  return violations
    .filter(({ impact }) => impact === 'serious' || impact === 'critical')
    .flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html}`));
}
