using Mosaik.Workloads.Generation;
using Mosaik.Workloads.Running;

namespace Mosaik.Workloads.Kinds;

/// <summary>Calls on a single table of the database, which compete with the transactions on the first set of tables.</summary>
internal sealed class RowTraffic(int position, Choices choices, Surroundings surroundings) : ITraffic
{
    private readonly Operation _operation = choices.Any<Operation>();

    private enum Operation
    {
        SetNewOrder,
        TryAddNewOrder,
        OverwriteNote,
        GetCounter,
        IncrementCounter,
        CompareAndSetOwnNote,
    }

    public Load Load { get; } = Load.Draw(choices, surroundings);

    public string Description => $"in table set 1, the table's own method for {_operation}";

    public async Task<Application> StartAsync(Cluster cluster)
    {
        var replicas = await cluster.OpenStoreAsync();
        var first = replicas[0].Handle;
        return new(call => CallAsync(replicas[call.Node].Handle.Sets[0], call), async () => first.Sets[0].Describe(await first.GetSnapshotAsync()));
    }

    private async Task<string> CallAsync(TableSet tables, Call call)
    {
        var id = TableSet.IdOf(position, call.Number);
        switch (_operation)
        {
            case Operation.SetNewOrder:
                await tables.Orders.SetAsync(id, new Order("open", call.Key));
                return "set";
            case Operation.TryAddNewOrder:
                return $"{await tables.Orders.TryAddAsync(id, new Order("open", call.Key))}";
            case Operation.OverwriteNote:
                await tables.Notes.SetAsync(call.Key, id);
                return "set";
            case Operation.GetCounter:
                await tables.Counters.GetAsync(call.Key);
                return "read";
            case Operation.IncrementCounter:
                await tables.Counters.TransactAsync(transaction => transaction.Set(call.Key, (transaction.Find(call.Key)?.Value ?? 0) + 1));
                return "committed";
            default:
                return $"{await tables.Notes.CompareAndSetAsync(id, await tables.Notes.SetAsync(id, 0), 1) is not null}";
        }
    }
}
