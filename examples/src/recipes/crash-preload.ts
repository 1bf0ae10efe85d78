/** Preloaded in a function, whose process then dies when it parses or publishes a message with one of these texts. */
import http2 from 'node:http2';

const die = (): boolean => process.kill(process.pid, 'SIGKILL');

const ON_ARRIVAL = `"${btoa('crash on arrival')}"`;
const parse = JSON.parse;
JSON.parse = (text, reviver): unknown => {
  if (String(text).includes(ON_ARRIVAL)) die();
  return parse(text, reviver);
};

const connect = http2.connect;
Reflect.set(http2, 'connect', (...connectArguments: Parameters<typeof connect>) => {
  const session = connect(...connectArguments);
  const request = session.request.bind(session);
  session.request = (headers, options) => {
    const stream = request(headers, options);
    if (!JSON.stringify(headers).includes('Publisher/Publish')) return stream;
    const write = stream.write.bind(stream);
    Reflect.set(stream, 'write', (...writeArguments: Parameters<typeof write>) => {
      if (String(writeArguments[0]).includes('crash on publish')) die();
      return write(...writeArguments);
    });
    return stream;
  };
  return session;
});
