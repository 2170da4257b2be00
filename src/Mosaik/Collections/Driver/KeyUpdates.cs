using Mosaik.Collections.Protocol;
using Mosaik.Groups.Driver;
using Mosaik.Waiting;

namespace Mosaik.Collections.Driver;

/// <summary>
/// Computes values of a map from their old ones, by comparing and exchanging: every member of every version has that command. All updates of
/// a key that wait on this handle go into one exchange, so that they do not defeat each other.
/// </summary>
/// <param name="context">The node's clock and scheduler.</param>
/// <param name="read">The encoded value that a key has here; null = none.</param>
/// <param name="exchange">Writes a value or none if the key has the expected one, and says whether it had.</param>
internal sealed class KeyUpdates<TKey>(GroupsContext context, Func<TKey, byte[]?> read, Func<TKey, byte[]?, byte[]?, ValueTask<bool>> exchange)
{
    /// <summary>
    /// The leader learns of its commits first, so that no other node wins an exchange while it keeps changing a key. Hence whoever has won
    /// for so long pauses for some round trips.
    /// </summary>
    private static readonly TimeSpan LongestRun = TimeSpan.FromMilliseconds(100);

    private const int RoundsOfPause = 3, MaxRuns = 1024;

    private readonly Lock _lock = new();
    private readonly Dictionary<byte[], List<Update>> _waiting = new(KeyBytes.Comparer);
    private readonly Dictionary<byte[], (TimeSpan Since, TimeSpan Last)> _runs = new(KeyBytes.Comparer);

    /// <summary>Changes the value of a key.</summary>
    /// <param name="key">The key.</param>
    /// <param name="change">From the encoded value or none to the new one. It may be called several times.</param>
    /// <param name="cancellationToken">Withdraws it, unless it is under way.</param>
    /// <returns>What it has made of the value.</returns>
    public ValueTask<byte[]?> UpdateAsync(TKey key, Func<byte[]?, byte[]?> change, CancellationToken cancellationToken)
    {
        var (bytes, update) = (ValueForm<TKey>.Instance.Converter.Encode(in key), new Update(change, context.Scheduler, cancellationToken));
        lock (_lock)
        {
            if (!_waiting.TryGetValue(bytes, out var updates))
            {
                _waiting.Add(bytes, updates = []);
                _ = context.Scheduler.StartForApplication(() => RunAsync(key, bytes)); // never fails
            }

            updates.Add(update);
        }

        return update.Done.WaitAsync(cancellationToken);
    }

    private async Task RunAsync(TKey key, byte[] bytes)
    {
        for (var round = new List<Update>(); TryFill(round, bytes);)
        {
            var start = context.Now;
            var isWon = await TryExchangeAsync(key, round).ConfigureAwait(false);
            var took = context.Now - start;
            if (HasRunLong(bytes, isWon, start, took))
                await new Signal(context.Scheduler, context.TimeProvider).WaitAsync(RoundsOfPause * took).ConfigureAwait(false);
        }
    }

    /// <summary>Adds those that have come; false = there are none left, and the key is given up.</summary>
    private bool TryFill(List<Update> round, byte[] key)
    {
        round.RemoveAll(static u => u.Done.IsCompleted || u.Token.IsCancellationRequested);
        lock (_lock)
        {
            round.AddRange(_waiting[key].Where(static u => !u.Token.IsCancellationRequested));
            _waiting[key].Clear();
            return round.Count > 0 || !_waiting.Remove(key);
        }
    }

    /// <summary>Completes the updates, unless another write was faster. Never throws.</summary>
    private async ValueTask<bool> TryExchangeAsync(TKey key, List<Update> round)
    {
        try
        {
            var old = read(key);
            if (!await exchange(key, old, round.Aggregate(old, static (value, update) => update.Apply(value))).ConfigureAwait(false))
                return false;
            round.ForEach(static update => update.Complete());
            return true;
        }
        catch (Exception e)
        {
            round.ForEach(update => update.Done.TrySetException(e));
            return false;
        }
    }

    private bool HasRunLong(byte[] key, bool isWon, TimeSpan start, TimeSpan took)
    {
        lock (_lock)
        {
            var since = _runs.Remove(key, out var run) && start - run.Last < RoundsOfPause * took ? run.Since : start;
            var isLong = isWon && start - since >= LongestRun;
            if (_runs.Count == MaxRuns)
                _runs.Clear();
            if (isWon && !isLong)
                _runs.Add(key, (since, start + took));
            return isLong;
        }
    }

    private sealed class Update(Func<byte[]?, byte[]?> change, TaskScheduler scheduler, CancellationToken token)
    {
        private byte[]? _result;
        private Exception? _error;

        public Completion<byte[]?> Done { get; } = new(scheduler);

        public CancellationToken Token => token;

        /// <summary>One that throws changes nothing. Its error counts only if the value that it has seen proves to be the current one.</summary>
        public byte[]? Apply(byte[]? value)
        {
            try
            {
                (_result, _error) = (change(value), null);
            }
            catch (Exception e)
            {
                (_result, _error) = (value, e);
            }

            return _result;
        }

        public void Complete() => _ = _error is null ? Done.TrySetResult(_result) : Done.TrySetException(_error);
    }
}
