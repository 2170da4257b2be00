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
/// <param name="getCodec">Returns the map's codec, which can change until the map has data.</param>
/// <param name="readValue">Returns the encoded local value of a key, or null if the key is absent.</param>
/// <param name="compareExchange">
/// Executes the CAS for a key, an expected value and a new value, and returns whether it succeeded. Its last argument is called before a
/// lost command is resent; if that callback returns true, a no-op is sent instead.
/// </param>
internal sealed class KeyUpdateBatcher<TKey, TValue>(
    GroupsContext context, Func<ValueCodec<TValue>> getCodec, Func<TKey, byte[]?> readValue,
    Func<ValueCodec<TValue>, TKey, byte[]?, byte[]?, Func<bool>?, ValueTask<bool>> compareExchange)
{
    /// <summary>
    /// The leader learns of commits before the followers do, so it would win every CAS on a key that it updates continuously. To prevent
    /// starvation, a node pauses for a few round trips when its <i>streak</i> (back-to-back successful updates of a key) has lasted this long.
    /// </summary>
    private static readonly TimeSpan MaxStreakDuration = TimeSpan.FromMilliseconds(100);

    private const int PauseRoundTrips = 3, MaxTrackedStreaks = 1024;

    private readonly Lock _lock = new();
    private readonly Dictionary<byte[], List<PendingUpdate>> _queuedUpdates = new(EncodedKeyComparer.Instance);
    private readonly Dictionary<byte[], (TimeSpan StartedAt, TimeSpan LastSuccessAt)> _streaks = new(EncodedKeyComparer.Instance);

    /// <summary>
    /// Changes the value of a key, and returns the new value. <paramref name="transform"/> maps the old encoded value to the new one, where
    /// null means absent, and may be called several times. An update that is already in flight cannot be canceled.
    /// </summary>
    public ValueTask<(ValueCodec<TValue> Codec, byte[]? Bytes)> UpdateAsync(
        TKey key, Func<ValueCodec<TValue>, byte[]?, byte[]?> transform, CancellationToken cancellationToken)
    {
        var keyBytes = CanonicalCodec<TKey>.Instance.Converter.Encode(in key);
        var update = new PendingUpdate(transform, context.Scheduler, cancellationToken);
        lock (_lock)
        {
            if (!_queuedUpdates.TryGetValue(keyBytes, out var updates))
            {
                _queuedUpdates.Add(keyBytes, updates = []);
                _ = context.Scheduler.StartApplicationCode(() => RunAsync(key, keyBytes)); // never fails
            }

            updates.Add(update);
        }

        return update.Result.WaitAsync(cancellationToken);
    }

    private async Task RunAsync(TKey key, byte[] keyBytes)
    {
        var batch = new List<PendingUpdate>();
        while (TryFillBatch(batch, keyBytes))
        {
            var startedAt = context.Now;
            var succeeded = await TryExchangeAsync(key, batch).ConfigureAwait(false);
            var roundTrip = context.Now - startedAt;
            if (UpdateStreakAndCheckLimit(keyBytes, succeeded, startedAt, roundTrip)) // the signal is never set: it is only a delay
                await new Signal(context.Scheduler, context.TimeProvider).WaitAsync(PauseRoundTrips * roundTrip).ConfigureAwait(false);
        }
    }

    /// <summary>Adds newly queued updates to the batch. If the batch is then empty, removes the key's queue and returns false.</summary>
    private bool TryFillBatch(List<PendingUpdate> batch, byte[] key)
    {
        batch.RemoveAll(static u => u.Result.IsCompleted || u.Token.IsCancellationRequested);
        lock (_lock)
        {
            batch.AddRange(_queuedUpdates[key].Where(static u => !u.Token.IsCancellationRequested));
            _queuedUpdates[key].Clear();
            if (batch.Count == 0)
                _queuedUpdates.Remove(key);
            return batch.Count > 0;
        }
    }

    /// <summary>
    /// Tries to apply a batch with one CAS, and returns whether it succeeded. After a conflict, the updates stay pending. Never throws.
    /// </summary>
    private async ValueTask<bool> TryExchangeAsync(TKey key, List<PendingUpdate> batch)
    {
        try
        {
            var oldValue = readValue(key);
            var codec = getCodec(); // after the value, because the codec no longer changes once there is one
            for (var i = 0; context.Policy.RepeatsFunctions && i < batch.Count; i++)
                batch[i].Apply(codec, oldValue);
            var value = batch.Aggregate(oldValue, (value, update) => update.Apply(codec, value));

            // If an update is canceled or the format has changed, the command is not resent. The remaining updates are retried in a new CAS.
            var isWithdrawn = false;
            bool WithdrawIfCanceled()
            {
                isWithdrawn = codec != getCodec() || batch.Exists(static u => u.Token.IsCancellationRequested);
                return isWithdrawn;
            }

            var canBeCanceled = batch.Exists(static u => u.Token.CanBeCanceled);
            var succeeded = await compareExchange(codec, key, oldValue, value, canBeCanceled ? WithdrawIfCanceled : null).ConfigureAwait(false);
            if (!succeeded || isWithdrawn)
                return false;
            batch.ForEach(update => update.Complete(codec));
            return true;
        }
        catch (Exception e)
        {
            batch.ForEach(update => update.Result.TrySetException(e));
            return false;
        }
    }

    /// <summary>Returns true if the node must pause. A failed CAS, an idle gap as long as a pause, or the pause itself ends the streak.</summary>
    private bool UpdateStreakAndCheckLimit(byte[] key, bool succeeded, TimeSpan startedAt, TimeSpan roundTrip)
    {
        lock (_lock)
        {
            var continuesStreak = _streaks.Remove(key, out var streak) && startedAt - streak.LastSuccessAt < PauseRoundTrips * roundTrip;
            var streakStart = continuesStreak ? streak.StartedAt : startedAt;
            var isStreakTooLong = succeeded && startedAt - streakStart >= MaxStreakDuration;
            if (_streaks.Count == MaxTrackedStreaks)
                _streaks.Clear();
            if (succeeded && !isStreakTooLong)
                _streaks.Add(key, (streakStart, startedAt + roundTrip));
            return isStreakTooLong;
        }
    }

    private sealed class PendingUpdate(Func<ValueCodec<TValue>, byte[]?, byte[]?> transform, TaskScheduler scheduler, CancellationToken token)
    {
        private byte[]? _result;
        private Exception? _error;

        public Completion<(ValueCodec<TValue> Codec, byte[]? Bytes)> Result { get; } = new(scheduler);

        public CancellationToken Token => token;

        /// <summary>
        /// Runs the callback. If the callback throws, the value stays unchanged. The exception is reported only after the CAS succeeds,
        /// because the callback may have thrown on a stale value.
        /// </summary>
        public byte[]? Apply(ValueCodec<TValue> codec, byte[]? value)
        {
            try
            {
                (_result, _error) = (transform(codec, value), null);
            }
            catch (Exception e)
            {
                (_result, _error) = (value, e);
            }

            return _result;
        }

        public void Complete(ValueCodec<TValue> codec) => _ = _error is null ? Result.TrySetResult((codec, _result)) : Result.TrySetException(_error);
    }
}
