using Mosaik.Collections;
using Mosaik.Jobs;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Outbox;

/// <summary>One run: three nodes enqueue jobs through an outbox, and query and cancel them, while their forwarders compete.</summary>
internal sealed class CancellationWorld(ulong seed, RunOptions options) : NodeWorld(seed, options)
{
    private readonly List<(Network Network, Table<int, int> Orders, WorkQueue<string> Queue)> _replicas = [];
    private readonly List<string> _expected = [], _handled = [];

    private RandomSource Script => field ??= RandomOf("script");

    protected override string Describe() => $"expected {string.Join(' ', _expected)}, handled {string.Join(' ', _handled)}";

    protected override async Task RunAsync()
    {
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(Script.Pick(2, 25)), 0);
        for (var i = 0; i < 3; i++)
        {
            var node = await StartNodeAsync(NameOf(i), new() { Replicas = 3 }, []);
            _replicas.Add((node, node.Collections.Table<int, int>("orders"), node.Jobs.WorkQueue<string>("work", new() { MaxBytes = 16_000 })));
        }

        await IntroduceAllAsync(3, i => _replicas[i].Network);
        await UntilAsync(
            () => _replicas.TrueForAll(static r => r.Orders.SharedInstance.Group.When.RosterComplete().IsMet && r.Queue.When.RosterComplete().IsMet),
            90, "the nodes recover", "all replicas are ready");
        var (_, orders, queue) = _replicas[0];
        var clients = Task.WhenAll(Enumerable.Range(0, 6).Select(i => Spawn("a client", () => RunClientAsync($"id{i}"))));
        await DelayAsync(Script.Milliseconds(0, 300));
        var fillerCount = Script.Pick(0, 70, 400);
        await orders.TransactAsync(t => Enumerable.Range(0, fillerCount).ToList().ForEach(_ => t.Enqueue(queue, "")));
        if (_replicas.Find(static r => r.Queue.Driver.Group.IsLeader).Queue is { } leader && Script.OneIn(2))
            await leader.Driver.Group.StepDownAsync();
        await ExpectAsync(clients, 120, "calls complete", "the clients end");

        await DelayAsync(TimeSpan.FromSeconds(5)); // a transaction's cancellation waits for a poll
        _ = queue.ProcessAsync(HandleAsync, new() { Concurrency = 64 });
        await UntilAsync(
            () => orders.SharedInstance.CustomStateMachine is { HasOutboxJobs: false } && queue.GetStatistics().ConsumerGroups is [{ Waiting: 0, Delayed: 0, Running: 0 }],
            90, "the outbox drains", "all jobs are completed", TimeSpan.FromSeconds(1));
        await DelayAsync(TimeSpan.FromSeconds(1));
        if (!_handled.Order(StringComparer.Ordinal).SequenceEqual(_expected.Order(StringComparer.Ordinal)))
            Fail("exactly the jobs that were not canceled run", Describe());
    }

    private Task HandleAsync(Job<string> job, CancellationToken cancellationToken)
    {
        if (job.Value.Length > 0)
            _handled.Add(job.Value);
        return Task.CompletedTask;
    }

    private async Task RunClientAsync(string id)
    {
        var (current, isKnown) = ((string?)null, false);
        for (var step = 0; step < 10; step++)
        {
            var ((_, orders, queue), value, action) = (Script.Pick(_replicas), $"{id}/{step}", Script.NextBelow(5));
            Record(0, id, action);
            if (action < 2)
            {
                await orders.TransactAsync(t => t.Enqueue(queue, value, new() { Id = id }));
                (current, isKnown) = (current ?? value, true);
            }
            else if (action == 2)
            {
                await orders.TransactAsync(t => t.Cancel(queue, id));
                current = null;
            }
            else if (action == 3)
            {
                if (await queue.CancelAsync(id) != current is not null)
                    Fail("job control sees the outbox", $"the cancellation {value} of '{current}' has the wrong result");
                current = null;
            }
            else
            {
                var status = await queue.GetStatusAsync(id);
                var actual = status is { State: JobState.Waiting } ? queue.GetValue(status) : status?.State.ToString();
                if (actual != (current ?? (isKnown ? "Canceled" : null)))
                    Fail("job control sees the outbox", $"the status {value} of '{current}' is '{actual}'");
            }

            await DelayAsync(Script.Milliseconds(0, Script.Pick(1, 1, 300)));
        }

        if (current is not null)
            _expected.Add(current);
    }

    public sealed class Kind : IWorld
    {
        public string Name => "outbox/cancel";

        public int Plan => 1;

        public string Summary => "3 complete nodes enqueue, query and cancel jobs through an outbox; a full queue and leader changes";

        public int SeedsAmongAll(int seeds) => (seeds + 29) / 30;

        public RunResult Run(ulong seed, RunOptions options)
        {
            using var world = new CancellationWorld(seed, options);
            return world.Run(seed);
        }
    }
}
