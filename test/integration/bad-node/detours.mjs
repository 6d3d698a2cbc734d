// A process that imports this as `detours.mjs?7402=9000` connects to port 9000 in place of 7402.
import { Socket } from 'node:net';
import { URL } from 'node:url';

const detours = new URL(import.meta.url).searchParams;
Socket.prototype.connect = new Proxy(Reflect.get(Socket.prototype, 'connect'), {
  apply(connect, socket, args) {
    // `net.connect` passes its arguments as one array.
    const [options] = args.flat();
    const port = detours.get(String(options.port));
    if (port !== null) options.port = Number(port);
    return Reflect.apply(connect, socket, args);
  },
});
