/** Extends the default theme with Mermaid diagrams that follow the reader's color scheme. */
import { type Theme, useData, withBase } from 'vitepress';
import DefaultTheme from 'vitepress/theme';
import { defineComponent, h, onMounted, ref, watch } from 'vue';
import './style.css';

declare const mermaid: Readonly<{
  initialize(options: object): void;
  render(id: string, source: string): Promise<Readonly<{ svg: string }>>;
}>;

let loaded: Promise<unknown> | undefined;
let drawn = 0;

async function svgOf(source: string, isDark: boolean): Promise<string> {
  await (loaded ??= new Promise((onload, onerror) => {
    const src = withBase('/mermaid.js');
    document.head.append(Object.assign(document.createElement('script'), { src, onload, onerror }));
  }));
  const sequence = { wrap: true, width: 130, actorMargin: 30, diagramMarginX: 10 };
  mermaid.initialize({ startOnLoad: false, sequence, theme: isDark ? 'dark' : 'neutral' });
  return (await mermaid.render(`diagram-${drawn++}`, source)).svg;
}

const Diagram = defineComponent(
  (props: { source: string }) => {
    const { isDark } = useData();
    const svg = ref('');
    const draw = async (): Promise<void> => {
      svg.value = await svgOf(decodeURIComponent(props.source), isDark.value);
    };
    onMounted(draw);
    watch(isDark, draw);
    return () => h('figure', { class: 'diagram', tabindex: 0, innerHTML: svg.value });
  },
  { props: ['source'] },
);

export default {
  extends: DefaultTheme,
  enhanceApp: ({ app }) => void app.component('Diagram', Diagram),
} satisfies Theme;
