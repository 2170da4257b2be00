using System.Net;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Tls;
using Mosaik.Testing;

namespace Mosaik.Quic.Tests.Driver;

/// <summary>Tests sockets that have a full send buffer, reject datagrams, limit segmentation, or fail.</summary>
public sealed class SocketFailureTests
{
    [Fact]
    public void A_batch_that_would_block_is_retried()
    {
        Run(async (world, listener, dialler, faulty) =>
        {
            var accepting = listener.AcceptAsync();
            var client = await DriverWorld.Connect(dialler, listener);
            var (a, b) = await DriverWorld.OpenPair(client, await accepting);
            faulty.Results = Enumerable.Repeat(DatagramSendResult.WouldBlock, 30);
            var reading = HandleTests.ReadAll(b);
            await a.WriteAsync(new byte[500_000], completeWrites: true);
            Assert.Equal(500_000, (await reading).Length);
            Assert.Equal(30, faulty.Refused);
            // Nothing was lost, so nothing was sent twice.
            Assert.Equal(0, world.Network.Lost);
        });
    }

    [Fact]
    public void A_close_waits_until_the_socket_is_writable()
    {
        Run(async (world, listener, dialler, faulty) =>
        {
            var accepting = listener.AcceptAsync();
            var client = await DriverWorld.Connect(dialler, listener);
            var server = await accepting;
            await world.Delay(TimeSpan.FromMilliseconds(100));
            faulty.Results = Enumerable.Repeat(DatagramSendResult.WouldBlock, 20);
            var before = world.Scheduler.Now;
            await client.CloseAsync(5, "bye");
            Assert.True(world.Scheduler.Now - before >= TimeSpan.FromMilliseconds(20));
            Assert.Equal(5ul, (await server.WaitClosedAsync()).Code);
        });
    }

    [Fact]
    public void Disposal_waits_only_one_second_for_a_blocked_socket()
    {
        Run(async (world, listener, dialler, faulty) =>
        {
            _ = await DriverWorld.Connect(dialler, listener);
            faulty.Results = Enumerable.Repeat(DatagramSendResult.WouldBlock, int.MaxValue);
            var before = world.Scheduler.Now;
            await dialler.DisposeAsync();
            Assert.InRange(world.Scheduler.Now - before, TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(1.1));
            Assert.True(faulty.IsDisposed);
        });
    }

    [Theory]
    [InlineData(DatagramSendResult.TooLarge)]
    [InlineData(DatagramSendResult.Unreachable)]
    public void Datagrams_the_system_refuses_are_like_lost_ones(DatagramSendResult result)
    {
        Run(async (world, listener, dialler, faulty) =>
        {
            var accepting = listener.AcceptAsync();
            var client = await DriverWorld.Connect(dialler, listener);
            var (a, b) = await DriverWorld.OpenPair(client, await accepting);
            faulty.Results = Enumerable.Repeat(result, 5);
            var reading = HandleTests.ReadAll(b);
            await a.WriteAsync(new byte[100_000], completeWrites: true);
            Assert.Equal(100_000, (await reading).Length);
        });
    }

    [Fact]
    public void No_batch_exceeds_the_segment_limit_of_the_socket()
    {
        Run(async (world, listener, dialler, faulty) =>
        {
            faulty.MaxSegments = 3;
            var accepting = listener.AcceptAsync();
            var client = await DriverWorld.Connect(dialler, listener);
            var (a, b) = await DriverWorld.OpenPair(client, await accepting);
            var reading = HandleTests.ReadAll(b);
            await a.WriteAsync(new byte[300_000], completeWrites: true);
            Assert.Equal(300_000, (await reading).Length);
            Assert.Equal(3, faulty.LargestBatch);
        });
    }

