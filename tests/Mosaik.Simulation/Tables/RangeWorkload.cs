using Mosaik.Collections;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;
using Mosaik.Tables.Protocol;

namespace Mosaik.Simulation.Tables;

/// <summary>
/// Two releases with different key types read parts of ranges and remove ranges. Each writing transaction logs its results in a row, whose
/// revision gives its place in the serial order. A replay on a sorted dictionary must explain all results, and the order must respect real time.
/// </summary>
/// <remarks>The model's key is <c>3 * Slot + Kind</c>, so the old release's ranges contain keys that it cannot decode.</remarks>
internal sealed class RangeWorkload(RandomSource random, TimeProvider clock, Action<string, string> fail)
{
    private const int Slots = 4, Kinds = 3, LogStart = 100;

    private readonly List<Call> _calls = [];
    private readonly Dictionary<string, ulong> _feedCopy = new(StringComparer.Ordinal);
    private TableCheckpoint _checkpoint;

    internal enum OldKind { Article, Comment }

    internal enum NewKind { Article, Comment, Bookmark }

    private enum Verb { Set, RemoveRange, RemovePrefix, Read }

    public Client Open(Network network, CollectionOptions options, bool isNewRelease) => isNewRelease
        ? Open(network, options, Kinds, static key => new NewKey(key / Kinds, (NewKind)(key % Kinds)))
        : Open(network, options, Kinds - 1, static key => new OldKey(key / Kinds, (OldKind)(key % Kinds)));

    private static string Query<T>(Step step, IEnumerable<T> rows, Func<IEnumerable<T>, int, IEnumerable<T>> skip, Func<IEnumerable<T>, int> count, Func<T, string> getValue) =>
        step.Taken == 0 ? $"{count(rows)};" : string.Join(',', skip(rows, step.Skipped).Select(getValue).Take(step.Taken)) + ";";

    private static string Replay(Call call, SortedDictionary<int, string> model)
    {
        var result = "";
        foreach (var step in call.Steps)
        {
            var keys = model.Keys.Where(key => step.Verb == Verb.RemovePrefix ? key / Kinds == step.From / Kinds : key >= step.From && key < step.To).ToList();
            if (step.Verb == Verb.Set)
                model[step.From] = $"{call.Id}.{step.From}";
            else if (step.Verb == Verb.Read)
                result += Query(step, step.IsDescending ? Enumerable.Reverse(keys) : keys, Enumerable.Skip, Enumerable.Count, key => model[key]);
            else
                keys.ForEach(key => model.Remove(key));
        }

        return result;
    }

    private static void Attempt<TKey>(Call call, TableTransaction<TKey, string> transaction, Func<int, TKey> getKey)
        where TKey : notnull
    {
        call.Result = "";
        transaction.ValidateOnlyReadRows(); // as for ranges that exceed the limits
        foreach (var step in call.Steps)
        {
            switch (step.Verb)
            {
                case Verb.Set:
                    transaction.Set(getKey(step.From), $"{call.Id}.{step.From}");
                    break;
                case Verb.RemoveRange:
                    transaction.RemoveRange(getKey(step.From), getKey(step.To));
                    break;
                case Verb.RemovePrefix:
                    transaction.RemoveStartingWith(step.From / Kinds);
                    break;
                default:
                    var range = transaction.Range(getKey(step.From), getKey(step.To));
                    call.Result += Query(step, step.IsDescending ? range.Reverse() : range, TableEnumerable.Skip, TableEnumerable.Count, static row => row.Value);
                    call.ReadRevision = range.Revision.Value;
                    break;
            }
        }

        if (!call.IsReadOnly)
            transaction.Set(getKey(call.LogKey), call.Result);
    }

