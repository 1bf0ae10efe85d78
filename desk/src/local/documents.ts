/** The Firestore collections, and one collection's documents, a page at a time. */
import { html } from 'hono/html';
import type { DeskPorts, DocumentLook } from 'pubsub-guarantees-emulator';
import type { Html } from '../html.ts';
import { liveSection, table } from '../page.ts';
import { idOf, formatUtc, valueText } from '../format.ts';

const PAGE_SIZE = 50;

const EXTERNAL_FIRESTORE_NOTICE = html`<p class="empty">This stack uses an external Firestore server, so Desk cannot show its contents.</p>`;

export function collectionsPage({ looks }: DeskPorts): Html {
  if (looks.firestore === undefined) return EXTERNAL_FIRESTORE_NOTICE;
  const rows = looks.firestore
    .collections()
    .map(({ database, path, documents }) => [
      html`<a class="wrap" href="${collectionPath(database, path)}">${path}</a>`,
      html`${documents}`,
      html`<span class="quiet">${idOf(database)}</span>`,
    ]);
  return liveSection(
    'collections',
    'Firestore collections',
    table('Collections', ['Collection', 'Documents', 'Database'], rows, 'No documents.'),
  );
}

const collectionPath = (database: string, path: string, afterDocumentId?: string): string =>
  `/desk/documents?${new URLSearchParams({ database, path, ...(afterDocumentId !== undefined && { after: afterDocumentId }) }).toString()}`;

export function collectionPage(
  { looks }: DeskPorts,
  database: string,
  path: string,
  afterDocumentId: string,
): Html {
  if (looks.firestore === undefined) return EXTERNAL_FIRESTORE_NOTICE;
  const fetchedDocuments = looks.firestore.documents(database, path, PAGE_SIZE + 1, afterDocumentId);
  const pageDocuments = fetchedDocuments.slice(0, PAGE_SIZE);
  const lastDocument = pageDocuments.at(-1);
  return html`<p><a href="/desk/documents">All collections</a></p>
${liveSection(
  'documents',
  'Documents',
  pageDocuments.length === 0
    ? html`<p class="empty">No ${afterDocumentId === '' ? '' : 'more '}documents.</p>`
    : html`${pageDocuments.map(documentCard)}`,
)}
${fetchedDocuments.length > PAGE_SIZE && lastDocument !== undefined ? html`<p><a href="${collectionPath(database, path, lastDocument.id)}">Next page</a></p>` : ''}`;
}

const documentCard = ({ id, fields, updatedMs }: DocumentLook): Html =>
  html`<details class="card" id="document-${id}">
<summary><code>${id}</code> <span class="quiet">updated ${formatUtc(updatedMs)}</span></summary>
<dl>${Object.entries(fields)
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, value]) => html`<dt>${name}</dt><dd><pre>${valueText(value)}</pre></dd>`)}</dl>
</details>`;