    [Fact]
    public void Datagrams_that_had_to_wait_are_not_overtaken()
    {
        using var world = new DriverWorld();
        world.Run(async () =>
        {
            const int Count = 6;
            var clock = new AutoAdvancingClock(world.Time);
            var numbers = new List<ulong>();
            HoldingSocket? socket = null;
            var listener = world.Add(
                o => o with
                {
                    TimeProvider = clock,
                    ConfigureConnectionSettings = settings => settings with { TraceFactory = _ => new NumberTrace(numbers) },
                },
                inner => socket = new HoldingSocket(inner));
            var accepting = listener.AcceptAsync();
            var client = await DriverWorld.Connect(world.Add(), listener);
            var server = await accepting;
            var (a, _) = await DriverWorld.OpenPair(client, server);
            await world.Delay(TimeSpan.FromSeconds(1));
            socket!.IsHolding = true;
            while (socket.Held.Count < Count)
            {
                await a.WriteAsync(new byte[1]);
                await world.Delay(TimeSpan.FromMilliseconds(1));
            }

            // The datagrams arrive while an application thread holds the turn, and its time budget covers only the first few.
            clock.Step = TimeSpan.FromMicroseconds(60);
            numbers.Clear();
            var driver = server.Driver.Driver.EventLoop;
            Assert.True(driver.TryEnter());
            socket.Deliver(socket.Held.Count - 1);
            driver.Leave();
            Assert.InRange(numbers.Count, 1, Count - 2);
            socket.Deliver(1);
            Assert.True(numbers.Count >= Count);
            Assert.Equal(numbers.Order(), numbers);
        });
    }

    [Fact]
    public void A_failed_socket_is_replaced_and_connections_continue()
    {
        RunAll(async (world, listener, dialler, faulty) =>
        {
            var accepting = listener.AcceptAsync();
            var client = await DriverWorld.Connect(dialler, listener);
            var (a, b) = await DriverWorld.OpenPair(client, await accepting);
            var reading = HandleTests.ReadAll(b);
            for (var i = 0; i < 3; i++)
            {
                var port = faulty.Current.LocalEndPoint;
                faulty.Current.Receiver!.OnFailed(new IOException("no more"));
                await a.WriteAsync(new byte[100_000]);
                await world.Delay(TimeSpan.FromSeconds(1));
                Assert.Equal(i + 2, faulty.Opened.Count);
                Assert.Equal(port, faulty.Current.LocalEndPoint);
            }
            Assert.All(faulty.Opened.SkipLast(1), static socket => Assert.True(socket.IsDisposed));
            await a.WriteAsync(ReadOnlyMemory<byte>.Empty, completeWrites: true);
            Assert.Equal(300_000, (await reading).Length);
        });
    }

    [Fact]
    public void A_socket_that_cannot_be_replaced_ends_the_endpoint()
    {
        RunAll(async (world, listener, dialler, faulty) =>
        {
            var client = await DriverWorld.Connect(dialler, listener);
            var accepting = client.AcceptStreamAsync(QuicStreamDirection.Bidirectional).AsTask();
            faulty.OpenFailure = new IOException("the address is gone");
            var before = world.Scheduler.Now;
            faulty.Current.Receiver!.OnFailed(new IOException("no more"));
            var e = await Assert.ThrowsAsync<QuicException>(() => accepting);
            Assert.Equal(QuicErrorKind.EndpointClosed, e.Kind);
            Assert.Contains("no more", e.Message, StringComparison.Ordinal);
            Assert.Contains("the address is gone", e.Message, StringComparison.Ordinal);
            Assert.IsType<IOException>(e.InnerException);
            Assert.InRange(world.Scheduler.Now - before, TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(5.2));
            await Assert.ThrowsAsync<QuicException>(async () => await dialler.AcceptAsync());
            await dialler.DisposeAsync();
        });
    }

    [Fact]
    public void Repeated_socket_failures_close_the_endpoint()
    {
        RunAll(async (world, listener, dialler, faulty) =>
        {
            var client = await DriverWorld.Connect(dialler, listener);
            var accepting = client.AcceptStreamAsync(QuicStreamDirection.Bidirectional).AsTask();
            faulty.FailsOnStart = true;
            faulty.Current.Receiver!.OnFailed(new IOException("no more"));
            await Assert.ThrowsAsync<QuicException>(() => accepting);
            Assert.InRange(faulty.Opened.Count, 10, 60);
            Assert.All(faulty.Opened, static socket => Assert.True(socket.IsDisposed));
        });
    }

    [Fact]
    public void A_socket_that_cannot_be_opened_closes_the_others()
    {
        using var world = new DriverWorld();
        var opened = new List<FaultySocket>();
        var host = world.Network.AddHost();
        Assert.Throws<IOException>(() => world.Add(o => o with
        {
            BindEndPoints = [new(IPAddress.Any, 0), new(IPAddress.Any, 0)],
            SocketFactory = local =>
            {
                if (opened.Count == 1)
                    throw new IOException("no more");
                opened.Add(new FaultySocket(host.OpenSocket(local)));
                return opened[0];
            },
        }));
        Assert.True(Assert.Single(opened).IsDisposed);
    }

