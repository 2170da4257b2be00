using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Databases;

// The script of the world database/turns. Callers on three nodes contend for several rows, first undisturbed, and then with cancellations, blind
// writes and a crash. Each transaction stores the number of its run in a row of its own, whose revision reveals whether and when it has committed.
internal sealed partial class DatabaseNodesWorld
{
    private const string Serial = "transactions are strictly serializable", Efficient = "contention wastes little work", InOrder = "a node's writes keep their order";
    private const int HotRows = 4, RareRows = 3, Callers = 24;

    private readonly List<TurnCall> _turnCalls = [];
    private ulong _acknowledgedRevision;

    // All calls share one function, as in an application with a wrapper, so the nodes also defer the calls that read no hot row.
    private static ValueTask<Revision> TransactInTurnAsync(NewRelease database, Action<DatabaseTransaction> body, CancellationToken cancellationToken) =>
        database.TransactAsync(t => body(t), cancellationToken);

    private async Task TakeTurnsAsync()
    {
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(2), 0);
        var databases = await DeployAsync(OpenNew);
        var usesSequence = _random.OneIn(2);
        for (var round = 0; round < 20 && !databases.TrueForAll(static database => database.Driver.Scheduler.DefersTransactions); round++)
            await RunCallersAsync(databases, calls: 150, isDisturbed: false);

        // The third node is idle at first, so it must pass its turn.
        var first = _turnCalls.Count;
        await RunCallersAsync(databases[..2], calls: 100, isDisturbed: false);
        var longest = _turnCalls[first..].Max(static call => call.Duration);
        Require(longest < TimeSpan.FromMilliseconds(80), Efficient, $"a call has waited for {longest.TotalMilliseconds} ms beside an idle node");
        await RunCallersAsync(databases, calls: 200, isDisturbed: false);
        var runs = _turnCalls[first..].Average(static call => call.Runs.Count);
        Require(runs < 1.3, Efficient, $"a transaction has run {runs} times on average");

        var victim = _random.OneIn(2) ? databases.FindIndex(static database => database.Instance.Group.IsLeader) : _random.NextBelow(databases.Count);
        var disturbedCalls = RunCallersAsync([.. databases], calls: 500, isDisturbed: true);
        await DelayAsync(_random.Milliseconds(20, 200));
        databases.RemoveAt(victim);
        await StopAsync(_pods[victim], crashes: !_random.OneIn(4));
        await disturbedCalls;

        // One survivor now races, like a member of a release without turns.
        await databases[0].Driver.Scheduler.StopAsync();
        await RunCallersAsync(databases, calls: 150, isDisturbed: true);
        foreach (var database in databases)
            await database.Customers.SetAsync(0, new("last")); // follows all earlier batches of the node
        foreach (var database in databases)
            ReplayTurnCalls(database, await database.GetSnapshotAsync());

