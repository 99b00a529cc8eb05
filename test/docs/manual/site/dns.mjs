// A DNS server for the sandbox. It serves the TXT records in the file that its argument names.

import { createSocket } from 'node:dgram';
import { readFileSync } from 'node:fs';
import packet from 'dns-packet';

const lines = readFileSync(process.argv[2], 'utf8').matchAll(/^(\S+)\. TXT "(.*)"$/gm);
const records = [...lines].map(([, name, text]) => ({
  type: 'TXT',
  name,
  data: text.split('" "'),
}));
const socket = createSocket('udp4');
socket.on('message', (query, { port, address }) => {
  const { id, questions } = packet.decode(query);
  const answers = records.filter(({ name }) => name === questions[0].name.toLowerCase());
  socket.send(packet.encode({ type: 'response', id, questions, answers }), port, address);
});
socket.bind(53);
