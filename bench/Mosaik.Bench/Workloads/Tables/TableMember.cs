using System.Collections.Concurrent;
using System.Net;
using Mosaik.Bench.Contracts.Consensus;

namespace Mosaik.Bench.Workloads.Tables;

/// <summary>A table replica that runs the transactions of benchmark T1 or the range reads of T2.</summary>
internal sealed class TableMember(bool backsUp) : ConsensusMember
{
    private readonly ConcurrentQueue<(string One, string Other)> _pairs = new(TableKeys.Pairs());
    private BenchTable? _member;

    private BenchTable Member => _member ?? throw new InvalidOperationException("The table has not been opened.");

    protected override async Task OpenAsync(IPEndPoint localEndPoint, IPEndPoint[] all)
    {
        _member = await BenchTable.OpenAsync(localEndPoint, all, backsUp);
        if (Plan.IsRead && Member.HasCallers)
            await Member.FillAsync(TableKeys.Rows, static () => default);
    }

    protected override Task WaitForLeadershipAsync(CancellationToken cancellationToken) =>
        Member.HasCallers ? Task.CompletedTask : Task.Delay(Timeout.Infinite, cancellationToken);

    protected override async ValueTask ExecuteAsync(ReadOnlyMemory<byte> command)
    {
        if (Plan.IsRead)
        {
            var ((from, to), length) = (TableKeys.RandomRange(), 0);
            foreach (var (key, value) in Member.Table.Range(from, to))
                length += key.Length + value.Length;
            if (length != TableKeys.RangeRows * (from.Length + BenchTable.Value.Length))
                throw new InvalidDataException("Rows are missing.");
            return;
        }

        var (one, other) = _pairs.TryDequeue(out var pair) ? pair : throw new InvalidOperationException("There are more callers than accounts.");
        await Member.Table.TransactAsync(transaction =>
        {
            transaction.Set(one, transaction.TryGetValue(one, out var value) ? value : BenchTable.Value);
            transaction.Set(other, transaction.TryGetValue(other, out value) ? value : BenchTable.Value);
        });
        _pairs.Enqueue(pair);
    }

    protected override bool IsLossOfLeadership(Exception failure) => false;

    protected override ValueTask CloseAsync() => _member?.DisposeAsync() ?? ValueTask.CompletedTask;
}
