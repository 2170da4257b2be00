using System.Net.WebSockets;
using System.Text;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Web;

/// <summary>
/// The load generator of benchmark W1 (SignalR). WebSocket clients, spread over the servers, count messages without parsing them, which
/// leaves most of the CPU to the servers. One client per server sends. A fixed number of messages is kept in flight, each until every
/// client has received it, so lost messages stall the run.
/// </summary>
internal sealed class HubClients : INodeRole
{
    private const int MaxInFlight = 96;

    private static readonly byte[] SayInvocation = Encoding.UTF8.GetBytes($$"""{"type":1,"target":"Say","arguments":["{{new string('x', 100)}}"]}""" + '\u001e');

    private readonly CancellationTokenSource _stop = new();
    private readonly SemaphoreSlim _sendPermits = new(MaxInFlight);
    private readonly RateWindow _deliveries = new();
    private readonly List<ClientWebSocket> _sockets = [];
    private readonly List<Task> _loops = [];
    private readonly Lock _lock = new();
    private long[] _received = [];
    private long _receivedByAll;

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        var servers = start.Key.Split(' ');
        _received = new long[start.Concurrency];
        for (var i = 0; i < start.Concurrency; i++)
        {
            var socket = new ClientWebSocket { Options = { Proxy = null } };
            _sockets.Add(socket);
            await socket.ConnectAsync(new Uri($"ws://{servers[i % servers.Length]}/chat"), _stop.Token);
            await socket.SendAsync("{\"protocol\":\"json\",\"version\":1}\u001e"u8.ToArray(), WebSocketMessageType.Text, true, _stop.Token);
            await socket.ReceiveAsync(new byte[64], _stop.Token);
        }

        await Task.Delay(TimeSpan.FromSeconds(1)); // a server answers the handshake before it has subscribed for the client
        _loops.AddRange(_sockets.Select(ReceiveLoopAsync));
        _loops.AddRange(_sockets.Take(servers.Length).Select(SendLoopAsync));
        return new NodeReady("", "");
    }

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        var measured = await _deliveries.MeasureAsync(measure);
        if (_loops.Find(static loop => loop.IsCompleted) is { } ended)
            throw new InvalidOperationException("a client was disconnected", ended.Exception);
        return measured;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_loops).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _sockets.ForEach(static socket => socket.Dispose());
        _sendPermits.Dispose();
        _stop.Dispose();
    }

    private async Task SendLoopAsync(ClientWebSocket socket)
    {
        while (true)
        {
            await _sendPermits.WaitAsync(_stop.Token);
            await socket.SendAsync(SayInvocation, WebSocketMessageType.Text, true, _stop.Token);
        }
    }

    private async Task ReceiveLoopAsync(ClientWebSocket socket, int index)
    {
        var buffer = new byte[64 * 1024];
        while (await socket.ReceiveAsync(buffer.AsMemory(), _stop.Token) is { MessageType: not WebSocketMessageType.Close } read)
        {
            long done;
            lock (_lock)
            {
                _received[index] += buffer.AsSpan(0, read.Count).Count((byte)']'); // each message contains one ']', and a ping none
                done = _received.Min() - _receivedByAll;
                _receivedByAll += done;
            }

            if (done == 0)
                continue;
            _deliveries.Add(done * _received.Length);
            _sendPermits.Release((int)done);
        }
    }
}
