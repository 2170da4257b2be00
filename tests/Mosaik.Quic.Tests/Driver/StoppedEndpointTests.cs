using System.Buffers;
using System.Net;

namespace Mosaik.Quic.Tests.Driver;

/// <summary>A stopped endpoint has no timer and no traffic to wake it, so an operation that it overlooks would wait forever.</summary>
public sealed class StoppedEndpointTests : IDisposable
{
    private readonly DriverWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Operations_beyond_the_time_budget_fail_if_their_turn_starts_while_the_lock_is_held(bool abort)
    {
        var clock = new JumpingClock(_world.Time);
        var scheduler = new PreemptingScheduler(_world.Scheduler);
        var server = _world.Add(options => options with { TimeProvider = clock, Scheduler = scheduler });
        var (connection, stream) = Accept(server);
        if (abort)
            server.Abort();
        else
            _world.Run(() => server.DisposeAsync().AsTask());
        Settle();

        clock.Jump = TimeSpan.FromSeconds(1);
        scheduler.IsPreempting = true;
        var loop = connection.Driver.Driver.EventLoop;
        loop.Enter();
        var operations = StartOperations(connection, stream);
        loop.Leave();

        AssertAllFail(operations);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Operations_behind_a_work_item_that_throws_fail(bool isAlreadyStopped)
    {
        var server = _world.Add();
        var (connection, stream) = Accept(server);
        if (isAlreadyStopped)
            server.Abort();

        var loop = connection.Driver.Driver.EventLoop;
        loop.Enter();
        loop.Run(static message => throw new InvalidOperationException(message), "A bug.");
        var operations = StartOperations(connection, stream);
        loop.Leave();

        AssertAllFail(operations);
    }

    [Fact]
    public void A_posted_read_that_throws_fails_with_the_cause()
    {
        var (connection, stream) = Accept(_world.Add());
        using var buffer = new RevocableBuffer();

        var loop = connection.Driver.Driver.EventLoop;
        loop.Enter();
        var reading = stream.ReadAsync(buffer.Memory).AsTask();
        var accepting = connection.AcceptStreamAsync(QuicStreamDirection.Bidirectional).AsTask();
        buffer.IsRevoked = true;
        loop.Leave();

        AssertAllFail(reading, accepting);
        Assert.IsType<ObjectDisposedException>(reading.Exception?.InnerException?.InnerException);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_waiting_read_that_throws_does_not_interrupt_the_shutdown(bool abort)
    {
        var server = _world.Add();
        var (connection, stream) = Accept(server);
        using var buffer = new RevocableBuffer();
        var reading = stream.ReadAsync(buffer.Memory).AsTask();
        var accepting = connection.AcceptStreamAsync(QuicStreamDirection.Bidirectional).AsTask();

        buffer.IsRevoked = true;
        if (abort)
            server.Abort();
        _world.Run(() => server.DisposeAsync().AsTask());

        AssertAllFail(reading, accepting);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_socket_that_throws_on_disposal_does_not_interrupt_the_shutdown(bool abort)
    {
        var server = _world.Add(wrap: static socket => new ThrowingSocket(socket));
        var (_, stream) = Accept(server);
        var reading = stream.ReadAsync(new byte[1]).AsTask();

        if (abort)
            server.Abort();
        _world.Run(() => server.DisposeAsync().AsTask());

        AssertAllFail(reading);
    }

    private static Task[] StartOperations(QuicConnection connection, QuicStream stream) =>
    [
        stream.ReadAsync(new byte[1]).AsTask(),
        stream.WriteAsync(new byte[1]).AsTask(),
        stream.WaitAllAcknowledgedAsync().AsTask(),
        connection.AcceptStreamAsync(QuicStreamDirection.Bidirectional).AsTask(),
        connection.OpenStreamAsync(QuicStreamDirection.Bidirectional).AsTask(),
    ];

    private (QuicConnection Connection, QuicStream Stream) Accept(QuicEndpoint server) => _world.Scheduler.Run(
        async () =>
        {
            var client = await DriverWorld.Connect(_world.Add(), server);
            var connection = await server.AcceptAsync();
            return (connection, (await DriverWorld.OpenPair(client, connection)).Server);
        },
        TimeSpan.FromMinutes(1));

    private void Settle() => _world.Scheduler.RunFor(TimeSpan.FromSeconds(1));

    private void AssertAllFail(params Task[] operations)
    {
        Settle();
        Assert.All(operations, static operation =>
        {
            Assert.Equal(TaskStatus.Faulted, operation.Status);
            Assert.IsType<QuicException>(operation.Exception?.InnerException);
        });
    }

    /// <summary>Advances with each reading, as the clock of an overloaded machine appears to.</summary>
    private sealed class JumpingClock(TimeProvider inner) : TimeProvider
    {
        private long _offset;

        public TimeSpan Jump { get; set; }

        public override long TimestampFrequency => inner.TimestampFrequency;

        public override long GetTimestamp()
        {
            _offset += (long)(Jump.TotalSeconds * TimestampFrequency);
            return inner.GetTimestamp() + _offset;
        }

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            inner.CreateTimer(callback, state, dueTime, period);
    }

    /// <summary>Can run a task before the call that queues it returns, like a woken thread that preempts the caller.</summary>
    private sealed class PreemptingScheduler(TaskScheduler inner) : TaskScheduler
    {
        public bool IsPreempting { get; set; }

        protected override void QueueTask(Task task)
        {
            if (IsPreempting)
                TryExecuteTask(task);
            else
                _ = Task.Factory.StartNew(() => TryExecuteTask(task), CancellationToken.None, TaskCreationOptions.None, inner);
        }

        protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

        protected override IEnumerable<Task> GetScheduledTasks() => [];
    }

    private sealed class RevocableBuffer : MemoryManager<byte>
    {
        private readonly byte[] _bytes = new byte[1];

        public bool IsRevoked { get; set; }

        public override Span<byte> GetSpan()
        {
            ObjectDisposedException.ThrowIf(IsRevoked, this);
            return _bytes;
        }

        public override MemoryHandle Pin(int elementIndex = 0) => throw new NotSupportedException();

        public override void Unpin() => throw new NotSupportedException();

        protected override void Dispose(bool disposing) => IsRevoked = true;
    }

    private sealed class ThrowingSocket(IDatagramSocket inner) : IDatagramSocket
    {
        public IPEndPoint LocalEndPoint => inner.LocalEndPoint;

        public int MaxSegments => inner.MaxSegments;

        public void Start(IDatagramReceiver receiver) => inner.Start(receiver);

        public DatagramSendResult Send(in OutgoingDatagrams datagrams) => inner.Send(datagrams);

        public void Dispose()
        {
            inner.Dispose();
            Fail();
        }

        private static void Fail() => throw new IOException("The socket could not be closed.");
    }
}
