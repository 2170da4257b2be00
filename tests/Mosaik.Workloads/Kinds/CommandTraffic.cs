using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Workloads.Generation;
using Mosaik.Workloads.Running;

namespace Mosaik.Workloads.Kinds;

/// <summary>Commands and strong queries of a replicated counter.</summary>
internal sealed class CommandTraffic(string name, Choices choices, Surroundings surroundings) : ITraffic
{
    private readonly Method _method = choices.Any<Method>();
    private readonly double _queryShare = choices.Pick(0, 0.2, 0.9);

    private enum Method
    {
        ExecuteAsync,
        ExecuteOnceAsync,
        ExecuteManyAsync,
    }

    public Load Load { get; } = Load.Draw(choices, surroundings, hasKeys: false);

    public string Description => $"{_method} on a counter, with {_queryShare:0%} strong queries";

    public async Task<Application> StartAsync(Cluster cluster)
    {
        var options = new GroupOptions { RepeatableCalls = true };
        var replicas = await cluster.OpenAsync(node => node.Groups.Join(GroupKey.FromGroupName(name), static () => new Counter(), options));
        var acknowledged = 0L;
        return new(CallAsync, async () => $"counter {await QueryAsync(0)}");

        async Task<long> QueryAsync(int node) => (await replicas[node].Handle.QueryAsync(default, Consistency.Strong, new CallOptions())).Result;

        async Task<string> CallAsync(Call call)
        {
            var before = acknowledged;
            if (call.Fraction < _queryShare)
            {
                cluster.Check(await QueryAsync(call.Node) >= before, "A strong query missed an acknowledged command.");
                return "read";
            }

            var group = replicas[call.Node].Handle;
            var (value, _) = _method switch
            {
                Method.ExecuteAsync => await group.ExecuteAsync(1, new CallOptions()),
                Method.ExecuteOnceAsync => await group.ExecuteOnceAsync(1),
                _ => (await group.ExecuteManyAsync([1, 0, 0], new CallOptions()))[0],
            };
            acknowledged = Math.Max(acknowledged, value);
            return $"{value}";
        }
    }

    private sealed class Counter : IStateMachine<int, Unit, long, long>, ISnapshotable<long>
    {
        public long State { get; set; }

        public UniqueId Signature => UniqueId.From("counter");

        public long Apply(int command, in ApplyContext context) => State += command;

        public long Query(Unit query) => State;
    }
}
