using System.Globalization;
using Mosaik.Collections;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Member;

/// <summary>
/// The table workload for the simulation and for real processes. It reports its observations as lines, which TableHistory checks.
/// </summary>
/// <param name="table">The table.</param>
/// <param name="name">The name of the process.</param>
/// <param name="clock">A clock that all processes share.</param>
/// <param name="random">Returns a number below its argument.</param>
/// <param name="report">Receives the lines.</param>
internal sealed class TableClient(Table<string, string> table, string name, TimeProvider clock, Func<int, int> random, Action<string> report)
{
    private const int Accounts = 4, SessionMilliseconds = 300;

    private int _transfers;

    /// <summary>Registers the process, and then calls the table concurrently until it is stopped.</summary>
    public async Task RunAsync(int longestPause, Func<bool> isStopped)
    {
        while (!await TryAsync(async () => await table.SetAsync($"process/{name}", "up", RowLifetime.ThisProcess)))
            await PauseAsync(100);
        report($"registered {name}");
        while (!isStopped())
        {
            await Task.WhenAll(Enumerable.Range(0, 1 + random(3)).Select(_ => TryAsync(random(6) switch { 0 => RenewAsync, 1 or 2 => ReadAsync, _ => TransferAsync })));
            await PauseAsync(longestPause);
        }
    }

    /// <summary>Follows the change feed, and restarts it at random, until the table is closed.</summary>
    public async Task WatchAsync(string checkpoint, int longestPause)
    {
        while (true)
        {
            await foreach (var change in table.WatchAsync(TableCheckpoint.Parse(checkpoint)))
            {
                checkpoint = change.Checkpoint.Token;
                report($"change {checkpoint} {change.Kind} {change.Key} {change.Revision} {change.Row?.Value} "
                    + $"{change.Row?.ExpiresAt?.ToUnixTimeMilliseconds() ?? 0} {clock.GetUtcNow().ToUnixTimeMilliseconds()}");
                if (random(40) == 0)
                    break;
            }

            await PauseAsync(longestPause);
        }
    }

    /// <summary>The local rows, as words of the form key=revision=value.</summary>
    public string Dump() => string.Join(' ', table.Select(static row => $"{row.Key}={row.Revision}={row.Value}"));

    private static string BalancesOf(TableSnapshot<string, string> accounts) =>
        string.Join(',', Enumerable.Range(0, Accounts).Select(i => accounts.Find($"account/{i}")?.Value ?? "0"));

    // An empty account has no row, so that transfers also insert into and remove from the range.
    private static void Add(TableTransaction<string, string> transaction, string key, int amount)
    {
        var balance = int.Parse(transaction.Find(key)?.Value ?? "0", CultureInfo.InvariantCulture) + amount;
        if (balance == 0)
            transaction.Remove(key);
        else
            transaction.Set(key, balance.ToString(CultureInfo.InvariantCulture));
    }

    private async Task<bool> TryAsync(Func<Task> call)
    {
        try
        {
            await call();
            return true;
        }
        catch (MosaikException error) when (error.IsTransient && error is not CollectionClosedException)
        {
            report($"failed {error.Message}");
            return false;
        }
    }

    private Task PauseAsync(int longest) => Task.Delay(TimeSpan.FromMilliseconds(1 + random(longest)), clock);

    private async Task TransferAsync()
    {
        var (id, from, to, readsAll, start) = ($"log/{name}.{++_transfers}", random(Accounts), random(Accounts), random(2) == 0, clock.GetTimestamp());
        try
        {
            var revision = await table.TransactAsync(transaction =>
            {
                Add(transaction, $"account/{from}", -1);
                Add(transaction, $"account/{to}", 1);
                transaction.Set(id, $"{from};{to};{start};{(readsAll ? BalancesOf(transaction.StartingWith("account/")) : "")}");
            });
            report($"ack {id} {revision} {start} {clock.GetTimestamp()}");
        }
        catch (MosaikException error) when (error.IsSafeToRepeat)
        {
            report($"refused {id}");
            throw;
        }
    }

    private async Task ReadAsync()
    {
        var start = clock.GetTimestamp();
        if (random(2) == 0)
        {
            await table.CatchUpAsync();
            Report(table.StartingWith("account/"));
        }
        else
        {
            Report(await table.TransactAsync(static transaction => transaction.StartingWith("account/")));
        }

        void Report(TableSnapshot<string, string> accounts) => report($"read {BalancesOf(accounts)} {accounts.Revision} {start} {clock.GetTimestamp()}");
    }

    /// <summary>The value is the time before which the renewed row must expire, given that the old row had not expired at the renewal.</summary>
    private async Task RenewAsync() => await table.TransactAsync(static transaction => transaction.Set(
        "session",
        $"{(transaction.Find("session")?.ExpiresAt?.ToUnixTimeMilliseconds() + SessionMilliseconds) ?? long.MaxValue}",
        TimeSpan.FromMilliseconds(SessionMilliseconds)));
}
