using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Quic;
using Mosaik.Quotas.Driver;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Outbox;

/// <summary>One run: a table, its outbox and a pipeline of three queues share a full quota. Then the workers start.</summary>
internal sealed class BacklogWorld(ulong seed, RunOptions options) : NodeWorld(seed, options)
{
    private const int QuotaBytes = 1 << 20, Stages = 3;

    private readonly List<Replica> _replicas = [];
    private readonly HashSet<int> _unfinished = [];
    private string _plan = "";
    private int _lastId;

    private RandomSource Script => field ??= RandomOf("script");

    protected override string Describe() => _plan + string.Concat(_replicas.Select(static r =>
        $"\n{r.Budget.Memory}, disk {r.Budget.Disk}, queues {string.Join(' ', r.Queues.Select(static queue => queue.GetStatistics().Bytes))}"));

    protected override async Task RunAsync()
    {
        var (count, isDisk) = (Script.Pick(1, 3), Script.OneIn(4));
        int[] sizes = [.. Enumerable.Range(0, Stages).Select(_ => Script.Pick(4000, 8000, 16_000))];
        bool[] usesOutbox = [.. sizes.Select(_ => Script.OneIn(3))];
        _plan = $"sizes {string.Join(' ', sizes)}, outbox {string.Join(' ', usesOutbox)}";
        for (var i = 0; i < count; i++)
            await StartAsync(i, count, isDisk);
        await IntroduceAllAsync(count, i => _replicas[i].Network);
        await UntilAsync(() => _replicas.TrueForAll(static r => r.Network.CheckReadiness().IsReady), 90, "the nodes recover", "all replicas are ready");

        // Each queue gets a random share, and the table takes the rest.
        foreach (var stage in Script.Shuffled([0, 1, 2]))
        {
            await FillAsync(QuotaBytes / 100 * Script.Pick(0, 2, 10, 30, 60) / sizes[stage], async (replica, id) =>
            {
                await PublishAsync(replica, stage, id);
                _unfinished.Add(id);
            });
        }

        await FillAsync(int.MaxValue, async (replica, id) => await replica.Rows.SetAsync(-id, new string('r', 8000)));
        var worker = new WorkerOptions { Concurrency = Script.Pick(1, 8) };
        foreach (var stage in Script.Shuffled([0, 1, 2]))
        {
            foreach (var replica in _replicas)
                _ = replica.Queues[stage].ProcessAsync((job, _) => HandleAsync(replica, stage, job.Value.Id), worker);
            await DelayAsync(Script.Milliseconds(0, 8000));
        }

        await UntilAsync(() => _unfinished.Count == 0, 600, "a backlog at the quota drains", "all jobs are finished", TimeSpan.FromSeconds(1));

        async Task PublishAsync(Replica replica, int stage, int id)
        {
            var item = new Item(id, new string('j', sizes[stage]));
            if (usesOutbox[stage])
                await replica.Rows.TransactAsync(t => t.Enqueue(replica.Queues[stage], item));
            else
                await replica.Queues[stage].EnqueueAsync(item);
        }

        async Task HandleAsync(Replica replica, int stage, int id)
        {
            if ((isDisk ? replica.Budget.Disk : replica.Budget.Memory) is { Percent: > 130 } usage)
                Fail("handlers stay within their reserve", $"{usage}");
            await (stage + 1 < Stages ? PublishAsync(replica, stage + 1, id) : replica.Rows.SetAsync(id, new string('r', 2000)).AsTask());
            if (stage + 1 == Stages && _unfinished.Remove(id))
                Record(0, "finishes", id);
        }
    }

    private async Task FillAsync(int maxWrites, Func<Replica, int, Task> write)
    {
        for (var (writes, refusals) = (0, 0); writes < maxWrites && refusals < 3; writes++)
        {
            try
            {
                await write(Script.Pick(_replicas), ++_lastId);
            }
            catch (QuotaExceededException)
            {
                refusals++;
                await DelayAsync(TimeSpan.FromSeconds(1));
            }
        }
    }

    private async Task StartAsync(int index, int count, bool isDisk)
    {
        var settings = new NetworkOptions { Replicas = count, MemoryQuota = "1MiB" };
        if (isDisk)
            settings = settings with { MemoryQuota = null, DiskQuota = "6MiB", Disk = new NodeDisk(this, index, 2).Mount(isEmpty: true, Time) };
        var network = await StartNodeAsync(NameOf(index), settings, []);
        _replicas.Add(new(
            network, network.Collections.Table<int, string>("rows"), [.. Enumerable.Range(0, Stages).Select(i => network.Jobs.WorkQueue<Item>($"q{i}"))]));
    }

    public sealed class Kind : IWorld
    {
        public string Name => "jobs/quota";

        public int Plan => 1;

        public string Summary => "a table, its outbox and a pipeline of queues share a full memory or disk quota; handlers enqueue and write rows";

        public int SeedsAmongAll(int seeds) => (seeds + 59) / 60;

        public RunResult Run(ulong seed, RunOptions options)
        {
            using var world = new BacklogWorld(seed, options);
            return world.Run(seed);
        }
    }

    public sealed record Item(int Id, string Padding);

    private sealed record Replica(Network Network, Table<int, string> Rows, WorkQueue<Item>[] Queues)
    {
        public NodeBudget Budget => Network.Groups.Context.Budget;
    }
}
