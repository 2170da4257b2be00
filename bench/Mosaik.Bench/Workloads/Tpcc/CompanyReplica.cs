using Mosaik.Bench.Contracts;
using Mosaik.Bench.Workloads.Tpcc.Wholesale;

namespace Mosaik.Bench.Workloads.Tpcc;

/// <summary>An application process that keeps the warehouse in a database, with a data directory and default settings.</summary>
internal sealed class CompanyReplica : TpccReplica
{
    private readonly DiskFolder _folder = new();
    private Network? _network;
    private Company _company = null!; // OpenAsync sets the field
    private Terminal _terminal = null!; // OpenAsync sets the field

    private Scale Scale => new(Divisor, Warehouses);

    public override async ValueTask DisposeAsync()
    {
        if (_network is not null)
            await _network.DisposeAsync();
        _folder.Dispose();
    }

    protected override async Task OpenAsync(NodeStart start)
    {
        _network = await Network.StartAsync("bench", NodeOptions.Create(start, _folder.Path));
        _company = Company.Open(_network);
        _terminal = new Terminal(_company, Scale, Random.Shared, TimeProvider.System, CountRun);
        await _company.When.Online();
    }

    protected override Task LoadAsync() => new Population(_company, Scale, DateTime.UtcNow).LoadAsync();

    protected override async Task<long> MeasureBytesAsync()
    {
        await _company.CatchUpAsync();
        return GC.GetTotalMemory(forceFullCollection: true);
    }

    protected override async Task CallAsync()
    {
        var outcome = await _terminal.CallAsync();
        if (outcome == Outcome.Ordered)
            CountOrder();
        if (outcome == Outcome.Paid)
            CountPayment();
        if (outcome != Outcome.Read)
            CountCommit();
    }

    protected override async Task<(IEnumerable<string> Violated, long Orders, long Payments)> CheckAsync()
    {
        var (snapshot, initial) = (await _company.GetSnapshotAsync(), Warehouses * Scale.Districts * Scale.Customers);
        return (Conditions.FindViolations(_company, snapshot, Scale), snapshot.Of(_company.Orders).Count - initial, snapshot.Of(_company.History).Count - initial);
    }
}
