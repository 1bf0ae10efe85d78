/*
 * Renews the parts of a page that are marked `data-live` every two seconds while the page is looked at. Everything else,
 * every action included, works without this file. A part in which the reader is at work (focus, selected text) stays as
 * it is, and what the reader has opened stays open.
 */
// A part named `slow` asks many services for each look.
const EVERY_MS = document.querySelector('[data-live=slow]') === null ? 2000 : 30_000;

function isInUse(part) {
  if (part.contains(document.activeElement)) return true;
  const selection = document.getSelection();
  return selection !== null && !selection.isCollapsed && part.contains(selection.anchorNode);
}

function renew(part, fresh) {
  if (part.innerHTML === fresh.innerHTML) return;
  const open = new Set([...part.querySelectorAll('details[open]')].map((each) => each.id));
  for (const each of fresh.querySelectorAll('details')) each.open = open.has(each.id);
  if (part.innerHTML !== fresh.innerHTML && !isInUse(part)) part.replaceChildren(...fresh.childNodes);
}

async function look() {
  if (document.hidden) return;
  try {
    const response = await fetch(location.href, { headers: { accept: 'text/html' } });
    const fresh = new DOMParser().parseFromString(await response.text(), 'text/html');
    for (const part of document.querySelectorAll('[data-live]')) {
      const found = fresh.querySelector(`[data-live="${part.dataset.live}"]`);
      if (found !== null) renew(part, found);
    }
    document.body.classList.remove('lost');
  } catch {
    // The stack has ended, or is being started again.
    document.body.classList.add('lost');
  }
}

// One look at a time, however slow the answer.
async function keepLooking() {
  if (document.querySelector('[data-live]') !== null) await look();
  setTimeout(() => void keepLooking(), EVERY_MS);
}

setTimeout(() => void keepLooking(), EVERY_MS);
document.addEventListener('visibilitychange', () => void look());

// The server does not know the reader's time zone.
document.addEventListener('pointerover', ({ target }) => {
  const time = target.closest('time');
  if (time !== null) time.title = new Date(time.dateTime).toLocaleString([], { timeZoneName: 'short' });
});

// A move of the clock takes as long as what follows from it: the button says so, and is not pressed twice.
document.addEventListener('submit', ({ target, submitter }) => {
  if (target.method !== 'post') return;
  if (target.dataset.sent === 'yes') return;
  target.dataset.sent = 'yes';
  // After the browser has taken the value of the button that was pressed.
  setTimeout(() => {
    submitter?.setAttribute('aria-busy', 'true');
    for (const button of document.querySelectorAll('form[method=post] button')) button.disabled = true;
  });
});
