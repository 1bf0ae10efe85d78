/*
 * Refreshes the parts of a page marked `data-live` while the page is visible. Everything else works without this file.
 * A part with the focus or selected text is left alone, and folds keep their state.
 */
// A part named `slow` calls many services on each refresh.
const EVERY_MS = document.querySelector('[data-live=slow]') === null ? 2000 : 30_000;

function isInUse(part) {
  if (part.contains(document.activeElement)) return true;
  const selection = document.getSelection();
  return selection !== null && !selection.isCollapsed && part.contains(selection.anchorNode);
}

const keyOf = (details) => details.id || details.querySelector('summary').textContent;

function replacePart(part, fresh) {
  const wasOpen = new Map([...part.querySelectorAll('details')].map((each) => [keyOf(each), each.open]));
  for (const each of fresh.querySelectorAll('details')) each.open = wasOpen.get(keyOf(each)) ?? each.open;
  if (part.innerHTML !== fresh.innerHTML && !isInUse(part)) part.replaceChildren(...fresh.childNodes);
}

async function refresh() {
  // The menu and the clock refresh only along with live content.
  if (document.hidden || document.querySelector('main [data-live]') === null) return;
  try {
    const response = await fetch(location.href, { headers: { accept: 'text/html' } });
    const fresh = new DOMParser().parseFromString(await response.text(), 'text/html');
    for (const part of document.querySelectorAll('[data-live]')) {
      const found = fresh.querySelector(`[data-live="${part.dataset.live}"]`);
      if (found !== null) replacePart(part, found);
    }
    document.body.classList.remove('lost');
  } catch {
    // The server has stopped or is restarting.
    document.body.classList.add('lost');
  }
}

// One request at a time, however slow the response.
async function keepRefreshing() {
  await refresh();
  setTimeout(() => void keepRefreshing(), EVERY_MS);
}

setTimeout(() => void keepRefreshing(), EVERY_MS);
document.addEventListener('visibilitychange', () => void refresh());

// The server does not know the reader's time zone.
document.addEventListener('pointerover', ({ target }) => {
  const time = target.closest('time');
  if (time !== null) time.title = new Date(time.dateTime).toLocaleString([], { timeZoneName: 'short' });
});

// A change can take a while. Show progress on its button and prevent a second click.
document.addEventListener('submit', ({ target, submitter }) => {
  if (target.method !== 'post') return;
  if (target.dataset.sent === 'yes') return;
  target.dataset.sent = 'yes';
  // Wait until the browser has read the clicked button's value.
  setTimeout(() => {
    submitter?.setAttribute('aria-busy', 'true');
    for (const button of document.querySelectorAll('form[method=post] button')) button.disabled = true;
  });
});
