using System.Diagnostics;
using Mosaik.Diagnostics;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Tests.Groups;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Diagnostics;

/// <summary>The spans of calls, and of their execution on the members.</summary>
public sealed class TracingTests : IDisposable
{
    private static readonly ActivitySource Callers = new("Mosaik.Tests.Callers");

    private readonly GroupWorld _world = new(seed: 4015);
    private readonly List<Activity> _ended = [];
    private readonly ActivityListener _listener;

    public TracingTests()
    {
        var network = _world.Discovery.Id.ToString("S", null);
        _listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name is "Mosaik" or "Mosaik.Tests.Callers",

            // Calls of other tests are not recorded, because their nodes would then exchange trace contexts.
            Sample = static (ref span) => span.Source.Name == Callers.Name || span.Parent.TraceFlags.HasFlag(ActivityTraceFlags.Recorded)
                ? ActivitySamplingResult.AllDataAndRecorded
                : ActivitySamplingResult.AllData,
            ActivityStopped = span =>
            {
                // Worlds of other tests are traced too while this one runs.
                lock (_ended)
                {
                    if ((string?)span.GetTagItem("mosaik.network") == network || span.OperationName is "commit" or "call traced")
                        _ended.Add(span);
                }
            },
        };
        ActivitySource.AddActivityListener(_listener);
    }

    public void Dispose()
    {
        _listener.Dispose();
        _world.Dispose();
    }

    [Fact]
    public void The_span_of_a_function_has_the_stable_rpc_attributes() => _world.Run(async () =>
    {
        var (node, echo) = (await _world.StartAsync(), new Mosaik.Functions.FunctionDefinition<int, int>("traced"));
        node.Functions.Serve(echo, static (number, _) => number);
        await node.Functions.Caller(echo).CallAsync(1);

        var call = Assert.Single(Ended("call traced"));
        Assert.Equal(("mosaik", "traced"), (call.GetTagItem("rpc.system.name"), call.GetTagItem("rpc.method")));
    });

    [Fact]
    public void A_command_is_followed_from_the_caller_to_all_members() => _world.Run(async () =>
    {
        var (nodes, groups) = await _world.ClusterAsync(3);
        using var request = Callers.StartActivity("request")!; // there is a listener
        var execution = groups[2].ExecuteAsync(GroupWorld.Increment(1));
        Assert.Same(request, Activity.Current);
        var index = (long)(await execution).Value;
        Assert.Same(request, Activity.Current);
        await _world.UntilAsync(() => Applied(index).Length == 3, 5, "all have applied it, and know whose it is");

        var call = Assert.Single(Ended("execute Counter"));
        Assert.Equal((request.SpanId, request.TraceId, ActivityKind.Client), (call.ParentSpanId, call.TraceId, call.Kind));
        Assert.Equal((groups[2].Id.ToString("S", null), 1, index, index), (
            call.GetTagItem("mosaik.group"), call.GetTagItem("mosaik.commands"), call.GetTagItem("mosaik.index.first"), call.GetTagItem("mosaik.index.last")));
        Assert.Single(Ended("commit"), s => s.ParentSpanId == call.SpanId);

        // One trace on all members.
        Assert.All(Applied(index), s => Assert.Equal(
            (call.TraceId, call.SpanId, call.GetTagItem("mosaik.term")), (s.TraceId, s.ParentSpanId, s.GetTagItem("mosaik.term"))));
        Assert.Equal(
            nodes.Select(n => (n.Local.Id.ToString("S", null), n == nodes[0])).Order(),
            Applied(index).Select(s => ((string)s.GetTagItem("mosaik.node")!, (bool)s.GetTagItem("mosaik.leader")!)).Order()); // both are always there

        // No span is emitted twice.
        await _world.DelayAsync(30);
        Assert.Equal(3, Applied(index).Length);
    });

    /// <summary>
    /// This happens in a loop that a web request has started. Otherwise each span would be a child of the previous one, and keep it alive.
    /// </summary>
    [Fact]
    public void A_caller_whose_span_has_ended_keeps_it_as_the_current_one()
    {
        var request = Callers.StartActivity("request")!; // there is a listener
        var loop = ExecutionContext.Capture()!; // the flow is not suppressed
        request.Stop();
        ExecutionContext.Run(
            loop,
            _ =>
            {
                var span = Tracing.StartSpan("publish", ActivityKind.Producer)!;
                Assert.Same(request, Activity.Current);
                Tracing.StopSpan(span);
                Assert.Same(request, Activity.Current);
                Tracing.RecordSpan("commit", default, Tracing.Now, Tracing.Now);
                Assert.Same(request, Activity.Current);
            },
            null);
    }

    [Fact]
    public void Commands_that_are_fed_are_followed_too() => _world.Run(async () =>
    {
        var (_, groups) = await _world.ClusterAsync(3);
        using var request = Callers.StartActivity("request")!; // there is a listener
        await groups[1].FeedAsync(GroupWorld.Increment(1));
        await _world.UntilAsync(() => Ended("apply Counter").Length == 3, 5, "all have applied it, and know whose it is");
        var call = Assert.Single(Ended("feed Counter"));
        Assert.All(Ended("apply Counter"), s => Assert.Equal((request.TraceId, call.SpanId), (s.TraceId, s.ParentSpanId)));
    });

    [Fact]
    public void A_command_without_a_shared_trace_context_starts_a_new_trace() => _world.Run(async () =>
    {
        // One node does not share trace contexts.
        var silent = await _world.Discovery.StartAsync(configure: o => o with { Groups = o.Groups with { SharesTraces = false } });
        Network[] nodes = [silent, .. await _world.StartManyAsync(2)];
        var groups = nodes.Select(n => GroupWorld.Join(n)).ToArray();
        await _world.DiscoverAsync(nodes);
        foreach (var group in groups)
            await _world.WithinAsync(group.When.Online().WaitAsync(), 60);
        using var request = Callers.StartActivity("request")!; // there is a listener
        var shared = (long)(await groups[1].ExecuteAsync(GroupWorld.Increment(1))).Value;
        var unshared = (long)(await groups[0].ExecuteAsync(GroupWorld.Increment(1))).Value;
        await _world.UntilAsync(() => Applied(shared).Length == 3 && Applied(unshared).Length == 3, 30, "all spans are there");
        Assert.Equal([false, true, true], IsInTrace(shared));
        Assert.Equal([true, false, false], IsInTrace(unshared));

        IEnumerable<bool> IsInTrace(long index) =>
            nodes.Select(n => Applied(index).Single(s => Equals(s.GetTagItem("mosaik.node"), n.Local.Id.ToString("S", null))).TraceId == request.TraceId);
    });

    [Fact]
    public void A_node_sends_its_trace_context_before_it_leaves() => _world.Run(async () =>
    {
        var (nodes, groups) = await _world.ClusterAsync(3);
        using var request = Callers.StartActivity("request")!; // there is a listener
        var index = (long)(await groups[2].ExecuteAsync(GroupWorld.Increment(1))).Value;
        await nodes[2].DisposeAsync();
        await _world.UntilAsync(() => Applied(index).Length == 3, 15, "all spans are there");
        Assert.All(Applied(index), s => Assert.Equal(request.TraceId, s.TraceId));
    });

    [Fact]
    public void A_peer_that_rejects_trace_contexts_is_retried_only_periodically() => _world.Run(async () =>
    {
        const int TracesNotTaken = 4047;
        var log = new ListLogger();
        var silent = await _world.Discovery.StartAsync(configure: o => o with { Groups = o.Groups with { SharesTraces = false } });
        Network[] nodes = [silent, await _world.StartAsync(log: log)];
        var groups = nodes.Select(n => GroupWorld.Join(n)).ToArray();
        await _world.DiscoverAsync(nodes);
        foreach (var group in groups)
            await _world.WithinAsync(group.When.Online().WaitAsync(), 60);
        using var request = Callers.StartActivity("request")!; // there is a listener
        for (var second = 0; second < 65; second++)
        {
            await groups[1].ExecuteAsync(GroupWorld.Increment(1));
            await _world.DelayAsync(1);
        }

        // At once, after 30 s and after 60 s.
        Assert.Equal(3, log.Lines.Count(static line => line.Id == TracesNotTaken));
    });

    [Fact]
    public void A_malformed_trace_message_closes_the_link() => _world.Run(async () =>
    {
        var (nodes, _) = await _world.ClusterAsync(2);
        var link = await nodes[0].Local.OpenLinkAsync(WireProtocol.Traces, nodes[1].Local.Address, nodes[0].Local.Termination, default);
        await using var closing = link;
        await link.SendRawAsync(new byte[] { 1, 2, 3 });
        var ended = await Assert.ThrowsAsync<LinkException>(async () => await link.ReceiveAsync());
        Assert.Equal(CloseCode.ProtocolViolation, ended.RemoteCode);
    });

    [Fact]
    public void A_failed_command_has_an_error_span() => _world.Run(async () =>
    {
        var (_, groups) = await _world.ClusterAsync(1);
        var waiting = groups[0].ExecuteAsync(GroupWorld.Increment(1), new CancellationToken(canceled: true));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await waiting);
        var call = Assert.Single(Ended("execute Counter"));
        Assert.Equal(ActivityStatusCode.Error, call.Status);
        Assert.NotNull(call.GetTagItem("error.type"));
    });

    [Fact]
    public void A_publish_span_is_a_child_of_the_callers_span() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        var producer = nodes[0].Streams.Produce<string>();
        var consumer = nodes[1].Streams.Consume<string>();
        await _world.DiscoverAsync(nodes);
        using var request = Callers.StartActivity("request")!; // there is a listener
        await producer.WriteAsync("waits until somebody listens");
        Assert.Equal(Mosaik.Streams.SendResult.Accepted, producer.TrySend("at once"));
        Assert.Same(request, Activity.Current);
        await consumer.ReadAsync();
        var published = Ended("publish String");
        Assert.Equal(2, published.Length);
        Assert.All(published, s => Assert.Equal((request.SpanId, ActivityKind.Producer), (s.ParentSpanId, s.Kind)));
        Assert.Equal(ActivityKind.Consumer, Assert.Single(Ended("consume String")).Kind);
        Assert.Same(request, Activity.Current);
    });

    [Fact]
    public void A_broadcast_shows_its_message_type_in_spans_and_status_counters() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        await using var sender = nodes[0].Streams.Broadcast<Guid>("ids");
        await using var listener = nodes[1].Streams.Broadcast<Guid>("ids");
        await _world.DiscoverAsync(nodes);
        await sender.WaitForListenersAsync(1);
        await sender.SendAsync(Guid.AllBitsSet);
        Assert.Equal(Guid.AllBitsSet, (await listener.FirstAsync()).Datum);
        Assert.Single(Ended("publish Guid"));
        Assert.NotEmpty(Ended("consume Guid"));
        Assert.Equal([(true, typeof(Guid)), (false, typeof(Guid))], nodes[0].Streams.GetCounters().Select(static c => (c.IsProducer, c.MessageType)));
    });

    [Fact]
    public void A_listener_that_throws_harms_nobody()
    {
        using var broken = new ActivityListener
        {
            ShouldListenTo = static source => source.Name == MosaikDiagnostics.Name,
            Sample = (ref _) => throw new FormatException("a broken listener"),
        };
        _world.Run(async () =>
        {
            var (_, groups) = await _world.ClusterAsync(1);
            ActivitySource.AddActivityListener(broken);
            Assert.True((await groups[0].ExecuteAsync(GroupWorld.Increment(1))).Value > 0);
            Assert.True(groups[0].IsOnline);
        });
    }

    private Activity[] Applied(long index) =>
        [.. Ended("apply Counter").Where(s => (long)s.GetTagItem("mosaik.index.first")! <= index && index <= (long)s.GetTagItem("mosaik.index.last")!)]; // always there

    private Activity[] Ended(string name)
    {
        lock (_ended)
            return [.. _ended.Where(s => s.OperationName == name)];
    }
}
