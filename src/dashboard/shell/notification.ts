// Shows the result of an action for a few seconds.

const VISIBLE_MS = 8000;

let timer = 0;

export function notify(text: string): void {
  const target = document.getElementById('notification')!;
  target.textContent = text;
  clearTimeout(timer);
  timer = setTimeout(() => target.replaceChildren(), VISIBLE_MS);
}
