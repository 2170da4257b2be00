// A QUIC peer on iroh, with the options, modes, events and exit codes of tests/Mosaik.Quic.Peer, as far as eng/interop/iroh needs them.
//
//   node peer.mjs server --listen ADDR:PORT --key SEED --alpn NAME [--mode echo|source:N]
//   node peer.mjs client --connect ADDR:PORT --key SEED --peer PUBLIC --alpn NAME --mode MODE [--close CODE:REASON]
//
//   MODE        echo:N  multi:S:N  uni:N  reset:N:CODE  stop:N:CODE  datagram:COUNT:N  paths:CHANGES
//   --relay URL, with --listen in both roles; --public ADDR:PORT is what a relay with a certificate would tell it
//   --log LEVEL of iroh
//
// A server serves one connection, and echoes datagrams as well. It uses no relay and no name service but those that are named; still
// eng/interop/iroh runs it on hosts without a way out, since iroh asks routers for port mappings.
import { createRequire } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'

const iroh = createRequire(`${process.env.MOSAIK_IROH ?? import.meta.dirname}/`)('@number0/iroh')
const exit = { ok: 0, handshake: 2, lost: 3, data: 4 }
const chunk = 65536
const names = ['listen', 'connect', 'key', 'peer', 'alpn', 'mode', 'close', 'relay', 'public', 'log']
const { values: options, positionals: [role] } = parseArgs({
  allowPositionals: true, options: Object.fromEntries(names.map(name => [name, { type: 'string' }])),
})
const [mode, first, second] = (options.mode ?? 'echo').split(':').map((part, i) => i ? Number(part) : part)

const print = (event, fields) => console.log(JSON.stringify({ event, ...fields }, (_, v) => typeof v === 'bigint' ? Number(v) : v))
const bytes = (text, encoding) => [...Buffer.from(text, encoding)]
const pattern = (stream, from, length) => Array.from({ length }, (_, i) => ((i += from) ^ (i >> 8) ^ (i >> 16) ^ stream) & 255)
const equal = (x, y) => x.length === y.length && x.every((each, i) => each === y[i])

/** The id on the wire, from such as "client bidirectional stream 0". */
async function idOf(half) {
  const text = await half.id()
  return /^\d+$/.test(text) ? Number(text) : 4 * text.match(/(\d+)\D*$/)[1] + (/server/i.test(text) ? 1 : 0) + (/uni/i.test(text) ? 2 : 0)
}

async function send(half, count) {
  const id = await idOf(half)
  for (let sent = 0; sent < count; sent += chunk) await half.writeAll(pattern(id, sent, Math.min(chunk, count - sent)))
}

/** Reads to the end and hands on each piece; returns how many bytes came, or -1 if they were not those of the pattern. */
async function receive(half, each) {
  const id = await idOf(half)
  for (let count = 0; ;) {
    const data = await half.read(chunk)
    if (!data?.length) return count
    if (!equal(data, pattern(id, count, data.length))) return -1
    count += data.length
    await each?.(data)
  }
}

/** Returns what tells of each change between relayed and direct, and counts them. */
function pathWatch(connection) {
  const begin = performance.now()
  const watch = { relayed: true, changes: 0 }
  watch.look = () => {
    const path = options.relay && connection.paths().find(each => each.isSelected)
    if (!path || path.isRelay === watch.relayed) return
    watch.relayed = path.isRelay
    watch.changes++
    print('path', { relayed: path.isRelay, at: path.remoteAddr, ms: Math.round(performance.now() - begin) })
  }
  return watch
}

async function answer({ send: writer, recv }, watch) {
  try {
    if (mode === 'source') await send(writer, first)
    const rx = await receive(recv, writer && mode === 'echo' ? data => (watch.look(), writer.writeAll(data)) : undefined)
    await writer?.finish()
    print('stream', { rx })
  } catch (error) {
    const code = mode === 'source' ? await writer.stopped() : await recv.receivedReset()
    print('stream', { error_code: code, error: error.message })
    await writer?.reset(BigInt(code ?? 0)).catch(() => { /* It has been stopped. */ })
  }
}

