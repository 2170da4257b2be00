using Mosaik.Testing;

namespace Mosaik.Simulation.Groups;

/// <summary>The world <c>write-load</c>: writes with mixed deadlines arrive at a fixed rate, first above and then below the capacity.</summary>
/// <remarks>
/// WL-1: under overload, at least 80% of the capacity succeeds. WL-2: a refusal is immediate, has no effect, and never concerns a call without a
/// token, and the other writes keep their order. WL-3: below the capacity, nothing is refused, and each call succeeds that has enough time.
/// </remarks>
internal sealed class OverloadWorld(ulong seed, RunOptions options) : NodeWorld(seed, options)
{
    private const int NodeCount = 3;

    private readonly List<Network> _nodes = [];
    private string _plan = "";

    private SimulationRandom Random => field ??= RandomOf("plan");

    protected override async Task RunAsync()
    {
        var (target, load) = ((WriteTarget)Random.NextBelow(4), new WriteLoad(Time));
        while (_nodes.Count < NodeCount)
        {
            _nodes.Add(await StartNodeAsync(NameOf(_nodes.Count), new NetworkOptions { Replicas = NodeCount }, []));
            load.Open(_nodes[^1], target);
        }

        await IntroduceAllAsync(NodeCount, i => _nodes[i]);
        await DelayAsync(TimeSpan.FromSeconds(15));
        Transports.Links.Default = WriteLoad.Link;
        load.Writers = Random.NextBelow(3) == 0 ? [0, 1, 2] : [Random.NextBelow(NodeCount)];
        var capacity = await load.MeasureCapacityAsync();
        var (factor, patience, patientPercent) = (1.5 * Math.Pow(10 / 1.5, Random.NextBelow(3) / 2.0), 1 + (Random.NextBelow(3) / 2.0), 10 * Random.NextBelow(3));
        _plan = $"{target} with a capacity of {capacity}, writers {string.Join(' ', load.Writers)}, load {factor:0.0}, patience {patience} s, {patientPercent}% patient";
        await load.OfferAsync(factor * capacity, seconds: 30, _ => ChoosePatience(patience, patientPercent));
        var goodput = load.GetGoodput(seconds: 15);
        Log($"{goodput:0} calls per second succeed: {_plan}\n{load.Summarize()}");
        Record(0, "goodput", (long)goodput);
        if (goodput < 0.8 * capacity)
            Fail("WL-1", $"only {goodput:0} calls per second succeed: {_plan}");

        await UntilAsync(() => load.Calls.TrueForAll(static call => call.Result != WriteResult.Pending), 120, "WL-1", "the backlog is finished", TimeSpan.FromSeconds(1));
        await DelayAsync(TimeSpan.FromSeconds(5));
        var calls = await load.OfferAsync(0.6 * capacity, seconds: 5, _ => ChoosePatience(patience, patientPercent));
        await DelayAsync(TimeSpan.FromSeconds(3));
        if (calls.Find(static call => call.Result == WriteResult.Refused || (call.Result != WriteResult.Succeeded && call.Patience is not < 1)) is { } failed)
            Fail("WL-3", $"{failed} below the capacity: {_plan}");
        if (load.FindViolation() is { } violation)
            Fail("WL-2", $"{violation}: {_plan}");
    }

    protected override string Describe() => _plan;

    private double? ChoosePatience(double usual, int patientPercent) => Random.NextBelow(100) switch
    {
        < 2 => null,
        < 5 => 0.03,
        var percent when percent < 5 + patientPercent => 30,
        _ => usual * (1 + (Random.NextBelow(20) / 100.0)),
    };

    internal sealed class Kind : IWorld
    {
        public string Name => "write-load";

        public int Plan => 1;

        public string Summary => "writes with mixed deadlines to a table, map, work queue or group, above and below the capacity; WL-1 to WL-3";

        public int SeedsAmongAll(int seeds) => Math.Max(1, seeds / 200);

        public RunResult Run(ulong seed, RunOptions options)
        {
            using var world = new OverloadWorld(seed, options);
            return world.Run(seed);
        }
    }
}
