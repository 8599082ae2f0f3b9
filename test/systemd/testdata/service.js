// Usage: node service.js PORT [MIB]
// A web service. With MIB, it leaks until only that much memory is available, and then with each request.
const crypto = require('crypto'), fs = require('fs'), http = require('http'), zlib = require('zlib');

const [port, margin] = process.argv.slice(2).map(Number);
const available = () => fs.readFileSync('/proc/meminfo', 'utf8').match(/MemAvailable: *(\d+)/)[1] >> 10;
const kept = [];
while (margin && available() > margin) kept.push(Buffer.alloc(8 << 20, 1));

http.createServer((request, response) => {
  if (margin) kept.push(Buffer.alloc(1 << 19, 1));
  response.end(zlib.gzipSync(JSON.stringify({id: crypto.randomUUID(), at: new Date().toLocaleString()})));
}).listen(port, '127.0.0.1');