async function serve(connection) {
  const watch = pathWatch(connection)
  const untilClosed = async step => {
    try { for (;;) await step() } catch (error) { if (!connection.closeReason()) throw error }
  }
  await Promise.all([
    untilClosed(async () => void answer(await connection.acceptBi(), watch)),
    untilClosed(async () => void answer({ recv: await connection.acceptUni() }, watch)),
    untilClosed(async () => {
      const data = await connection.readDatagram()
      while (connection.maxDatagramSize() < data.length && !connection.closeReason()) await sleep(10)
      connection.sendDatagram(data)
    }),
  ])
  return true
}

async function echo(connection, count) {
  const { send: writer, recv } = await connection.openBi()
  const [rx] = await Promise.all([receive(recv), send(writer, count).then(() => writer.finish())])
  return rx === count
}

const work = {
  echo: connection => echo(connection, first),
  multi: async connection => (await Promise.all(Array.from({ length: first }, () => echo(connection, second)))).every(Boolean),

  async uni(connection) {
    const writer = await connection.openUni()
    await send(writer, first)
    await writer.finish()
    await writer.stopped()
    return true
  },

  async reset(connection) {
    const { send: writer, recv } = await connection.openBi()
    await send(writer, first)
    await recv.readExact(first)
    await writer.reset(BigInt(second))
    return Number(await recv.receivedReset()) === second
  },

  async stop(connection) {
    const { send: writer, recv } = await connection.openBi()
    await writer.finish()
    await recv.readExact(first)
    await recv.stop(BigInt(second))
    return echo(connection, 0).then(() => true, () => true)   // a round trip, in which the server hears of it
  },

  async datagram(connection) {
    while (connection.maxDatagramSize() < second) await sleep(10)
    for (let i = 0; i < first; i++) {
      await connection.sendDatagramWait(pattern(i, 0, second))
      if (!equal(await connection.readDatagram(), pattern(i, 0, second))) return false
    }
    print('datagrams', { echoed: first, size: second })
    return true
  },

  async paths(connection) {
    const length = 3000
    const watch = pathWatch(connection)
    const { send: writer, recv } = await connection.openBi()
    let longest = 0
    for (let offset = 0, left = 400; left > 0; offset += length) {
      const [sentAt, piece] = [performance.now(), pattern(0, offset, length)]
      await writer.writeAll(piece)
      if (!equal(await recv.readExact(length), piece)) return false
      longest = Math.max(longest, performance.now() - sentAt)
      watch.look()
      if (watch.changes >= first) left--
      else await sleep(50)
    }
    await writer.finish()
    print('done', { relayed: watch.relayed, longest_ms: Math.round(longest) })
    return !(await recv.read(1))?.length
  },
}

async function bind() {
  if (options.log) iroh.setLogLevel(options.log)
  const builder = iroh.Endpoint.builder()
  builder.applyMinimal()
  const relays = iroh.RelayMap.empty()
  if (options.relay) relays.insert({ url: options.relay, quicPort: 7842 })
  builder.relayMode(options.relay ? iroh.RelayMode.custom(relays) : iroh.RelayMode.disabled())
  builder.secretKey(bytes(options.key, 'hex'))
  builder.alpns([bytes(options.alpn)])
  if (options.listen) builder.bindAddr(options.listen)
  const endpoint = await builder.bind()
  if (options.public) await endpoint.addExternalAddr(options.public)
  if (options.relay) await endpoint.online()
  print('listening', { address: endpoint.boundSockets()[0] })
  return endpoint
}

async function run(endpoint) {
  let connection
  try {
    connection = role === 'server'
      ? await (await (await endpoint.acceptNext()).accept()).connect()
      : await endpoint.connect(new iroh.EndpointAddr(
        iroh.EndpointId.fromBytes(bytes(options.peer, 'hex')), options.relay, options.connect ? [options.connect] : []), bytes(options.alpn))
  } catch (error) {
    print('refused', { error: error.message })
    return exit.handshake
  }
  print('handshake', { alpn: Buffer.from(connection.alpn()).toString(), peer_public_key: Buffer.from(connection.remoteId().toBytes()).toString('hex') })
  try {
    return await (role === 'server' ? serve : work[mode])(connection) ? exit.ok : exit.data
  } catch (error) {
    print('lost', { error: error.message })
    return exit.lost
  } finally {
    const [code, reason] = (options.close ?? '0:').split(':')
    print('closed', { by: connection.closeReason() ?? 'local' })
    connection.close(BigInt(code), bytes(reason))
  }
}

const endpoint = await bind()
const code = await run(endpoint)
await Promise.race([endpoint.close(), sleep(500)])
process.exit(code)
