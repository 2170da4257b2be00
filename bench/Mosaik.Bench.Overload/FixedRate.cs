using System.Runtime.InteropServices;
using Mosaik.Collections;
using Mosaik.Functions;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Bench.Overload;

/// <summary>
/// Offers calls to three simulated nodes at a fixed rate, whatever has become of earlier calls. The links limit the writes, and the handlers'
/// concurrency limits the function, each to about <see cref="Capacity"/> calls per second.
/// </summary>
internal sealed class FixedRate
{
    public const int Capacity = 60;

    private const int NodeCount = 3, Keys = 100, TicksPerSecond = 100;

    private static readonly string Value = new('x', 16_000);
    private static readonly FunctionDefinition<int, int> Work = new("work");

    private int _succeeded, _refused, _failed, _pending, _maxPending;

    public static string[] Workloads { get; } = ["Function calls", "Database writes", "Group commands", "Enqueuing"];

    /// <summary>Returns the calls per second after the warm-up, during which the queues fill.</summary>
    public static Result Measure(string workload, int callsPerSecond, int warmUpSeconds, int seconds)
    {
        using var world = new SimulatedWorld(seed: 1);
        Result result = default;
        world.Run(async () => result = await new FixedRate().MeasureAsync(world, workload, callsPerSecond, warmUpSeconds, seconds));
        return result;
    }

    private static Func<int, Task> Open(SimulatedWorld world, string workload, Network node)
    {
        switch (workload)
        {
            case "Function calls":
                node.Functions.Serve(Work, HandleAsync, new() { MaxConcurrentCalls = 10 });
                var caller = node.Functions.Caller(Work);
                return async number => await caller.CallAsync(number);
            case "Database writes":
                var shop = node.Collections.Database("shop", static schema => new Shop(schema));
                return async number => await shop.Rows.SetAsync(number % Keys, Value);
            case "Group commands":
                var group = node.Groups.Join(GroupKey.FromSecret("overload"), static () => new Counter());
                return async _ => await group.ExecuteAsync(Value);
            default:
                var queue = node.Jobs.WorkQueue<string>("jobs");
                _ = queue.ProcessAsync(static async (_, _) => { });
                return async _ => await queue.EnqueueAsync(Value);
        }

        async ValueTask<int> HandleAsync(int number, CallContext call)
        {
            await Task.Delay(TimeSpan.FromSeconds(0.5), world.Time, call.CancellationToken);
            return number;
        }
    }

    private async Task<Result> MeasureAsync(SimulatedWorld world, string workload, int callsPerSecond, int warmUpSeconds, int seconds)
    {
        List<Func<int, Task>> nodes = [];
        while (nodes.Count < NodeCount)
            nodes.Add(Open(world, workload, await world.StartAsync("shop", new() { RustCompatible = true, Replicas = NodeCount, ResourceProbe = new FixedHeap(48) })));
        await world.DelayAsync(TimeSpan.FromSeconds(15));
        world.Links.Default = world.Links.Default with { Bandwidth = 1_000_000 };
        for (int tick = 0, sent = 0; tick < (warmUpSeconds + seconds) * TicksPerSecond; tick++)
        {
            if (tick == warmUpSeconds * TicksPerSecond)
                _succeeded = _refused = _failed = 0;
            for (; sent < callsPerSecond * tick / TicksPerSecond; sent++)
                _ = CountAsync(nodes[sent % NodeCount](sent));
            await world.DelayAsync(TimeSpan.FromSeconds(1) / TicksPerSecond);
        }

        return new(_succeeded / (double)seconds, _refused / (double)seconds, _failed / (double)seconds, _maxPending);
    }

    private async Task CountAsync(Task call)
    {
        _maxPending = Math.Max(_maxPending, ++_pending);
        await call.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _pending--;
        if (call.IsCompletedSuccessfully)
            _succeeded++;
        else if (call.Exception?.InnerException is MosaikException { IsTransient: true, IsSafeToRepeat: true })
            _refused++;
        else
            _failed++;
    }

    /// <param name="Succeeded">The successful calls per second.</param>
    /// <param name="Refused">The calls per second that had no effect, and can be repeated.</param>
    /// <param name="Failed">The calls per second that failed in any other way.</param>
    /// <param name="MaxPending">The largest number of unfinished calls.</param>
    [StructLayout(LayoutKind.Auto)]
    internal readonly record struct Result(double Succeeded, double Refused, double Failed, int MaxPending);

    internal sealed class Shop(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, string> Rows { get; } = schema.Table<int, string>("rows");
    }

    private sealed class Counter : IStateMachine<string, Unit, long>, ISnapshotable<long>
    {
        public long State { get; set; }

        public UniqueId Signature => UniqueId.From("overload counter");

        public void Apply(string command, in ApplyContext context) => State++;

        public long Query(Unit query) => State;
    }
}
