using System.Net;

namespace Mosaik.Quic.Tests.Driver;

/// <summary>Tests connection migration through the public API, over a socket that maps a virtual address to the peer.</summary>
public sealed class MigrationTests
{
    private static readonly IPEndPoint VirtualAddress = IPEndPoint.Parse("[fd15:70a::1234]:7");

    [Fact]
    public void A_connection_migrates_to_a_virtual_address_and_back() => Run(static async (world, client, server, socket) =>
    {
        var before = client.RemoteEndPoint;
        var (a, b) = await DriverWorld.OpenPair(client, server);
        Assert.True(await client.TryMoveAsync(VirtualAddress));
        Assert.Equal(VirtualAddress, client.RemoteEndPoint);
        Assert.True(await client.TryMoveAsync(VirtualAddress));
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
    public void A_migration_ends_on_timeout_replacement_cancellation_or_close() => Run(static async (world, client, server, socket) =>
    {
        socket.IsSecondDown = true;
        var before = client.RemoteEndPoint;
        var start = world.Scheduler.Now;
        Assert.False(await client.TryMoveAsync(VirtualAddress));
        Assert.InRange(world.Scheduler.Now - start, TimeSpan.FromSeconds(6.9), TimeSpan.FromSeconds(7.1));
        Assert.Equal(before, client.RemoteEndPoint);

        var first = client.TryMoveAsync(VirtualAddress);
        using var cancellation = new CancellationTokenSource();
        var second = client.TryMoveAsync(new IPEndPoint(VirtualAddress.Address, 9), cancellation.Token);
        Assert.False(await first);
        cancellation.Cancel();
        await Assert.ThrowsAsync<OperationCanceledException>(async () => await second);

        var third = client.TryMoveAsync(VirtualAddress);
        var silence = client.WaitSilentAsync();
        await client.CloseAsync(5);
        Assert.Equal(QuicErrorKind.ConnectionClosed, (await Assert.ThrowsAsync<QuicException>(async () => await third)).Kind);
        await Assert.ThrowsAsync<QuicException>(async () => await silence);
        await Assert.ThrowsAsync<QuicException>(async () => await client.TryMoveAsync(before));
    });

    [Fact]
    public void Unanswered_probes_are_reported_and_reset_by_migration() => Run(static async (world, client, server, socket) =>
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
        Assert.True(await client.TryMoveAsync(VirtualAddress));
        Assert.Equal(0, client.UnansweredProbes);
        cancellation.Cancel();
        await Assert.ThrowsAsync<OperationCanceledException>(async () => await other);
    });

    [Fact]
    public void Migration_by_a_server_and_invalid_arguments_are_rejected() => Run(static async (_, client, server, _) =>
    {
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await server.TryMoveAsync(VirtualAddress));
        await Assert.ThrowsAsync<ArgumentNullException>(async () => await client.TryMoveAsync(null!));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(async () => await client.WaitSilentAsync(0));
    });

    private static void Run(Func<DriverWorld, QuicConnection, QuicConnection, TwoPathSocket, Task> body)
    {
        using var world = new DriverWorld();
        world.Run(async () =>
        {
            TwoPathSocket? socket = null;
            var listener = world.Add();
            var dialler = world.Add(wrap: inner => socket = new TwoPathSocket(
                inner, world.Network.AddHost().OpenSocket(new IPEndPoint(IPAddress.Any, 0)), listener.LocalEndPoints[0]));
            var accepting = listener.AcceptAsync();
            var client = await DriverWorld.Connect(dialler, listener);
            await body(world, client, await accepting, socket!);    // opened with the endpoint
        });
    }

    /// <summary>Reaches one peer on two paths: at its real address, and at <see cref="VirtualAddress"/> through a second socket.</summary>
    private sealed class TwoPathSocket(IDatagramSocket first, IDatagramSocket second, IPEndPoint peer) : IDatagramSocket
    {
        public IDatagramSocket Second => second;

        public bool IsFirstDown { get; set; }

        public bool IsSecondDown { get; set; }

        public IPEndPoint LocalEndPoint => first.LocalEndPoint;

        public int MaxSegments => first.MaxSegments;

        public void Start(IDatagramReceiver receiver)
        {
            first.Start(new PathReceiver(receiver, () => !IsFirstDown, null));
            second.Start(new PathReceiver(receiver, () => !IsSecondDown, VirtualAddress));
        }

        public DatagramSendResult Send(in OutgoingDatagrams datagrams)
        {
            if (!Equals(datagrams.Remote.Address, VirtualAddress.Address))
                return IsFirstDown ? DatagramSendResult.Sent : first.Send(datagrams);
            return IsSecondDown ? DatagramSendResult.Sent
                : second.Send(new OutgoingDatagrams(datagrams.Payload, datagrams.SegmentSize, peer, datagrams.Ecn));
        }

        public void Dispose()
        {
            first.Dispose();
            second.Dispose();
        }

        private sealed class PathReceiver(IDatagramReceiver receiver, Func<bool> isUp, IPEndPoint? from) : IDatagramReceiver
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