        Task RunCallersAsync(List<NewRelease> targets, int calls, bool isDisturbed)
        {
            var end = _turnCalls.Count + calls;
            return ExpectAsync(Task.WhenAll(Enumerable.Range(0, Callers).Select(async caller =>
            {
                for (var database = targets[caller % targets.Count]; _turnCalls.Count < end && databases.Contains(database);)
                {
                    var error = await CatchAsync(() => isDisturbed && _random.OneIn(150) ? WriteInOrderAsync(database) : CallInTurnAsync(database, usesSequence, isDisturbed));
                    Require(error is null || isDisturbed, Outcome, $"a call fails with {error}");
                    if (error is not null)
                        await PassAsync(0.01);
                }
            })), 60, Outcome, "the calls return");
        }
    }

    private async Task CallInTurnAsync(NewRelease database, bool usesSequence, bool isDisturbed)
    {
        var (call, number, startedAt) = (new TurnCall(_acknowledgedRevision), _turnCalls.Count, Now);
        var (kind, hotRow, rareRow) = (isDisturbed ? _random.NextBelow(60) : int.MaxValue, _random.NextBelow(HotRows), HotRows + _random.NextBelow(RareRows));
        var (otherRow, takesId) = (_random.OneIn(2) ? 0 : _random.NextBelow(HotRows), usesSequence && _random.OneIn(2));
        using var stop = new CancellationTokenSource(isDisturbed && _random.OneIn(20) ? _random.Milliseconds(0, 30) : Timeout.InfiniteTimeSpan, Time);
        _turnCalls.Add(call);
        try
        {
            call.Revision = (await TransactInTurnAsync(database, t => Run(t, new()), stop.Token)).Value;
            _acknowledgedRevision = Math.Max(_acknowledgedRevision, call.Revision);
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            // The transaction may still commit, but only once.
        }
        catch (FormatException)
        {
            call.IsAborted = true;
        }
        catch (MosaikException error)
        {
            call.IsAborted = error is CollectionOfflineException { Outcome: OfflineOutcome.NotSubmitted };
            throw;
        }

        call.Duration = Now - startedAt;

        void Run(DatabaseTransaction t, TurnRun run)
        {
            t.Set(database.Debits, number, call.Runs.Count);
            call.Runs.Add(run);
            Read(otherRow);
            var sum = hotRow == otherRow ? run.Reads[0].Value : Read(hotRow);
            if (kind == 0)
                throw new FormatException();
            if (kind == 1)
                run.Reads.AddRange(t.Range(database.Credits, 0, HotRows).Select(static row => (row.Key, row.Value, false)));
            if (kind is >= 2 and < 12)
                Read(rareRow);
            Write(hotRow, sum + 1, hasLifetime: null);
            if (kind is >= 9 and < 18)
                Write(rareRow, number, (kind % 3) switch { 0 => true, 1 => false, _ => null });
            if (takesId)
                t.Set(database.Orders, run.Id = t.Next(database.OrderIds), number);

            int Read(int key)
            {
                var row = t.Find(database.Credits, key);
                run.Reads.Add((key, row?.Value ?? 0, row?.ExpiresAt is not null));
                return run.Reads[^1].Value;
            }

            void Write(int key, int value, bool? hasLifetime)
            {
                t.Set(database.Credits, key, value, hasLifetime switch { true => RowLifetime.FromTimeSpan(TimeSpan.FromDays(1)), false => default, null => RowLifetime.Unchanged });
                run.Writes.Add((key, value, hasLifetime));
            }
        }
    }

    // The transaction reads nothing, so it never conflicts, and the plain write must not overtake it.
    private async Task WriteInOrderAsync(NewRelease database)
    {
        var revisions = await Task.WhenAll(
            TransactInTurnAsync(database, t => t.Set(database.Debits, -1, 1), CancellationToken.None).AsTask(), database.Debits.SetAsync(-1, 2).AsTask());
        Require(revisions[0] < revisions[1], InOrder, $"a transaction has the revision {revisions[0]}, and the following write has {revisions[1]}");
    }

    private void ReplayTurnCalls(NewRelease database, DatabaseSnapshot snapshot)
    {
        var model = new (int Value, bool HasLifetime)[HotRows + RareRows];
        var lastId = 0L;
        foreach (var row in snapshot.Range(database.Debits, 0, int.MaxValue).OrderBy(static row => row.Revision))
        {
            var call = _turnCalls[row.Key];
            var run = call.Runs[row.Value];
            if (row.Revision.Value <= call.AcknowledgedBefore || run.Reads.Exists(read => model[read.Key] != (read.Value, read.HasLifetime)) || (run.Id > 0 && run.Id != ++lastId))
                Fail(Serial, $"the call {row.Key} has read {string.Join(' ', run.Reads)} and the id {run.Id}, but follows {string.Join(' ', model)} and the id {lastId - 1}");
            foreach (var (key, value, hasLifetime) in run.Writes)
                model[key] = (value, hasLifetime ?? model[key].HasLifetime);
        }

        Require(
            model.SequenceEqual(model.Select((_, key) => snapshot.Find(database.Credits, key) is { } row ? (row.Value, row.ExpiresAt is not null) : default)),
            Serial, $"the rows differ from {string.Join(' ', model)}");
        foreach (var (number, call) in _turnCalls.Index())
        {
            var row = snapshot.Find(database.Debits, number);
            if (call.IsAborted ? row is not null : call.Revision > 0 && (row?.Revision.Value, row?.Value) != (call.Revision, call.Runs.Count - 1))
                Fail(Outcome, $"the call {number} has returned the revision {call.Revision} after {call.Runs.Count} runs, but has stored {row} at {row?.Revision}");
        }
    }

    internal sealed class TurnsKind : IWorld
    {
        public string Name => "database/turns";

        public int Plan => 1;

        public string Summary => "3 complete nodes take turns on several hot rows, with cancellations, blind writes and a failover";

        public int SeedsAmongAll(int seeds) => (seeds + 47) / 48;

        public RunResult Run(ulong seed, RunOptions options)
        {
            using var world = new DatabaseNodesWorld(seed, options, takesTurns: true);
            return world.Run(seed);
        }
    }

    private sealed record TurnCall(ulong AcknowledgedBefore)
    {
        public List<TurnRun> Runs { get; } = [];

        public ulong Revision { get; set; }

        public bool IsAborted { get; set; }

        public TimeSpan Duration { get; set; }
    }

    private sealed class TurnRun
    {
        public List<(int Key, int Value, bool HasLifetime)> Reads { get; } = [];

        public List<(int Key, int Value, bool? HasLifetime)> Writes { get; } = [];

        public long Id { get; set; }
    }
}
