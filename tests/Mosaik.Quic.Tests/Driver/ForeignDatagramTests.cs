using System.Net;

namespace Mosaik.Quic.Tests.Driver;

/// <summary>Datagrams of other protocols on the port of an endpoint.</summary>
public sealed class ForeignDatagramTests
{
    [Fact]
    public async Task Foreign_datagrams_are_delivered_alongside_connections()
    {
        var received = new TaskCompletionSource<(IPEndPoint From, byte[] Bytes)>(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var one = Bind(1, (from, bytes) => received.TrySetResult((from, bytes.ToArray())));
        await using var other = Bind(2, null);
        var accepting = one.AcceptAsync();
        await other.ConnectAsync(one.LocalEndPoints[0], one.PublicKey, [LoopbackTests.Alpn]);
        byte[] datagram = [0, 1, .. Enumerable.Range(0, 50).Select(static i => (byte)i)];
        while (!received.Task.IsCompleted) // datagrams may be lost
        {
            other.SendForeignDatagram(one.LocalEndPoints[0], datagram);
            await Task.WhenAny(received.Task, Task.Delay(100));
        }

        var (from, bytes) = await received.Task;
        Assert.Equal((other.LocalEndPoints[0], datagram.Length), (from, bytes.Length));
        Assert.Equal(datagram, bytes);
        Assert.Null((await accepting).CloseInfo);
    }

    [Fact]
    public async Task Empty_oversized_and_quic_like_datagrams_are_rejected()
    {
        await using var endpoint = Bind(1, null);
        var at = endpoint.LocalEndPoints[0];
        Assert.Contains("first byte is 64", Assert.Throws<ArgumentException>(() => endpoint.SendForeignDatagram(at, [64])).Message, StringComparison.Ordinal);
        Assert.Throws<ArgumentException>(() => endpoint.SendForeignDatagram(at, []));
        Assert.Throws<ArgumentException>(() => endpoint.SendForeignDatagram(at, new byte[1201]));
    }

    private static QuicEndpoint Bind(byte seed, Action<IPEndPoint, ReadOnlyMemory<byte>>? received) => QuicEndpoint.Bind(new QuicOptions
    {
        IdentitySeed = Enumerable.Repeat(seed, QuicOptions.KeyLength).ToArray(),
        BindEndPoints = [new IPEndPoint(IPAddress.Loopback, 0)],
        AcceptedAlpn = [LoopbackTests.Alpn],
        ForeignDatagramReceived = received,
    });
}
