using System.Net.Sockets;
using System.Net.WebSockets;
using Microsoft.Extensions.Time.Testing;
using Mosaik.Relay.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Relay.Tests;

/// <summary>Tests the connect timeout and the limits on connections and message size.</summary>
public sealed class LimitTests
{
    [Fact]
    public async Task A_connection_attempt_times_out()
    {
        var clock = new FakeTimeProvider();
        var asked = new Completion();
        await using var node = new Node(1, new Uri("http://127.0.0.1:1/"), o => o with { TimeProvider = clock, OpenSocket = NeverAsync });
        await asked.WaitAsync();
        clock.Advance(RelayClientCore.ConnectTimeout);
        var state = await node.Inbox.UntilAsync<RelayClientState.Connecting>(node.Client, static s => s.Failure is not null);
        Assert.Equal("it did not respond within 10 s", state.Failure);

        async ValueTask<WebSocket> NeverAsync(RelayClientOptions options, CancellationToken cancellationToken)
        {
            asked.TrySetResult();
            await new Completion().WaitAsync(cancellationToken);
            throw new InvalidOperationException("Nothing has happened.");
        }
    }

    [Fact]
    public async Task Too_many_connections_are_refused_until_one_ends()
    {
        await using var relay = await RelayServer.StartAsync(RelayServerTests.Options with { MaxConnections = 3 });
        var nodes = new List<Node>();
        for (byte i = 0; i < 3; i++)
            nodes.Add(await new Node(i, RelayServerTests.UrlOf(relay)).ConnectedAsync());
        using var client = new TcpClient();
        await client.ConnectAsync(relay.EndPoints[0]);
        Assert.Equal(0, await ReadAsync(client));
        await nodes[0].DisposeAsync();
        await using var next = await new Node(9, RelayServerTests.UrlOf(relay), Node.WithRealClock).ConnectedAsync(); // retries until admitted
        foreach (var node in nodes)
            await node.DisposeAsync();
    }

    [Fact]
    public async Task Messages_that_are_too_long_are_dropped_and_longer_ones_end_the_connection()
    {
        await using var relay = await RelayServer.StartAsync(RelayServerTests.Options);
        using var socket = new ClientWebSocket();
        socket.Options.AddSubProtocol("iroh-relay-v2");
        await socket.ConnectAsync(new UriBuilder(RelayServerTests.UrlOf(relay)) { Scheme = "ws", Path = "/relay" }.Uri, CancellationToken.None);
        using var key = Quic.Crypto.Ed25519SigningKey.FromSeed(new byte[32]);
        var buffer = new byte[100];
        Assert.Equal(1 + RelayFrame.ChallengeLength, (await socket.ReceiveAsync(buffer, CancellationToken.None)).Count);
        await SendAsync(RelayAuthentication.CreateResponse(key, buffer.AsSpan(1, RelayFrame.ChallengeLength)));
        Assert.Equal(1, (await socket.ReceiveAsync(buffer, CancellationToken.None)).Count);
        await socket.SendAsync("a text"u8.ToArray(), WebSocketMessageType.Text, true, CancellationToken.None);
        await SendAsync([]);
        await SendAsync(new byte[200_000]);
        await SendAsync(RelayFrameWriter.EncodePing("12345678"u8));
        var pong = await socket.ReceiveAsync(buffer, CancellationToken.None).WaitAsync(BusyMachine.Timeout);
        Assert.Equal(RelayFrameWriter.EncodePong("12345678"u8), buffer[..pong.Count]);
        try
        {
            await SendAsync(new byte[2 << 20]);
            Assert.Equal(WebSocketMessageType.Close, (await socket.ReceiveAsync(buffer, CancellationToken.None).WaitAsync(BusyMachine.Timeout)).MessageType);
        }
        catch (WebSocketException)
        {
            // The connection was reset, because the relay closed it with unread data.
        }

        Task SendAsync(byte[] frame) => socket.SendAsync(frame, WebSocketMessageType.Binary, true, CancellationToken.None);
    }

    private static async Task<int> ReadAsync(TcpClient client)
    {
        try
        {
            return await client.GetStream().ReadAsync(new byte[1]).AsTask().WaitAsync(BusyMachine.Timeout);
        }
        catch (IOException)
        {
            return 0; // reset
        }
    }
}
