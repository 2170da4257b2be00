using System.Diagnostics;
using Mosaik.Bench.Peers.Messaging;

namespace Mosaik.Bench.Workloads.Restarts;

/// <summary>The primary and the standbys of <c>bench/peers.sh</c>. A server is ready when it accepts connections.</summary>
internal sealed class PostgresRestartSide : RestartSide
{
    private const int UpdateCount = 10_000;

    private int _storedRowCount;

    public override string Name => "postgres";

    public override string? UnavailableReason => Brokers.GetUnavailableReason(Name);

    public override async Task CloseAsync()
    {
        if (_storedRowCount > 0)
            await ControlAsync("sql", "drop table restarted_orders");
        _storedRowCount = 0;
    }

    // The indexes are built after the rows were copied, which is much faster.
    protected override async Task PrepareAsync()
    {
        if (_storedRowCount == RowCount)
            return;
        await ControlAsync("sql", FormattableString.Invariant($"""
            drop table if exists restarted_orders;
            create table restarted_orders as select id, 'R-' || to_hex(id * 2654435761 % 4294967296) reference, (random() * {CustomerCount})::int customer,
                clock_timestamp() placed_at, (random() * 1000)::numeric(9, 2) total, 'paid' status,
                id % 997 || ' Example Street, ' || id % 89999 + 10000 || ' Sampletown' address from generate_series(0::bigint, {RowCount - 1}) id;
            alter table restarted_orders add primary key (id), add unique (reference);
            create index on restarted_orders (customer, placed_at)
            """));
        _storedRowCount = RowCount;
    }

    protected override async Task RestartAsync(bool killsAll)
    {
        if (killsAll)
        {
            await UpdateAsync();
            await ControlAsync("kill");
            await MeasureAsync("allKilledSeconds", ResumeAsync);
        }

        await UpdateAsync();
        await MeasureAsync("stopSeconds", static () => ControlAsync("stop"));
        await MeasureAsync("plannedSeconds", ResumeAsync);
        await ControlAsync("erase");
        await MeasureAsync("emptySeconds", ResumeAsync);
    }

    private Task UpdateAsync() => ControlAsync("sql", FormattableString.Invariant($"""
        update restarted_orders set customer = random() * {CustomerCount}, placed_at = now()
        where id = any (array(select (random() * {RowCount})::bigint from generate_series(1, {UpdateCount})))
        """));

    private static Task ResumeAsync() => ControlAsync("resume");

    private static async Task ControlAsync(params string[] arguments)
    {
        using var process = Process.Start("bench/peers.sh", ["postgres", .. arguments]);
        await process.WaitForExitAsync();
        if (process.ExitCode != 0)
            throw new InvalidOperationException($"'bench/peers.sh postgres {arguments[0]}' has failed. See artifacts/peers/postgres.log.");
    }
}
