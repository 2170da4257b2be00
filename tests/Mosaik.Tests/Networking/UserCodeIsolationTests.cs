using System.Diagnostics.Metrics;
using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Tests.Networking;

/// <summary>
/// Application code must not harm a node: its exceptions are contained, its blocking does not delay shutdown, and its execution context is
/// not retained.
/// </summary>
public sealed class UserCodeIsolationTests
{
    private static readonly AsyncLocal<object?> Request = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory, InlineData(LogLevel.Trace), InlineData(LogLevel.Information)]
    public async Task A_throwing_logging_provider_only_loses_log_lines(LogLevel level)
    {
        await using var nodes = new LoopbackNodes();
        using var logger = new ThrowingLogger(level);
        var node = await ProtocolNode.StartAsync(nodes.Id, Options() with { LoggerFactory = logger }, Token);
        logger.IsDisposed = true;
        var other = await nodes.StartAsync();
        await other.SyncWithAsync(node.Local.Address, Token);
        await AssertStreamDeliversAsync(node, other);
        await node.DisposeAsync();
        await node.Completion;
        Assert.True(logger.Thrown > 0, "nothing was logged");
    }

    [Fact]
    public async Task A_throwing_metrics_listener_does_not_affect_the_node()
    {
        await using var nodes = new LoopbackNodes();
        using var meters = new OwnMeters();
        var thrown = 0;
        using var listener = new MeterListener
        {
            InstrumentPublished = (instrument, self) =>
            {
                if (ReferenceEquals(instrument.Meter.Scope, meters))
                    self.EnableMeasurementEvents(instrument);
            },
        };
        listener.SetMeasurementEventCallback<long>((_, _, _, _) =>
        {
            Interlocked.Increment(ref thrown);
            throw new InvalidOperationException("The exporter is gone.");
        });
        listener.SetMeasurementEventCallback<double>(static (_, _, _, _) => throw new InvalidOperationException("The exporter is gone."));
        listener.Start();
        var node = await ProtocolNode.StartAsync(nodes.Id, Options() with { MeterFactory = meters }, Token);
        var other = await nodes.StartAsync();
        await other.SyncWithAsync(node.Local.Address, Token);
        await AssertStreamDeliversAsync(node, other);
        await using (var map = node.Collections.Map<string, int>("things"))
        {
            await map.When.Online().WaitAsync(Token);
            await map.SetAsync("one", 1);
            await map.SetAsync("two", 2);
            Assert.Equal(2, map.Count);
        }

        await node.DisposeAsync();
        await node.Completion;
        Assert.True(thrown > 0, "nothing was measured");
    }

    [Fact]
    public async Task A_blocking_AcceptIf_does_not_block_shutdown()
    {
        await using var nodes = new LoopbackNodes();
        var log = new ListLogger();
        var node = await ProtocolNode.StartAsync(
            nodes.Id, Options() with { LoggerFactory = log, ShutdownTimeout = TimeSpan.FromSeconds(1) }, Token);
        using var answer = new ManualResetEventSlim();
        var asked = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        node.Streams.Produce(new ProducerOptions<int>
        {
            AcceptIf = _ =>
            {
                asked.TrySetResult();
                answer.Wait(Token); // a database that does not answer
                return true;
            },
        });
        var other = await nodes.StartAsync();
        await other.SyncWithAsync(node.Local.Address, Token);
        await using var consumer = other.Streams.Consume<int>();
        await asked.Task.WaitAsync(Token);

        await node.DisposeAsync(); // would hang if it waited for AcceptIf
        await node.Completion;
        Assert.Contains(log.Lines, static line => line.Id == 1007);
        answer.Set();
    }

    [Fact, Slow]
    public async Task A_callback_can_dispose_its_node_synchronously()
    {
        await using var nodes = new LoopbackNodes();
        var node = await ProtocolNode.StartAsync(nodes.Id, Options() with { ShutdownTimeout = TimeSpan.FromSeconds(1) }, Token);
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        node.Streams.Produce(new ProducerOptions<int>
        {
            AcceptIf = _ =>
            {
#pragma warning disable xUnit1031, VSTHRD002 // the mistake that the test is about
                node.DisposeAsync().AsTask().Wait(Token);
#pragma warning restore xUnit1031, VSTHRD002
                ended.TrySetResult();
                return false;
            },
        });
        var other = await nodes.StartAsync();
        await other.SyncWithAsync(node.Local.Address, Token);
        await using var consumer = other.Streams.Consume<int>();
        await ended.Task.WaitAsync(Token);
        await node.Completion;
    }

    [Fact]
    public async Task A_node_does_not_retain_the_execution_context_of_its_creator()
    {
        await using var nodes = new LoopbackNodes();
        var other = await nodes.StartAsync();
        var handles = new List<object>();
        var request = await Task.Run(() => HandleRequestAsync(nodes, other.Local.Address, handles), Token);

        // Links that the request has opened and closed may keep it for some seconds.
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(Token);
        timeout.CancelAfter(TimeSpan.FromMinutes(2));
        while (request.IsAlive && !timeout.IsCancellationRequested)
        {
            GC.Collect();
            GC.WaitForPendingFinalizers();
            await Task.Delay(100, CancellationToken.None);
        }

        Assert.False(request.IsAlive, "something that lives as long as the node holds the context of the request");
        GC.KeepAlive(handles);
    }

    private static async Task<WeakReference> HandleRequestAsync(LoopbackNodes nodes, EndpointAddress other, List<object> handles)
    {
        Request.Value = new object();
        var node = await nodes.StartAsync();
        await node.SyncWithAsync(other, Token);
        handles.AddRange([node, node.Streams.Produce<int>(), node.Streams.Consume<int>(), node.Groups.Join(GroupKey.Generate())]);
        return new WeakReference(Request.Value);
    }

    private static NetworkOptions Options() => new() { BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] };

    private static async Task AssertStreamDeliversAsync(Network from, Network to)
    {
        await using var producer = from.Streams.Produce<int>();
        await using var consumer = to.Streams.Consume<int>();
        await producer.When.Subscribed().WaitAsync(Token);
        await producer.WriteAsync(5, Token);
        Assert.Equal(5, await consumer.ReadAsync(Token));
    }

    /// <summary>Emulates a disposed logging provider, which throws on every log call.</summary>
    private sealed class ThrowingLogger(LogLevel least) : ILoggerFactory, ILogger
    {
        private int _thrown;

        public volatile bool IsDisposed;

        public int Thrown => Volatile.Read(ref _thrown);

        public ILogger CreateLogger(string categoryName) => this;

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= least;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (!IsDisposed)
                return;
            Interlocked.Increment(ref _thrown);
            throw new ObjectDisposedException("EventLog");
        }

        public void Dispose()
        {
        }
    }

    private sealed class OwnMeters : IMeterFactory
    {
        private readonly List<Meter> _meters = [];

        public Meter Create(MeterOptions options)
        {
            options.Scope = this;
            var meter = new Meter(options);
            lock (_meters)
                _meters.Add(meter);
            return meter;
        }

        public void Dispose()
        {
            lock (_meters)
                _meters.ForEach(static meter => meter.Dispose());
        }
    }
}