    /// <summary>Runs a scenario with a listener and a client whose socket injects faults.</summary>
    private static void Run(Func<DriverWorld, QuicEndpoint, QuicEndpoint, FaultySocket, Task> scenario) =>
        RunAll((world, listener, dialler, sockets) => scenario(world, listener, dialler, sockets.Current));

    /// <summary>Runs a scenario with access to every socket that the client opens.</summary>
    private static void RunAll(Func<DriverWorld, QuicEndpoint, QuicEndpoint, FaultySockets, Task> scenario)
    {
        using var world = new DriverWorld();
        world.Run(() =>
        {
            var sockets = new FaultySockets();
            var listener = world.Add();
            var dialler = world.Add(wrap: sockets.Open);
            return scenario(world, listener, dialler, sockets);
        });
    }

    private sealed class FaultySockets
    {
        public List<FaultySocket> Opened { get; } = [];

        public FaultySocket Current => Opened[^1];

        public Exception? OpenFailure { get; set; }

        public bool FailsOnStart { get; set; }

        public FaultySocket Open(IDatagramSocket socket)
        {
            if (OpenFailure is not null)
            {
                socket.Dispose();
                throw OpenFailure;
            }
            Opened.Add(new FaultySocket(socket) { FailsOnStart = FailsOnStart });
            return Current;
        }
    }

    /// <summary>A socket that holds received datagrams until the test delivers them.</summary>
    private sealed class HoldingSocket(IDatagramSocket inner) : IDatagramSocket, IDatagramReceiver
    {
        private IDatagramReceiver? _receiver;

        public Queue<ReceivedDatagrams> Held { get; } = new();

        public bool IsHolding { get; set; }

        public IPEndPoint LocalEndPoint => inner.LocalEndPoint;

        public int MaxSegments => inner.MaxSegments;

        public void Start(IDatagramReceiver receiver)
        {
            _receiver = receiver;
            inner.Start(this);
        }

        public DatagramSendResult Send(in OutgoingDatagrams datagrams) => inner.Send(datagrams);

        public void Deliver(int count)
        {
            for (var i = 0; i < count; i++)
                _receiver!.OnReceived(Held.Dequeue());
        }

        public void OnReceived(ReceivedDatagrams datagrams)
        {
            if (IsHolding)
                Held.Enqueue(datagrams);
            else
                _receiver!.OnReceived(datagrams);
        }

        public void OnDrained() => _receiver!.OnDrained();

        public void OnFailed(Exception exception) => _receiver!.OnFailed(exception);

        public void Dispose() => inner.Dispose();
    }

    /// <summary>A clock that advances each time it is read, as if the machine were busy.</summary>
    private sealed class AutoAdvancingClock(TimeProvider inner) : ForwardingClock(inner)
    {
        private TimeSpan _passed;

        public TimeSpan Step { get; set; }

        public override long GetTimestamp()
        {
            _passed += Step;
            return base.GetTimestamp() + (long)(_passed.TotalSeconds * TimestampFrequency);
        }
    }

    private sealed class NumberTrace(List<ulong> numbers) : ConnectionTrace
    {
        public override void OnPacketReceived(
            TimeSpan now, EncryptionLevel level, uint path, ulong packetNumber, int size, ReadOnlySpan<byte> payload) =>
            numbers.Add(packetNumber);
    }

    private sealed class FaultySocket(IDatagramSocket inner) : IDatagramSocket
    {
        private IEnumerator<DatagramSendResult>? _results;

        public IEnumerable<DatagramSendResult> Results
        {
            set => _results = value.GetEnumerator();
        }

        public int Refused { get; private set; }

        public int LargestBatch { get; private set; }

        public bool IsDisposed { get; private set; }

        public bool FailsOnStart { get; init; }

        public IDatagramReceiver? Receiver { get; private set; }

        public IPEndPoint LocalEndPoint => inner.LocalEndPoint;

        public int MaxSegments { get; set; } = 32;

        public void Start(IDatagramReceiver receiver)
        {
            Receiver = receiver;
            inner.Start(receiver);
            if (FailsOnStart)
                receiver.OnFailed(new IOException("no more"));
        }

        public DatagramSendResult Send(in OutgoingDatagrams datagrams)
        {
            LargestBatch = Math.Max(LargestBatch, datagrams.Count);
            if (_results is null || !_results.MoveNext())
                return inner.Send(datagrams);
            Refused++;
            return _results.Current;
        }

        public void Dispose()
        {
            IsDisposed = true;
            inner.Dispose();
        }
    }
}
