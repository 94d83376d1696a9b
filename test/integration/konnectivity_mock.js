// Usage: node konnectivity_mock.js SOCKET METRICS-PORT
// A Konnectivity server that dials by itself. gRPC and protobuf are the libraries that the etcd3 package brings.
const net = require('node:net');
const library = require('node:module').createRequire(`${__dirname}/../../.cache/etcd3/`);
const grpc = library('@grpc/grpc-js');

const Packet = library('protobufjs').parse(`
  syntax = "proto3";
  message Packet { int32 type = 1; Dial dial = 2; Result dialed = 3; Data data = 4; Result closed = 6; }
  message Dial { string protocol = 1; string address = 2; int64 random = 3; }
  message Result { string error = 1; int64 id = 2; int64 random = 3; }
  message Data { int64 id = 1; bytes bytes = 3; }
`).root.lookupType('Packet');
const id = 300;
let open = 0;

function Proxy(call) {
  let socket;
  call.on('data', ({ type, dial, data }) => {
    if (type === 4 && Number(data.id) === id) socket.write(data.bytes);
    if (type === 2) socket.destroy();
    if (type !== 0) return;
    const [host, port] = dial.address.split(':');
    const dialed = (result) => call.write({ type: 1, dialed: { ...result, random: dial.random } });
    socket = net.connect({ host, port, family: 4 }, () => {
      open += 1;
      dialed({ id });
      socket.on('close', () => setTimeout(() => {
        if (call.cancelled) return; // The real server's gauge then stays up too.
        open -= 1;
        call.write({ type: 3, closed: { id } });
      }, 200));
    });
    socket.on('error', (error) => dialed({ error: error.message }));
    socket.on('data', (bytes) => call.write({ type: 4, data: { id, bytes } }));
  });
  call.on('cancelled', () => socket?.destroy());
}

const server = new grpc.Server();
const method = {
  path: '/ProxyService/Proxy',
  requestStream: true,
  responseStream: true,
  requestDeserialize: (bytes) => Packet.decode(bytes),
  responseSerialize: (packet) => Packet.encode(packet).finish(),
};
server.addService({ Proxy: method }, { Proxy });
server.bindAsync(`unix:${process.argv[2]}`, grpc.ServerCredentials.createInsecure(), () => {});
require('node:http').createServer((_, out) => out.end(`established_connections ${open}`)).listen(process.argv[3], '127.0.0.1');
