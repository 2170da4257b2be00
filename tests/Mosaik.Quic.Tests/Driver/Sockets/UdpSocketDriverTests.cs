using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Quic.Driver.Sockets;
using Mosaik.Quic.Driver.Sockets.Linux;

namespace Mosaik.Quic.Tests.Driver.Sockets;

public sealed class UdpSocketDriverTests
{
    private static readonly TimeSpan TestTimeout = BusyMachine.Timeout;

    public static TheoryData<SocketKind> Kinds => SocketKinds.All;

    public static TheoryData<SocketKind> KindsWithPacketInfo => [.. SocketKinds.WithPacketInfo];

    /// <summary>Rows of bind address, sender address, destination address and socket kind.</summary>
    public static TheoryData<string, string, string, SocketKind> Routes =>
    [
        .. SocketKinds.WithPacketInfo.SelectMany<SocketKind, (string, string, string, SocketKind)>(static kind =>
        [
            ("0.0.0.0", "127.0.0.1", "127.0.0.2", kind), ("::", "127.0.0.1", "127.0.0.2", kind), ("::", "::1", "::1", kind),
        ]),
    ];

    [Theory]
    [MemberData(nameof(Kinds))]
    public void Datagrams_arrive_whole_with_their_sender(SocketKind kind)
    {
        using var a = Open(IPAddress.Loopback, kind);
        using var b = Open(IPAddress.Loopback, kind);
        var received = new Collector();
        b.Start(received);
        for (var i = 1; i <= 3; i++)
            Send(a, b, Bytes(100 * i), 1200);
        received.WaitFor(3);
        Assert.Equal([100, 200, 300], received.Datagrams.Select(static d => d.Bytes.Length));
        Assert.All(received.Datagrams, d => Assert.Equal(a.LocalEndPoint, d.Remote));
        Assert.All(received.Datagrams, d => Assert.Equal(Bytes(d.Bytes.Length), d.Bytes));
        Assert.True(received.Drains > 0);
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public void A_batch_arrives_as_its_datagrams(SocketKind kind)
    {
        using var a = Open(IPAddress.Loopback, kind);
        using var b = Open(IPAddress.Loopback, kind);
        var received = new Collector();
        b.Start(received);
        Send(a, b, Bytes((20 * 1200) + 77), 1200);
        received.WaitFor(21);
        Assert.Equal(Enumerable.Repeat(1200, 20).Append(77), received.Datagrams.Select(static d => d.Bytes.Length));
        Assert.Equal(Bytes((20 * 1200) + 77), received.Datagrams.SelectMany(static d => d.Bytes).ToArray());
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public void Datagrams_queued_before_start_arrive_in_order(SocketKind kind)
    {
        using var a = Open(IPAddress.Loopback, kind);
        using var b = Open(IPAddress.Loopback, kind);
        for (var i = 1; i <= 11; i++)
            Send(a, b, Bytes(10 * i), 1200);
        var received = new Collector();
        b.Start(received);
        received.WaitFor(11);
        Assert.Equal(Enumerable.Range(1, 11).Select(static i => 10 * i), received.Datagrams.Select(static d => d.Bytes.Length));
        Assert.All(received.Datagrams, d => Assert.Equal(Bytes(d.Bytes.Length), d.Bytes));
    }

    [Fact]
    public void A_probe_longer_than_the_segment_size_arrives_whole()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "segmentation offload is a Linux option here");
        using var a = Open(IPAddress.Loopback, SocketKind.Native);
        using var b = Open(IPAddress.Loopback, SocketKind.Native);
        var received = new Collector();
        b.Start(received);
        Send(a, b, Bytes(2400), 1200);
        Send(a, b, Bytes(1452), 1452);
        received.WaitFor(3);
        Assert.Equal([1200, 1200, 1452], received.Datagrams.Select(static d => d.Bytes.Length));
    }

