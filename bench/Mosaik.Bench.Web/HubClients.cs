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
    private const int UnderWay = 96;

    private static readonly byte[] Say = Encoding.UTF8.GetBytes($$"""{"type":1,"target":"Say","arguments":["{{new string('x', 100)}}"]}""" + '\u001e');

    private readonly CancellationTokenSource _end = new();
    private readonly SemaphoreSlim _room = new(UnderWay);
    private readonly RateWindow _deliveries = new();
    private readonly List<ClientWebSocket> _sockets = [];
    private readonly List<Task> _loops = [];
    private readonly Lock _lock = new();
    private long[] _heard = [];
    private long _heardByAll;

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        var servers = start.Key.Split(' ');
        _heard = new long[start.Concurrency];
        for (var i = 0; i < start.Concurrency; i++)
        {
            var socket = new ClientWebSocket { Options = { Proxy = null } };
            _sockets.Add(socket);
            await socket.ConnectAsync(new Uri($"ws://{servers[i % servers.Length]}/chat"), _end.Token);
            await socket.SendAsync("{\"protocol\":\"json\",\"version\":1}\u001e"u8.ToArray(), WebSocketMessageType.Text, true, _end.Token);
            await socket.ReceiveAsync(new byte[64], _end.Token);
        }

        await Task.Delay(TimeSpan.FromSeconds(1)); // a server answers the handshake before it has subscribed for the client
        _loops.AddRange(_sockets.Select(HearAsync));
        _loops.AddRange(_sockets.Take(servers.Length).Select(SpeakAsync));
        return new NodeReady("", "");
    }

    public async Task<NodeMeasured> MeasureAsync(NodeMeasure measure)
    {
        var measured = await _deliveries.MeasureAsync(measure);
        if (_loops.Find(static loop => loop.IsCompleted) is { } ended)
            throw new InvalidOperationException("a client was disconnected", ended.Exception);
        return measured;
    }

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        await Task.WhenAll(_loops).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _sockets.ForEach(static socket => socket.Dispose());
        _room.Dispose();
        _end.Dispose();
    }

    private async Task SpeakAsync(ClientWebSocket socket)
    {
        while (true)
        {
            await _room.WaitAsync(_end.Token);
            await socket.SendAsync(Say, WebSocketMessageType.Text, true, _end.Token);
        }
    }

    private async Task HearAsync(ClientWebSocket socket, int index)
    {
        var buffer = new byte[64 * 1024];
        while (await socket.ReceiveAsync(buffer.AsMemory(), _end.Token) is { MessageType: not WebSocketMessageType.Close } read)
        {
            long done;
            lock (_lock)
            {
                _heard[index] += buffer.AsSpan(0, read.Count).Count((byte)']'); // each message contains one ']', and a ping none
                done = _heard.Min() - _heardByAll;
                _heardByAll += done;
            }

            if (done == 0)
                continue;
            _deliveries.Add(done * _heard.Length);
            _room.Release((int)done);
        }
    }
}
