/**
 * Makes VitePress render Markdown as a site such as GitHub does. VitePress compiles each page to a Vue template, which
 * would treat `<topic>` as an unclosed element and `{{name}}` as an expression. This configuration keeps both as text.
 */
import { slug } from 'github-slugger';
import type { MarkdownOptions } from 'vitepress';

const NOT_A_KNOWN_TAG = /<(?!!--|a |\/a>|\/?(?:br|details|img|kbd|summary)[ />])/g;

/** The HTML of each code block. Highlighting is slow, and the search index renders every page again. */
const highlighted = new Map<string, string>();

export const markdown: MarkdownOptions = {
  anchor: { slugify: slug },
  attrs: { disable: true },
  config({ renderer }) {
    const { rules } = renderer;
    for (const kind of ['html_inline', 'html_block']) {
      rules[kind] = (tokens, index) => tokens[index]?.content.replaceAll(NOT_A_KNOWN_TAG, '&lt;') ?? '';
    }
    const { fence } = rules;
    rules.fence = (tokens, index, ...rest) => {
      const { info = '', content = '' } = tokens[index] ?? {};
      if (info.trim() === 'mermaid') return `<Diagram source="${encodeURIComponent(content)}" />`;
      const key = `${info}\n${content}`;
      const html = highlighted.get(key) ?? fence?.(tokens, index, ...rest) ?? '';
      highlighted.set(key, html);
      return html;
    };
    const render = renderer.render.bind(renderer);
    renderer.render = (...given) => render(...given).replaceAll('{{', '&#123;&#123;');
  },
};