    [Fact]
    public void Datagrams_are_sent_when_segmentation_is_rejected()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "segmentation offload is a Linux option here");
        const int NoChecksums = 11; // SO_NO_CHECK: makes Linux reject every send with a segment size
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        var system = new LinuxSocket(socket);
        system.Configure();
        using var a = new UdpSocketDriver(system, NullLogger.Instance);
        using var b = Open(IPAddress.Loopback, SocketKind.Native);
        var received = new Collector();
        b.Start(received);
        Send(a, b, Bytes(2400), 1200);
        socket.SetRawSocketOption(LinuxOption.LevelSocket, NoChecksums, BitConverter.GetBytes(1));
        Send(a, b, Bytes(100), 100);
        Send(a, b, Bytes(3000), 1200);
        Send(a, b, Bytes(200), 200);
        received.WaitFor(7);
        Assert.Equal([1200, 1200, 100, 1200, 1200, 600, 200], received.Datagrams.Select(static d => d.Bytes.Length));
        Assert.Equal(SegmentedSender.MaxSegmentsPerCall, a.MaxSegments);
    }

    [Fact]
    public void A_busy_polling_socket_receives_and_stops_on_disposal()
    {
        using var a = Open(IPAddress.Loopback, SocketKind.Native);
        using var b = SocketKind.Native.Open(new IPEndPoint(IPAddress.Loopback, 0), busyPolling: TimeSpan.FromSeconds(1));
        var received = new Collector();
        b.Start(received);
        for (var i = 1; i <= 3; i++)
        {
            Send(a, b, Bytes(100), 100);
            received.WaitFor(i);
        }
        b.Dispose(); // while it is busy-polling
        Assert.Equal(3, received.Datagrams.Count);
    }

    [Theory]
    [MemberData(nameof(KindsWithPacketInfo))]
    public void Ecn_marks_are_seen(SocketKind kind)
    {
        using var a = Open(IPAddress.Loopback, kind);
        using var b = Open(IPAddress.Any, kind);
        var received = new Collector();
        b.Start(received);
        // Not CE, which is for routers: Windows refuses to send it.
        foreach (var ecn in new[] { Ecn.Ect0, Ecn.Ect1, Ecn.NotEct })
        {
            var remote = new IPEndPoint(IPAddress.Loopback, b.LocalEndPoint.Port);
            Assert.Equal(DatagramSendResult.Sent, a.Send(new OutgoingDatagrams(Bytes(10), 10, remote, ecn)));
        }
        received.WaitFor(3);
        Assert.Equal([Ecn.Ect0, Ecn.Ect1, Ecn.NotEct], received.Datagrams.Select(static d => d.Ecn));
    }

    [Theory]
    [MemberData(nameof(Routes))]
    public void The_destination_address_is_reported(string bound, string peer, string asked, SocketKind kind)
    {
        Assert.SkipWhen(OperatingSystem.IsMacOS() && asked == "127.0.0.2", "127.0.0.2 is no address of a Mac");
        Assert.SkipUnless(Socket.OSSupportsIPv6 || !bound.Contains(':'), "no IPv6 on this machine");
        using var a = Open(IPAddress.Parse(peer), kind);
        using var b = Open(IPAddress.Parse(bound), kind, dualStack: bound == "::");
        var received = new Collector();
        b.Start(received);
        a.Send(new OutgoingDatagrams(Bytes(10), 10, new IPEndPoint(IPAddress.Parse(asked), b.LocalEndPoint.Port), Ecn.NotEct));
        received.WaitFor(1);
        Assert.Equal(IPAddress.Parse(asked), received.Datagrams[0].Local);
    }

    [Theory]
    [MemberData(nameof(Routes))]
    public void Answers_leave_from_the_address_that_was_asked(string bound, string peer, string asked, SocketKind kind)
    {
        Assert.SkipWhen(OperatingSystem.IsMacOS(), "127.0.0.2 is no address of a Mac");
        Assert.SkipUnless(Socket.OSSupportsIPv6 || !bound.Contains(':'), "no IPv6 on this machine");
        using var a = Open(IPAddress.Parse(peer), kind);
        using var b = Open(IPAddress.Parse(bound), kind, dualStack: bound == "::");
        var receivedByA = new Collector();
        var receivedByB = new Collector();
        a.Start(receivedByA);
        b.Start(receivedByB);
        var target = new IPEndPoint(IPAddress.Parse(asked), b.LocalEndPoint.Port);
        a.Send(new OutgoingDatagrams(Bytes(10), 10, target, Ecn.NotEct));
        receivedByB.WaitFor(1);
        var (local, remote) = (receivedByB.Datagrams[0].Local, receivedByB.Datagrams[0].Remote);
        Assert.Equal(IPAddress.Parse(asked), local);
        // Send a batch, to combine a source address with segmentation.
        b.Send(new OutgoingDatagrams(Bytes(2500), 1200, remote, Ecn.NotEct) { LocalAddress = local });
        receivedByA.WaitFor(3);
        Assert.All(receivedByA.Datagrams, d => Assert.Equal(target, d.Remote));
        Assert.Equal(Bytes(2500), receivedByA.Datagrams.SelectMany(static d => d.Bytes).ToArray());
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public void Sending_succeeds_when_the_source_address_no_longer_exists(SocketKind kind)
    {
        using var a = Open(IPAddress.Loopback, kind);
        using var b = Open(IPAddress.Any, kind);
        var received = new Collector();
        a.Start(received);
        var gone = IPAddress.Parse("192.0.2.1"); // a documentation address, which no host has
        b.Send(new OutgoingDatagrams(Bytes(2500), 1200, a.LocalEndPoint, Ecn.NotEct) { LocalAddress = gone });
        received.WaitFor(3);
        Assert.Equal(Bytes(2500), received.Datagrams.SelectMany(static d => d.Bytes).ToArray());
        Assert.Equal(a.MaxSegments, b.MaxSegments); // the failure does not disable segmentation
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public void A_dual_stack_socket_shows_ipv4_peers_as_ipv4(SocketKind kind)
    {
        Assert.SkipUnless(Socket.OSSupportsIPv6, "no IPv6 on this machine");
        using var a = Open(IPAddress.Loopback, kind);
        using var b = Open(IPAddress.IPv6Any, kind, dualStack: true);
        var receivedByA = new Collector();
        var receivedByB = new Collector();
        a.Start(receivedByA);
        b.Start(receivedByB);
        var port = b.LocalEndPoint.Port;
        a.Send(new OutgoingDatagrams(Bytes(10), 10, new IPEndPoint(IPAddress.Loopback, port), Ecn.NotEct));
        receivedByB.WaitFor(1);
        var remote = receivedByB.Datagrams[0].Remote;
        Assert.Equal(a.LocalEndPoint, remote);
        b.Send(new OutgoingDatagrams(Bytes(20), 20, remote, Ecn.NotEct));
        receivedByA.WaitFor(1);
        Assert.Equal(new IPEndPoint(IPAddress.Loopback, port), receivedByA.Datagrams[0].Remote);
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public void Empty_datagrams_do_not_end_the_loop(SocketKind kind)
    {
        using var raw = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        using var b = Open(IPAddress.Loopback, kind);
        var received = new Collector();
        b.Start(received);
        for (var i = 0; i < 5; i++)
            raw.SendTo([], b.LocalEndPoint);
        raw.SendTo(Bytes(10), b.LocalEndPoint);
        received.WaitFor(1);
        Assert.Equal(10, Assert.Single(received.Datagrams).Bytes.Length);
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public void Closing_wakes_a_blocked_receive(SocketKind kind)
    {
        var socket = Open(IPAddress.Loopback, kind);
        var received = new Collector();
        socket.Start(received);
        socket.Dispose();
        Assert.Null(received.Failure);
        Assert.Empty(received.Datagrams);
    }

    [Theory]
    [InlineData(SocketKind.Native)]
    [InlineData(SocketKind.Portable)]
    public void No_other_socket_gets_the_port(SocketKind kind)
    {
        using var first = Open(IPAddress.Loopback, kind);
        using var second = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        second.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.ReuseAddress, true);
        Assert.Throws<SocketException>(() => second.Bind(first.LocalEndPoint));
    }

    [Theory]
    [InlineData(SocketKind.Native)]
    [InlineData(SocketKind.Portable)]
    public void The_port_is_exclusive_on_windows(SocketKind kind)
    {
        Assert.SkipUnless(OperatingSystem.IsWindows(), "elsewhere it is so unless both sockets agree");
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        (kind == SocketKind.Native ? SystemSockets.Wrap(socket) : SystemSockets.WrapPortable(socket)).Configure();
        Assert.True(socket.ExclusiveAddressUse);
    }

    [Fact]
    public void An_exception_in_the_receive_loop_is_reported()
    {
        var failure = new PlatformNotSupportedException();
        using var socket = UdpSocketDriver.Open(
            new IPEndPoint(IPAddress.Loopback, 0), dualStack: false, NullLogger.Instance, wrap: s => new FailingSocket(s, failure));
        var received = new Collector();
        socket.Start(received);
        Assert.True(SpinWait.SpinUntil(() => received.Failure is not null, TestTimeout));
        Assert.Same(failure, received.Failure);
    }

    [Fact]
    public void The_thread_waits_while_all_buffers_are_with_the_driver_and_loses_nothing()
    {
        using var a = Open(IPAddress.Loopback, SocketKind.Native);
        using var b = Open(IPAddress.Loopback, SocketKind.Native);
        var held = new Holder();
        b.Start(held);
        const int Count = 100;
        // Different sizes prevent the kernel from coalescing the datagrams.
        for (var i = 1; i <= Count; i++)
            Send(a, b, Bytes(i), i);
        held.ReleaseAllUntil(Count, TestTimeout);
        Assert.Equal(Enumerable.Range(1, Count).Sum(), held.Bytes);
    }

    [Theory, InlineData(10, 0), InlineData(1000, 1)]
    public void A_small_buffer_is_reported_once_and_only_if_it_overflows(int queued, int expectedWarnings)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Only Linux reports dropped datagrams.");
        var warnings = new WarningIds();
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp) { ReceiveBufferSize = 64 * 1024 };
        socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        using var a = Open(IPAddress.Loopback, SocketKind.Native);
        using var b = new UdpSocketDriver(SystemSockets.Wrap(socket), warnings);
        for (var i = 0; i < queued; i++)
            Send(a, b, Bytes(1200), 1200);
        var received = new Collector();
        b.Start(received);
        received.WaitFor(10);
        Assert.Equal(Enumerable.Repeat(1901, expectedWarnings), warnings);
    }

    private static UdpSocketDriver Open(IPAddress address, SocketKind kind, bool dualStack = false) =>
        kind.Open(new IPEndPoint(address, 0), dualStack);

    private static void Send(UdpSocketDriver from, UdpSocketDriver to, byte[] bytes, int segmentSize) => Assert.Equal(
        DatagramSendResult.Sent,
        from.Send(new OutgoingDatagrams(bytes, Math.Min(segmentSize, bytes.Length), to.LocalEndPoint, Ecn.NotEct)));

    private static byte[] Bytes(int length)
    {
        var bytes = new byte[length];
        for (var i = 0; i < length; i++)
            bytes[i] = (byte)(i ^ (i >> 8));
        return bytes;
    }

    private sealed record Datagram(byte[] Bytes, IPEndPoint Remote, IPAddress? Local, Ecn Ecn);

    private sealed class WarningIds : ConcurrentQueue<int>, ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            Enqueue(eventId.Id);
    }

    private sealed class FailingSocket(Socket socket, Exception failure) : SystemSocket(socket)
    {
        public override void Configure()
        {
        }

        public override int Receive(ReadOnlySpan<ReceivedDatagrams> buffers, bool canBlock) => throw failure;

        public override void SetDestination(IPEndPoint remote, IPAddress? source, Ecn ecn) => throw new NotSupportedException();

        public override SocketError Send(ReadOnlySpan<byte> payload) => throw new NotSupportedException();
    }

    private sealed class Collector : IDatagramReceiver
    {
        private readonly List<Datagram> _datagrams = [];

        public int Drains { get; private set; }

        public Exception? Failure { get; private set; }

        public IReadOnlyList<Datagram> Datagrams
        {
            get
            {
                lock (_datagrams)
                    return [.. _datagrams];
            }
        }

        public void OnReceived(ReceivedDatagrams datagrams)
        {
            lock (_datagrams)
            {
                for (var at = 0; at < datagrams.Length; at += datagrams.SegmentSize)
                {
                    var length = Math.Min(datagrams.SegmentSize, datagrams.Length - at);
                    _datagrams.Add(new Datagram(
                        datagrams.Buffer.AsSpan(at, length).ToArray(), datagrams.Remote, datagrams.LocalAddress,
                        datagrams.Ecn));
                }
            }
            datagrams.Release();
        }

        public void OnDrained()
        {
            lock (_datagrams)
            {
                Drains++;
                Monitor.PulseAll(_datagrams);
            }
        }

        public void OnFailed(Exception exception) => Failure = exception;

        public void WaitFor(int count)
        {
            lock (_datagrams)
            {
                while (_datagrams.Count < count || Drains == 0)
                    Assert.True(Monitor.Wait(_datagrams, TestTimeout), $"{_datagrams.Count} of {count} datagrams arrived");
            }
        }
    }

    /// <summary>Simulates a busy driver that holds on to its receive buffers.</summary>
    private sealed class Holder : IDatagramReceiver
    {
        private readonly Queue<ReceivedDatagrams> _held = new();
        private int _count;

        public int Bytes { get; private set; }

        public void OnReceived(ReceivedDatagrams datagrams)
        {
            lock (_held)
            {
                _held.Enqueue(datagrams);
                _count++;
                Monitor.PulseAll(_held);
            }
        }

        public void OnDrained()
        {
        }

        public void OnFailed(Exception exception) => Assert.Fail(exception.Message);

        public void ReleaseAllUntil(int count, TimeSpan timeout)
        {
            lock (_held)
            {
                while (true)
                {
                    Assert.True(_held.Count <= 16, "more buffers than the pool has");
                    while (_held.TryDequeue(out var datagrams))
                    {
                        Bytes += datagrams.Length;
                        datagrams.Release();
                    }
                    if (_count >= count)
                        return;
                    Assert.True(Monitor.Wait(_held, timeout), $"{_count} of {count} arrived");
                }
            }
        }
    }
}
