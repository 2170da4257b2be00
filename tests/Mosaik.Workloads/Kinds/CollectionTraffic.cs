using Mosaik.Collections;
using Mosaik.Workloads.Generation;
using Mosaik.Workloads.Running;

namespace Mosaik.Workloads.Kinds;

/// <summary>Updates of a map, a list, or a table outside a database.</summary>
internal sealed class CollectionTraffic(string name, Choices choices, Surroundings surroundings) : ITraffic
{
    private readonly Operation _operation = choices.Pick(Operation.MapUpdate, choices.Any<Operation>(), choices.Any<Operation>());

    private enum Operation
    {
        MapUpdate,
        MapSetAndGet,
        MapGetOrAdd,
        VecPushBack,
        TableIncrement,
    }

    public Load Load { get; } = Load.Draw(choices, surroundings);

    public string Description => $"{_operation}";

    public Task<Application> StartAsync(Cluster cluster) => _operation switch
    {
        Operation.VecPushBack => StartListAsync(cluster),
        Operation.TableIncrement => StartTableAsync(cluster),
        _ => StartMapAsync(cluster),
    };

    private async Task<Application> StartMapAsync(Cluster cluster)
    {
        var replicas = await cluster.OpenAsync(node => node.Collections.Map<int, long>(name));
        return new(call => CallAsync(replicas[call.Node].Handle, call), () => Task.FromResult($"sum {replicas[0].Handle.Values.Sum()}"));
    }

    private async Task<string> CallAsync(Map<int, long> map, Call call)
    {
        if (_operation == Operation.MapUpdate)
            return $"{call.Key}={await map.UpdateAsync(call.Key, static count => count + 1)}";
        if (_operation == Operation.MapGetOrAdd)
            return $"{await map.GetOrAddAsync(call.Key, static key => (long)key)}";
        await map.SetAsync(call.Key, call.Key);
        return $"{(await map.GetAsync(call.Key)).Value}";
    }

    private async Task<Application> StartListAsync(Cluster cluster)
    {
        var replicas = await cluster.OpenAsync(node => node.Collections.Vec<int>(name));
        return new(PushAsync, () => Task.FromResult($"sum {replicas[0].Handle.Sum()}"));

        async Task<string> PushAsync(Call call)
        {
            await replicas[call.Node].Handle.PushBackAsync(call.Number);
            return "added";
        }
    }

    private async Task<Application> StartTableAsync(Cluster cluster)
    {
        var replicas = await cluster.OpenAsync(node => node.Collections.Table<int, long>(name));
        return new(IncrementAsync, () => Task.FromResult($"sum {replicas[0].Handle.Sum(static row => row.Value)}"));

        async Task<string> IncrementAsync(Call call) => await replicas[call.Node].Handle.TransactAsync(transaction =>
        {
            var count = (transaction.Find(call.Key)?.Value ?? 0) + 1;
            transaction.Set(call.Key, count);
            return $"{call.Key}={count}";
        });
    }
}
