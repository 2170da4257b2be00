using Mosaik.Collections;
using Mosaik.Jobs;
using Mosaik.Workloads.Generation;
using Mosaik.Workloads.Running;

namespace Mosaik.Workloads.Kinds;

/// <summary>A transaction of one to three generated steps.</summary>
internal sealed class TransactionTraffic(int position, Choices choices, Surroundings surroundings) : ITraffic
{
    private readonly int _set = choices.Pick(0, position);
    private readonly Ending _ending = choices.Chance(0.6) ? Ending.Commit : choices.Any<Ending>();
    private readonly TransactionStep[] _steps =
    [
        .. Enumerable.Range(0, choices.Pick(1, 2, 2, 3))
            .Select(i => choices.Pick<TransactionStep>(i == 0 && choices.Chance(0.7) ? TransactionStep.Common : TransactionStep.All)).Distinct(),
    ];

    private enum Ending
    {
        Commit,
        ReturnRange,
        ThrowSometimes,
        ThrowWhenSoldOut,
        WriteNothingWhenSoldOut,
    }

    public Load Load { get; } = Load.Draw(choices, surroundings);

    public string Description => $"in table set {_set + 1}, {string.Join("; ", _steps.Select(static step => step.Description))}; {_ending}";

    public async Task<Application> StartAsync(Cluster cluster)
    {
        var replicas = await cluster.OpenStoreAsync();
        WorkQueue<long>[] queues = Needs(Prerequisite.Queue) ? [.. replicas.Select(static replica => replica.Node.Jobs.WorkQueue<long>("outbox"))] : [];
        foreach (var queue in queues)
            await queue.When.Online();
        var first = replicas[0].Handle;
        await first.TransactAsync(transaction => Fill(transaction, first.Sets[_set]));
        return new(CallAsync, async () => first.Sets[_set].Describe(await first.GetSnapshotAsync()));

        Task<string> CallAsync(Call call) => TransactAsync(
            replicas[call.Node].Handle,
            call,
            new(call.Key, (call.Key + 1) % Load.Keys, TableSet.IdOf(position, call.Number), cluster.Time.GetUtcNow(), () => queues[call.Node]));
    }

    private bool Needs(Prerequisite prerequisite) => _steps.Any(step => step.Needs == prerequisite);

    private long StockOf(int key) => -TableSet.IdOf(position, key);

    private void Fill(DatabaseTransaction transaction, TableSet tables)
    {
        for (var key = 0; key < Load.Keys; key++)
        {
            transaction.Set(tables.Counters, key, 0);
            transaction.Set(tables.Notes, StockOf(key), 1 + (Load.Calls.Count / Load.Keys / 3));
        }

        foreach (var call in Load.Calls)
        {
            var id = TableSet.IdOf(position, call.Number);
            if (Needs(Prerequisite.Orders))
                transaction.Set(tables.Orders, -id, new Order("open", call.Key));
            if (Needs(Prerequisite.Lines))
                transaction.Set(tables.Lines, (id, 0), 0);
        }
    }

    private async Task<string> TransactAsync(Store store, Call call, StepInput input)
    {
        var tables = store.Sets[_set];
        if (_ending == Ending.ReturnRange)
        {
            var range = await store.TransactAsync(transaction =>
            {
                Run(transaction, tables, call, input);
                return transaction.Range(tables.Counters, call.Key, call.Key + 1, limit: 1);
            });
            return $"range from {range.First().Key}";
        }

        try
        {
            return await store.TransactAsync(transaction => Run(transaction, tables, call, input));
        }
        catch (InvalidDataException refusal)
        {
            return refusal.Message;
        }
    }

    private string Run(DatabaseTransaction transaction, TableSet tables, Call call, StepInput input)
    {
        var answer = "committed";
        if (_ending is Ending.ThrowWhenSoldOut or Ending.WriteNothingWhenSoldOut)
        {
            if (!transaction.TryGetValue(tables.Notes, StockOf(call.Key), out var stock) || stock == 0)
                return _ending == Ending.ThrowWhenSoldOut ? throw new InvalidDataException("sold out") : "sold out";
            transaction.Set(tables.Notes, StockOf(call.Key), stock - 1);
            answer = $"piece {stock} of {call.Key}";
        }

        foreach (var step in _steps)
            step.Run(transaction, tables, input);
        return _ending == Ending.ThrowSometimes && call.Fraction < 0.1 ? throw new InvalidDataException("invalid") : answer;
    }
}
