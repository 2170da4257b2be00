using System.Diagnostics;

namespace Mosaik.Bench.Contracts;

/// <summary>One of the three application processes of benchmark P4, which is derived from TPC-C.</summary>
public abstract class TpccReplica : INodeRole
{
    /// <summary>The variants of the requests that are not measurements.</summary>
    public const string Load = "load", Size = "size", Check = "check";

    /// <summary>The names of the details. Orders and payments are totals since the load, and the others belong to one measurement.</summary>
    public const string Orders = "orders", Payments = "payments", Runs = "runs", Commits = "commits";

    /// <summary>The variant that divides about the same amount of data among four warehouses.</summary>
    public const string FourWarehouses = "terminals=48,warehouses=4";

    private long _orders, _payments, _runs, _commits;

    /// <summary>What the numbers of items, customers and orders are divided by.</summary>
    protected int Divisor { get; private set; }

    protected int Warehouses { get; private set; }

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        ArgumentNullException.ThrowIfNull(start);
        Warehouses = start.Variant == FourWarehouses ? 4 : 1;
        Divisor = start.Variant.EndsWith(",small", StringComparison.Ordinal) ? 20 : Warehouses;
        await OpenAsync(start);
        return new NodeReady(start.Address, "");
    }

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        ArgumentNullException.ThrowIfNull(measure);
        switch (measure.Variant)
        {
            case Load:
                var start = Stopwatch.GetTimestamp();
                await LoadAsync();
                return MeasureResult.Empty with { Seconds = Stopwatch.GetElapsedTime(start).TotalSeconds };
            case Size:
                return MeasureResult.Empty with { Operations = await MeasureBytesAsync() };
            case Check:
                var (violated, orders, payments) = await CheckAsync();
                var details = violated.ToDictionary(static condition => $"condition {condition}", static _ => 1.0, StringComparer.Ordinal);
                (details[Orders], details[Payments]) = (orders, payments);
                return MeasureResult.Empty with { Details = details };
            default:
                (_runs, _commits) = (0, 0);
                var result = await Callers.MeasureAsync(measure.Variant == "terminals=3" ? 1 : 16, measure, CallAsync);
                return result with
                {
                    Details = new Dictionary<string, double>(StringComparer.Ordinal) { [Orders] = _orders, [Payments] = _payments, [Runs] = _runs, [Commits] = _commits },
                };
        }
    }

    public abstract ValueTask DisposeAsync();

    protected abstract Task OpenAsync(NodeStart start);

    protected abstract Task LoadAsync();

    /// <summary>Returns the space that one copy of the data needs.</summary>
    protected abstract Task<long> MeasureBytesAsync();

    /// <summary>Runs one transaction of the standard mix, and counts it.</summary>
    protected abstract Task CallAsync();

    /// <summary>Returns the violated consistency conditions, and the numbers of orders and payments that were stored after the load.</summary>
    protected abstract Task<(IEnumerable<string> Violated, long Orders, long Payments)> CheckAsync();

    protected void CountOrder() => Interlocked.Increment(ref _orders);

    protected void CountPayment() => Interlocked.Increment(ref _payments);

    protected void CountRun() => Interlocked.Increment(ref _runs);

    protected void CountCommit() => Interlocked.Increment(ref _commits);
}
