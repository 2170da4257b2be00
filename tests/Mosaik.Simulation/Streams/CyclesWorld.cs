using Mosaik.Discovery;
using Mosaik.Simulation.Deployments;
using Mosaik.Streams;
using Mosaik.Testing;

namespace Mosaik.Simulation.Streams;

/// <summary>
/// The <c>streams/cycles</c> simulation: an import fills a pipeline of handlers and reading loops, which is often a cycle, while stages and an
/// archive stall. All lag policies and timeouts have their defaults.
/// </summary>
/// <remarks>
/// CY-1: each message passes all its stages exactly once, or a write on a cycle that multiplies its messages fails with an error that names the streams.
/// CY-2: no other write fails. CY-3: the archive receives every message of the first stream in order, also those that wait when the producers are
/// disposed. CY-4: without a cycle, no write exceeds a buffer, except by the few trials for a consumer on the writer's node.
/// It does not apply if loops hide their marks, because trials then pass on the pace of those loops.
/// </remarks>
internal sealed class CyclesWorld(ulong seed, RunOptions options) : NodeWorld(seed, options)
{
    private const int NodeCount = 4, OrderCount = 250, QueueSize = 4, MaxTrialWrites = 100;
    private static readonly byte[] Padding = new byte[3000];

    private readonly List<Network> _nodes = [];
    private readonly List<Producer<Step>> _producers = [];
    private readonly HashSet<(int Order, int Hop)> _handled = [];
    private readonly Dictionary<int, int> _writtenCounts = [], _archivedCounts = []; // of the first stream, by node
    private readonly HashSet<int> _nodesWithConsumers = [];
    private int _stageCount, _hopCount, _bufferSize;
    private bool _isCycle, _multiplies, _hasFailedOnCycle, _hasHiddenMark;

    private SimulationRandom Random => field ??= RandomOf("plan");

    private SimulationRandom Marks => field ??= RandomOf("marks");

    protected override string Describe() =>
        $"{_stageCount} stages, {_hopCount} hops, buffer {_bufferSize}, cycle: {_isCycle}, multiplies: {_multiplies}, {_handled.Count} steps handled. "
        + string.Join(' ', _producers.Select(static producer => producer.WaitReason));

    protected override DiscoveryOptions ConfigureDiscovery(DiscoveryOptions defaults, DiscoveryOptions requested) =>
        defaults with { BootstrapPeers = [.. _nodes.Select(static node => node.Local.Address)] };

    protected override async Task RunAsync()
    {
        (_stageCount, _bufferSize, _isCycle) = (Random.Pick(1, 2, 3), Random.Pick(4, 8), !Random.OneIn(3));
        (_hopCount, _multiplies) = (_stageCount * (_isCycle ? 2 : 1), _isCycle && Random.OneIn(4));
        Transports.StreamWindow = Random.Pick(8_000, 64_000);
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(Random.Pick(1, 10, 60)), loss: 0);
        for (var i = 0; i < NodeCount; i++)
            _nodes.Add(await StartNodeAsync($"n{i}", new NetworkOptions(), []));
        for (var stage = 0; stage < _stageCount; stage++)
            StartStage(stage);
        var importer = Random.Pick(0, 1, 2, 3);
        var first = Produce(importer, stage: 0);
        var archivist = Random.Pick(0, 1, 2, 3);
        _nodesWithConsumers.Add(archivist);
        var archive = _nodes[archivist].Streams.Consume(GetName(stage: 0), new ConsumerOptions<Step> { QueueSize = QueueSize, IncludeOwnNode = true });
        _ = Spawn("the archive", () => ArchiveAsync(archive));
        await DelayAsync(TimeSpan.FromSeconds(6));

        var import = Spawn("the import", async () =>
        {
            for (var order = 0; order < OrderCount && !_hasFailedOnCycle; order++)
                await WriteAsync(first, importer, stage: 0, new(order, Hop: 0, importer, Padding));
        });
        await UntilAsync(() => _multiplies ? _hasFailedOnCycle : _handled.Count == OrderCount * _hopCount, 900, "CY-1", "the pipeline has finished or failed");
        await ExpectAsync(import, 900, "CY-1", "the import has ended");
        if (_multiplies)
            await DelayAsync(TimeSpan.FromSeconds(300)); // the stages finish their last writes
        await ExpectAsync(Task.WhenAll(_producers.Select(static producer => producer.DisposeAsync().AsTask())), 900, "CY-3", "the producers are disposed");
        await UntilAsync(() => _writtenCounts.All(pair => _archivedCounts.GetValueOrDefault(pair.Key) == pair.Value), 900, "CY-3", "the archive has every message");