    private Client Open<TKey>(Network network, CollectionOptions options, int knownKinds, Func<int, TKey> getKey)
        where TKey : notnull
    {
        var table = network.Collections.Table<TKey, string>("ranges", options);
        return new Client(table, RunAsync, async () => Check(await table.GetSnapshotAsync(), getKey));

        async Task RunAsync(Func<bool> isStopped)
        {
            while (!isStopped())
            {
                await Task.WhenAll(Enumerable.Range(0, 1 + random.NextBelow(3)).Select(_ => CallAsync()));
                FollowFeed(TableState.FromPublishedState(table.SharedInstance.PublishedState));
                await Task.Delay(random.Milliseconds(1, 500), clock);
            }
        }

        async Task CallAsync()
        {
            var call = new Call(_calls.Count, clock.GetTimestamp(), [.. Enumerable.Range(0, 1 + random.NextBelow(4)).Select(_ => CreateStep())]);
            _calls.Add(call);
            try
            {
                call.Revision = (await table.TransactAsync(transaction => Attempt(call, transaction, getKey))).Value;
                call.End = clock.GetTimestamp();
            }
            catch (MosaikException error) when (error.IsTransient && error is not CollectionClosedException)
            {
                call.IsRefused = error.IsSafeToRepeat;
            }
        }

        Step CreateStep() => new(
            random.OneIn(6) ? random.Pick(Verb.RemoveRange, Verb.RemovePrefix) : random.Pick(Verb.Set, Verb.Read),
            PickKey(), random.OneIn(2) ? Slots * Kinds : PickKey(), random.OneIn(2), random.NextBelow(3), random.NextBelow(4));

        int PickKey() => (Kinds * random.NextBelow(Slots)) + random.NextBelow(knownKinds);
    }

    private void FollowFeed(TableState state)
    {
        if (state.Revision <= _checkpoint.TableRevision)
            return;
        foreach (var (row, _) in state.GetChangesAfter(_checkpoint, checkpointState: null))
        {
            if (row is null)
                _feedCopy.Clear();
            else if (row.Kind == TableChangeKind.Set)
                _feedCopy[Convert.ToHexString(row.KeyBytes)] = row.Revision;
            else
                _feedCopy.Remove(Convert.ToHexString(row.KeyBytes));
        }

        _checkpoint = state.Checkpoint;
        if (_feedCopy.Count != state.Items.Count || !_feedCopy.All(row => state.Items.HasRevision(Convert.FromHexString(row.Key), row.Value)))
            fail("a watcher has the table's content", $"the feed differs from the rows at revision {state.Revision}");
    }

    private void Check<TKey>(TableSnapshot<TKey, string> table, Func<int, TKey> getKey)
        where TKey : notnull
    {
        List<(Call Call, ulong Revision, string Result)> serial = [];
        foreach (var call in _calls)
        {
            var log = table.Find(getKey(call.LogKey));
            if (log is not null && call.IsRefused)
                fail("a refused write is not applied", $"{call}");
            if (!call.IsReadOnly && call.Revision is { } revision && (revision != log?.Revision.Value || call.Result != log.Value))
                fail("an acknowledged write is applied once", $"{call} has the revision {log?.Revision}");
            if (log is not null || call.Revision is not null)
                serial.Add((call, log?.Revision.Value ?? call.ReadRevision, log?.Value ?? call.Result));
        }

        var (model, latestStart) = (new SortedDictionary<int, string>(), long.MinValue);
        foreach (var (call, _, result) in serial.OrderBy(static entry => (entry.Revision, entry.Call.IsReadOnly, entry.Call.Start)))
        {
            if (Replay(call, model) is var expected && expected != result)
                fail("transactions are serializable", $"{string.Join(' ', call.Steps)} saw {result}, but the serial order gives {expected}");
            if (call.End < latestStart)
                fail("the history is linearizable", $"{call} contradicts real time");
            latestStart = Math.Max(latestStart, call.Start);
        }

        if (!model.Values.SequenceEqual(table.Before(getKey(Slots * Kinds)).Select(static row => row.Value), StringComparer.Ordinal))
            fail("transactions are serializable", $"the table lacks the result of the serial order: {string.Join(' ', model)}");
    }

    [WireName("Key")]
    internal sealed record OldKey(int Slot, OldKind Kind);

    [WireName("Key")]
    internal sealed record NewKey(int Slot, NewKind Kind);

    internal sealed record Client(CollectionReader Table, Func<Func<bool>, Task> RunAsync, Func<Task> CheckAsync);

    /// <summary>One operation of a transaction. A read that takes no rows counts its range.</summary>
    private sealed record Step(Verb Verb, int From, int To, bool IsDescending, int Skipped, int Taken);

    private sealed record Call(int Id, long Start, List<Step> Steps)
    {
        public bool IsReadOnly => Steps.TrueForAll(static step => step.Verb == Verb.Read);

        public int LogKey => (LogStart + Id) * Kinds;

        public string Result { get; set; } = "";

        public ulong ReadRevision { get; set; }

        public ulong? Revision { get; set; }

        public long End { get; set; } = long.MaxValue;

        public bool IsRefused { get; set; }
    }
}
