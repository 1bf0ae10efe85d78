/** The messages that publishers send around one outage, and what each reader must then have received. */
type Attributes = Readonly<Record<string, string>>;

export type Publish = (
  topic: string,
  text: string,
  attributes: Attributes,
  orderingKey?: string,
) => Promise<void>;

/** The functions that can hold a schedule, by their input topics. */
const DELAYING_TOPICS = ['reminders', 'events'];

/** Each text is `OUTAGE/GROUP/NUMBER`. The numbers of these groups must arrive in order. */
const ORDERED_GROUPS = ['key', 'stream'];

export class Traffic {
  readonly #outage: string;
  readonly #publish: Publish;
  /** The texts that must arrive, by input topic. */
  readonly #expected = new Map<string, string[]>();
  #roundCount = 0;

  constructor(outage: string, publish: Publish) {
    this.#outage = outage;
    this.#publish = publish;
  }

  /** Publishes a duplicate, an ordering key's next change, delayed messages, and two numbers of each stream in reverse. */
  async publishRound(): Promise<void> {
    const round = (this.#roundCount += 1);
    for (const topic of ['orders', 'events']) {
      const dedupId = this.#expect(topic, 'once', round);
      for (const text of [dedupId, dedupId]) await this.#publish(topic, text, { dedupId });
    }
    const change = this.#expect('accounts', 'key', round);
    await this.#publish('accounts', change, { dedupId: change }, this.#outage);
    for (const topic of DELAYING_TOPICS)
      await this.#publish(topic, this.#expect(topic, 'delayed', round), { delay: '5m' });
    for (const topic of ['parcels', 'events']) {
      const numbered = [2 * round - 1, 2 * round].map((n) => [n, this.#expect(topic, 'stream', n)] as const);
      for (const [sequence, text] of numbered.toReversed())
        await this.#publish(topic, text, { sequenceKey: this.#outage, sequence: String(sequence) });
    }
  }

  /** Sets a reminder in each function that has schedules. If it is wanted, it is expected from now on. */
  async schedule(name: string, dueMs: number, { isWanted }: Readonly<{ isWanted: boolean }>): Promise<void> {
    for (const topic of DELAYING_TOPICS) {
      const text = isWanted ? this.#expect(topic, name, 1) : `${this.#outage}/${name}/1`;
      await this.#publish(topic, text, {
        scheduleKey: `${this.#outage}/${name}`,
        deliverAt: new Date(dueMs).toISOString(),
      });
    }
  }

  /** Sets a recurring schedule in each function that has schedules. Its `count` occurrences end at `lastMs`. */
  async repeat(every: 'hour' | 'day', count: number, lastMs: number): Promise<void> {
    const last = new Date(lastMs);
    const scheduleCron = `${last.getUTCMinutes()} ${every === 'day' ? last.getUTCHours() : '*'} * * *`;
    const attributes = {
      scheduleKey: `${this.#outage}/recurring`,
      scheduleCron,
      scheduleUntil: last.toISOString(),
    };
    for (const topic of DELAYING_TOPICS) {
      const [text = ''] = Array.from({ length: count }, () => this.#expect(topic, 'recurring', 1));
      await this.#publish(topic, text, attributes);
    }
  }

  async cancel(name: string): Promise<void> {
    for (const topic of DELAYING_TOPICS)
      await this.#publish(topic, 'cancellation', { scheduleKey: `${this.#outage}/${name}`, cancel: 'true' });
  }

  /** Returns the expected and the received texts of this outage by group, sorted unless their order is promised. */
  compare(topic: string, receivedTexts: readonly string[]): Readonly<{ expected: object; received: object }> {
    const ownTexts = receivedTexts.filter((text) => text.startsWith(`${this.#outage}/`));
    return { expected: groupTexts(this.#expected.get(topic) ?? []), received: groupTexts(ownTexts) };
  }

  #expect(topic: string, group: string, number: number): string {
    const text = `${this.#outage}/${group}/${number}`;
    this.#expected.set(topic, [...(this.#expected.get(topic) ?? []), text]);
    return text;
  }
}

const groupTexts = (texts: readonly string[]): object =>
  Object.fromEntries(
    [...Map.groupBy(texts, (text) => text.split('/')[1] ?? '')].map(([group, members]) => [
      group,
      ORDERED_GROUPS.includes(group) ? members : members.toSorted(),
    ]),
  );
