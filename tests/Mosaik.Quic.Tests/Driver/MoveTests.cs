using System.Net;

namespace Mosaik.Quic.Tests.Driver;

/// <summary>Tests connection migration through the public API, over a socket that maps a virtual address to the peer.</summary>
public sealed class MoveTests
{
    private static readonly IPEndPoint MadeUp = IPEndPoint.Parse("[fd15:70a::1234]:7");

    [Fact]
    public void A_connection_goes_on_at_a_made_up_address_and_comes_back() => Run(static async (world, client, server, socket) =>
    {
        var before = client.RemoteEndPoint;
        var (a, b) = await DriverWorld.OpenPair(client, server);
        Assert.True(await client.TryMoveAsync(MadeUp));
        Assert.Equal(MadeUp, client.RemoteEndPoint);
        Assert.True(await client.TryMoveAsync(MadeUp));
        var reading = HandleTests.ReadAll(b);
        await a.WriteAsync(new byte[300_000], completeWrites: true);
        Assert.Equal(300_000, (await reading).Length);
        Assert.Equal(socket.Second.LocalEndPoint, server.RemoteEndPoint);
        Assert.True(await client.TryMoveAsync(before));
        Assert.Equal(before, client.RemoteEndPoint);
        await client.CloseAsync(5);
        Assert.Equal(5ul, (await server.WaitClosedAsync()).Code);
    });

    [Fact]
    public void An_attempt_ends_without_an_answer_and_by_another_attempt() => Run(static async (world, client, server, socket) =>
    {
        socket.IsSecondDown = true;
        var before = client.RemoteEndPoint;
        var start = world.Scheduler.Now;
        Assert.False(await client.TryMoveAsync(MadeUp));
        Assert.InRange(world.Scheduler.Now - start, TimeSpan.FromSeconds(6.9), TimeSpan.FromSeconds(7.1));
        Assert.Equal(before, client.RemoteEndPoint);

        var first = client.TryMoveAsync(MadeUp);
        using var cancellation = new CancellationTokenSource();
        var second = client.TryMoveAsync(new IPEndPoint(MadeUp.Address, 9), cancellation.Token);
        Assert.False(await first);
        cancellation.Cancel();
        await Assert.ThrowsAsync<OperationCanceledException>(async () => await second);

        var third = client.TryMoveAsync(MadeUp);
        var silence = client.WaitSilentAsync();
        await client.CloseAsync(5);
        Assert.Equal(QuicErrorKind.ConnectionClosed, (await Assert.ThrowsAsync<QuicException>(async () => await third)).Kind);
        await Assert.ThrowsAsync<QuicException>(async () => await silence);
        await Assert.ThrowsAsync<QuicException>(async () => await client.TryMoveAsync(before));
    });

    [Fact]
    public void Silence_is_told_and_ends_with_a_move() => Run(static async (world, client, server, socket) =>
    {
        using var cancellation = new CancellationTokenSource();
        var other = client.WaitSilentAsync(50, cancellation.Token);
        var silence = client.WaitSilentAsync(4);
        await world.Delay(TimeSpan.FromSeconds(20));
        Assert.False(silence.IsCompleted);
        Assert.Equal(0, client.UnansweredProbes);
        socket.IsFirstDown = true;
        await silence;
        Assert.Equal(4, client.UnansweredProbes);
        Assert.True(await client.TryMoveAsync(MadeUp));
        Assert.Equal(0, client.UnansweredProbes);
        cancellation.Cancel();
        await Assert.ThrowsAsync<OperationCanceledException>(async () => await other);
    });

    [Fact]
    public void Who_was_dialled_does_not_move() => Run(static async (_, client, server, _) =>
    {
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await server.TryMoveAsync(MadeUp));
        await Assert.ThrowsAsync<ArgumentNullException>(async () => await client.TryMoveAsync(null!));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(async () => await client.WaitSilentAsync(0));
    });

    private static void Run(Func<DriverWorld, QuicConnection, QuicConnection, TwoWaySocket, Task> body)
    {
        using var world = new DriverWorld();
        world.Run(async () =>
        {
            TwoWaySocket? socket = null;
            var listener = world.Add();
            var dialler = world.Add(wrap: inner => socket = new TwoWaySocket(
                inner, world.Network.AddHost().OpenSocket(new IPEndPoint(IPAddress.Any, 0)), listener.LocalEndPoints[0]));
            var accepting = listener.AcceptAsync();
            var client = await DriverWorld.Connect(dialler, listener);
            await body(world, client, await accepting, socket!);    // opened with the endpoint
        });
    }

    /// <summary>Reaches one peer on two paths: at its real address, and at <see cref="MadeUp"/> through a second socket.</summary>
    private sealed class TwoWaySocket(IDatagramSocket first, IDatagramSocket second, IPEndPoint peer) : IDatagramSocket
    {
        public IDatagramSocket Second => second;

        public bool IsFirstDown { get; set; }

        public bool IsSecondDown { get; set; }

        public IPEndPoint LocalEndPoint => first.LocalEndPoint;

        public int MaxSegments => first.MaxSegments;

        public void Start(IDatagramReceiver receiver)
        {
            first.Start(new Way(receiver, () => !IsFirstDown, null));
            second.Start(new Way(receiver, () => !IsSecondDown, MadeUp));
        }

        public DatagramSendResult Send(in OutgoingDatagrams datagrams)
        {
            if (!Equals(datagrams.Remote.Address, MadeUp.Address))
                return IsFirstDown ? DatagramSendResult.Sent : first.Send(datagrams);
            return IsSecondDown ? DatagramSendResult.Sent
                : second.Send(new OutgoingDatagrams(datagrams.Payload, datagrams.SegmentSize, peer, datagrams.Ecn));
        }

        public void Dispose()
        {
            first.Dispose();
            second.Dispose();
        }

        private sealed class Way(IDatagramReceiver receiver, Func<bool> isUp, IPEndPoint? from) : IDatagramReceiver
        {
            public void OnReceived(ReceivedDatagrams datagrams)
            {
                if (!isUp())
                    return;
                datagrams.Remote = from ?? datagrams.Remote;
                receiver.OnReceived(datagrams);
            }

            public void OnDrained() => receiver.OnDrained();

            public void OnFailed(Exception exception) => receiver.OnFailed(exception);
        }
    }
}
