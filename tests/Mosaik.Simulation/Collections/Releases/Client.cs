using Mosaik.Collections;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Collections.Releases;

/// <summary>The application of one process. All clients change the same few keys, so that their updates race.</summary>
internal sealed class Client(ReleasesWorld world, Process process, RandomSource random)
{
    private const int ContendedKeys = 2;

    private Ledger Ledger => world.Ledger;

    public async Task RunAsync()
    {
        while (!process.HasEnded && !world.IsQuiet)
        {
            try
            {
                await (process.IsCompatible ? CallAsync() : CallExpectingFailureAsync());
            }
            catch (MosaikException error) when (IsExpected(error))
            {
                world.Record(process.Node, "failed");
            }

            await world.DelayAsync(random.Milliseconds(0, random.Pick(30, 1200)));
        }
    }

    // The ledger checks on each replica which values the old release may fail to decode.
    private bool IsExpected(MosaikException error) =>
        process.HasEnded || error is CollectionOfflineException || (error is CollectionDecodingException && process.Release == Release.Old);

    private Task CallAsync()
    {
        if (Ledger.Keys.Count == 0 || random.OneIn(12))
            return CreateAsync();
        var key = random.Pick([.. Ledger.Keys.TakeLast(ContendedKeys)]);
        return random.NextBelow(5) switch
        {
            0 => Ledger.ReadCurrentAsync(process, key),
            1 or 2 => ExchangeAsync(key),
            _ => UpdateAsync(key),
        };
    }

    private async Task CallExpectingFailureAsync()
    {
        if (random.OneIn(2))
            await process.Map.SetAsync(0, new Account(0, "", 0, Tier.Basic));
        else
            await process.Map.GetAsync(0);
        world.FailWithState(ReleasesWorld.Refusal, $"{process} has completed a call");
    }

    private async Task CreateAsync()
    {
        var account = Ledger.Create();
        await process.Map.SetAsync(account.Stamp, account);
        world.Record(process.Node, "created", account.Stamp);
        Ledger.AddKey(account.Stamp);
    }

    private async Task UpdateAsync(int key)
    {
        List<(Account From, Account To)> attempts = [];
        var result = await process.Map.UpdateAsync(key, seen =>
        {
            attempts.Add((seen, Ledger.Change(process, key, seen)));
            return attempts[^1].To;
        });
        world.Record(process.Node, "updated", key);
        Ledger.Commit(process, key, result);
        if (result?.Note is not null)
            process.WroteNoteAt ??= world.Now;
        foreach (var (from, to) in attempts.Where(attempt => attempt.To != result))
            Ledger.Reject(key, from, to);
    }

    private async Task ExchangeAsync(int key)
    {
        if (process.Map.Read(key) is not { } expected)
            return;
        await world.DelayAsync(random.Milliseconds(0, random.Pick(0, 200)));
        var replacement = Ledger.Change(process, key, expected);
        if (await process.Map.TryExchangeAsync(key, expected, replacement))
        {
            world.Record(process.Node, "exchanged", key);
            Ledger.Commit(process, key, replacement);
            return;
        }

        // The replica has applied the failed command, and no version ever returns.
        world.Record(process.Node, "missed", key);
        Ledger.Reject(key, expected, replacement);
        if (process.Map.Read(key) == expected)
            world.FailWithState(Ledger.SameResult, $"{process} failed to exchange {expected}, which is the current value");
    }
}
