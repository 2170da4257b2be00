using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Protocol;
using Mosaik.Groups.Driver;
using Mosaik.Waiting;

namespace Mosaik.Collections.Driver;

/// <summary>
/// Implements read-modify-write for a map with compare-and-swap (CAS), which members of all versions support. A handle's pending updates of
/// one key are batched into a single CAS, so that they do not conflict with each other.
/// </summary>
/// <param name="context">The node's clock and scheduler.</param>
/// <param name="read">Returns the encoded local value of a key, or null if the key is absent.</param>
/// <param name="exchange">
/// Executes the CAS and returns whether it succeeded. Its last argument is called before a lost command is resent; if that callback returns
/// true, a no-op is sent instead.
/// </param>
internal sealed class KeyUpdates<TKey>(GroupsContext context, Func<TKey, byte[]?> read, Func<TKey, byte[]?, byte[]?, Func<bool>?, ValueTask<bool>> exchange)
{
    /// <summary>
    /// The leader learns of commits before the followers do, so it would win every CAS on a key that it updates continuously. To prevent
    /// starvation, a node whose updates of a key have succeeded back to back for this long pauses for a few round trips.
    /// </summary>
    private static readonly TimeSpan MaxStreakDuration = TimeSpan.FromMilliseconds(100);

    private const int PauseRoundTrips = 3, MaxStreaks = 1024;

    private readonly Lock _lock = new();
    private readonly Dictionary<byte[], List<Update>> _waiting = new(KeyBytes.Comparer);
    private readonly Dictionary<byte[], (TimeSpan Since, TimeSpan Last)> _streaks = new(KeyBytes.Comparer);

    /// <summary>Changes the value of a key.</summary>
    /// <param name="key">The key.</param>
    /// <param name="change">Maps the old encoded value to the new one, where null means absent. It may be called several times.</param>
    /// <param name="cancellationToken">Cancels the update, unless it is already in flight.</param>
    /// <returns>The value that <paramref name="change"/> produced.</returns>
    public ValueTask<byte[]?> UpdateAsync(TKey key, Func<byte[]?, byte[]?> change, CancellationToken cancellationToken)
    {
        var (bytes, update) = (ValueForm<TKey>.Instance.Converter.Encode(in key), new Update(change, context.Scheduler, cancellationToken));
        lock (_lock)
        {
            if (!_waiting.TryGetValue(bytes, out var updates))
            {
                _waiting.Add(bytes, updates = []);
                _ = context.Scheduler.StartApplicationCode(() => RunAsync(key, bytes)); // never fails
            }

            updates.Add(update);
        }

        return update.Done.WaitAsync(cancellationToken);
    }

    private async Task RunAsync(TKey key, byte[] bytes)
    {
        for (var batch = new List<Update>(); TryFill(batch, bytes);)
        {
            var start = context.Now;
            var succeeded = await TryExchangeAsync(key, batch).ConfigureAwait(false);
            var roundTrip = context.Now - start;
            if (ShouldYield(bytes, succeeded, start, roundTrip))
                await new Signal(context.Scheduler, context.TimeProvider).WaitAsync(PauseRoundTrips * roundTrip).ConfigureAwait(false);
        }
    }

    /// <summary>Adds newly queued updates to the batch. If the batch is then empty, removes the key's queue and returns false.</summary>
    private bool TryFill(List<Update> batch, byte[] key)
    {
        batch.RemoveAll(static u => u.Done.IsCompleted || u.Token.IsCancellationRequested);
        lock (_lock)
        {
            batch.AddRange(_waiting[key].Where(static u => !u.Token.IsCancellationRequested));
            _waiting[key].Clear();
            return batch.Count > 0 || !_waiting.Remove(key);
        }
    }

    /// <summary>
    /// Tries to apply a batch with one CAS, and returns whether it succeeded. After a conflict, the updates stay pending. Never throws.
    /// </summary>
    private async ValueTask<bool> TryExchangeAsync(TKey key, List<Update> batch)
    {
        try
        {
            var old = read(key);
            var value = batch.Aggregate(old, static (value, update) => update.Apply(value));

            // If any update is canceled, the batch's command is not resent. The remaining updates are then retried in a new CAS.
            var isWithdrawn = false;
            bool Withdraw() => isWithdrawn = batch.Exists(static u => u.Token.IsCancellationRequested);
            if (!await exchange(key, old, value, batch.Exists(static u => u.Token.CanBeCanceled) ? Withdraw : null).ConfigureAwait(false) || isWithdrawn)
                return false;
            batch.ForEach(static update => update.Complete());
            return true;
        }
        catch (Exception e)
        {
            batch.ForEach(update => update.Done.TrySetException(e));
            return false;
        }
    }

    private bool ShouldYield(byte[] key, bool succeeded, TimeSpan start, TimeSpan roundTrip)
    {
        lock (_lock)
        {
            var since = _streaks.Remove(key, out var streak) && start - streak.Last < PauseRoundTrips * roundTrip ? streak.Since : start;
            var isLong = succeeded && start - since >= MaxStreakDuration;
            if (_streaks.Count == MaxStreaks)
                _streaks.Clear();
            if (succeeded && !isLong)
                _streaks.Add(key, (since, start + roundTrip));
            return isLong;
        }
    }

    private sealed class Update(Func<byte[]?, byte[]?> change, TaskScheduler scheduler, CancellationToken token)
    {
        private byte[]? _result;
        private Exception? _error;

        public Completion<byte[]?> Done { get; } = new(scheduler);

        public CancellationToken Token => token;

        /// <summary>
        /// Runs the callback. If the callback throws, the value stays unchanged. The exception is reported only after the CAS succeeds,
        /// because the callback may have thrown on a stale value.
        /// </summary>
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
