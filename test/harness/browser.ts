// A real browser, for tests of the dashboard.

import { execFileSync } from 'node:child_process';
import { type Browser, chromium, type Page } from 'playwright-core';
import { hasPrograms } from './programs.js';

export const HAS_BROWSER = hasPrograms('chromium');

export function openBrowser(): Promise<Browser> {
  const path = execFileSync('sh', ['-c', 'command -v chromium'], { encoding: 'utf8' });
  return chromium.launch({ executablePath: path.trim() });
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