        IsStopping = true;
        await Task.WhenAll(_nodes.Select(static node => node.DisposeAsync().AsTask()));
        await CheckNothingIsLeftAsync();
    }

    private static string GetName(int stage) => $"stage{stage}";

    private Producer<Step> Produce(int node, int stage)
    {
        _producers.Add(_nodes[node].Streams.Produce(GetName(stage), new ProducerOptions<Step> { BufferSize = _bufferSize }));
        return _producers[^1];
    }

    private void StartStage(int stage)
    {
        var (isShared, firstNode, next) = (Random.OneIn(2), Random.Pick(0, 1, 2, 3), (stage + 1) % _stageCount);
        var reading = new ConsumerOptions<Step> { QueueSize = QueueSize, IncludeOwnNode = true };
        foreach (var node in Enumerable.Range(firstNode, isShared ? Random.Pick(1, 2, 3) : 1).Select(static node => node % NodeCount))
        {
            var hidesMark = !isShared && !_multiplies && Marks.OneIn(3); // only a marked write can fail
            _hasHiddenMark |= hidesMark;
            if (!isShared)
                _nodesWithConsumers.Add(node);
            var producer = _isCycle || next > 0 ? Produce(node, next) : null;
            var sharing = new SharedSubscriptionOptions<Step>
            {
                Name = "service",
                Key = stage % 2 == 0 ? static step => step.Order : null,
                Concurrency = Random.Pick(1, 3),
                Consumer = reading,
            };
            _ = isShared
                ? _nodes[node].Streams.ProcessAsync<Step>(GetName(stage), (message, _) => HandleAsync(message.Value), sharing)
                : Spawn("a loop", async () =>
                {
                    var steps = _nodes[node].Streams.Consume(GetName(stage), reading);
                    await foreach (var step in hidesMark ? steps.Where(static _ => true) : steps)
                        await HandleAsync(step);
                });

            async Task HandleAsync(Step step)
            {
                Record(node, "handles", (step.Order * 10L) + step.Hop);
                await WorkAsync(stallChance: 500, Random.Pick(8, 40));
                for (var i = 0; i < (_multiplies ? 2 : 1) && (_multiplies ? !_hasFailedOnCycle : step.Hop + 1 < _hopCount); i++)
                    await WriteAsync(producer!, node, next, step with { Hop = step.Hop + 1, Writer = node }); // only a last stage has no producer
                if (!_handled.Add((step.Order, step.Hop)) && !_multiplies)
                    Fail("CY-1", $"hop {step.Hop} of order {step.Order} was handled twice");
            }
        }
    }

    private async Task WriteAsync(Producer<Step> producer, int node, int stage, Step step)
    {
        try
        {
            await producer.WriteAsync(step);
            if (stage == 0)
                _writtenCounts[node] = _writtenCounts.GetValueOrDefault(node) + 1;
            var limit = _bufferSize + (_nodesWithConsumers.Contains(node) ? MaxTrialWrites : 0);
            if (!_isCycle && !_hasHiddenMark && _nodes[node].Streams.GetConsumerLags(producer.StreamId).Any(lag => lag.BacklogCount > limit))
                Fail("CY-4", $"n{node} has exceeded the buffer of stage {stage} without a cycle");
        }
        catch (StreamCycleException error)
        {
            _hasFailedOnCycle = true;
            if (!_multiplies || step.Hop == 0 || !error.Message.Contains(" -> ", StringComparison.Ordinal))
                Fail("CY-2", $"a write of n{node} has failed: {error.Message}");
        }
    }

    private async Task ArchiveAsync(Consumer<Step> archive)
    {
        var (nextOrder, pause) = (0, Random.Pick(0, 0, 0.1));
        await foreach (var step in archive)
        {
            _archivedCounts[step.Writer] = _archivedCounts.GetValueOrDefault(step.Writer) + 1;
            if (step.Hop == 0 && step.Order != nextOrder++)
                Fail("CY-3", $"the archive has received order {step.Order} instead of {nextOrder - 1}");
            await WorkAsync(stallChance: 300, stallSeconds: 8);
            await DelayAsync(TimeSpan.FromSeconds(pause));
        }
    }

    private Task WorkAsync(int stallChance, double stallSeconds)
    {
        var stalls = Random.OneIn(stallChance) && !_hasFailedOnCycle && !IsStopping;
        if (stalls)
            Faults.Count(FaultKind.SlowReader);
        return DelayAsync(TimeSpan.FromSeconds(stalls ? stallSeconds : Random.Pick(0, 0.002)));
    }

    internal sealed record Step(int Order, int Hop, int Writer, byte[] Padding);

    internal sealed class Kind : IWorld
    {
        public string Name => "streams/cycles";

        public int Plan => 1;

        public string Summary => "pipelines and cycles of handlers and loops, with stalled consumers, whole nodes; CY-1 to CY-4, RE-1";

        public int SeedsAmongAll(int seeds) => Math.Max(1, seeds / 10);

        public RunResult Run(ulong seed, RunOptions options)
        {
            using var world = new CyclesWorld(seed, options);
            return world.Run(seed);
        }
    }
}
