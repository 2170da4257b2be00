using Mosaik.Networking.Transport;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver;

/// <summary>
/// A connect operation that starts additional (hedged) attempts while the peer does not respond. A single handshake would be slow to reach
/// a peer that is just starting, because it retransmits its first message only after 1, 3 and 7 s (RFC 9002 §6.2).
/// </summary>
/// <remarks>
/// <para>The first attempt has no timeout here, because the path may be slow. Each hedged attempt runs in parallel for
/// <see cref="HedgeTimeout"/>, and so sends its first message only once. A change of the local address starts another attempt without a
/// timeout, because earlier packets may have been lost.</para>
/// <para>The first result, whether success or refusal, wins and cancels the other attempts. An instance can run only once.</para>
/// </remarks>
internal sealed class HedgedDial(
    Func<CancellationToken, ValueTask<ITransportConnection>> connect, TimeProvider timeProvider, TaskScheduler scheduler)
{
    /// <summary>The timeout of a hedged attempt. It is shorter than the first retransmission delay.</summary>
    internal static readonly TimeSpan HedgeTimeout = TimeSpan.FromMilliseconds(900);

    private const int MaxAddressChanges = 8;

    private readonly Completion<ITransportConnection> _outcome = new(scheduler);
    private readonly Signal _stateChanged = new(scheduler, timeProvider);
    private int _addressChangeCount;

    /// <summary>Runs attempts until one produces a result.</summary>
    /// <param name="hedgeDelays">The start times of the hedged attempts, relative to this call and in ascending order.</param>
    /// <param name="tryReserveAttempt">Called before each hedged attempt. Returning false skips it.</param>
    /// <param name="cancellationToken">Cancels all attempts.</param>
    /// <exception cref="TransportException">The connection failed.</exception>
    public async ValueTask<ITransportConnection> RunAsync(
        IReadOnlyList<TimeSpan> hedgeDelays, Func<bool> tryReserveAttempt, CancellationToken cancellationToken)
    {
        var startedAt = timeProvider.GetTimestamp();
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        List<Task> attempts = [AttemptAsync(stop.Token)];
        try
        {
            int nextHedgeIndex = 0, handledChanges = 0;
            while (!_outcome.IsCompleted)
            {
                if (handledChanges < Math.Min(Volatile.Read(ref _addressChangeCount), MaxAddressChanges))
                {
                    handledChanges++;
                    attempts.Add(AttemptAsync(stop.Token));
                }
                else if (nextHedgeIndex == hedgeDelays.Count)
                {
                    await _stateChanged.WaitAsync(cancellationToken).ConfigureAwait(false);
                }
                else if (hedgeDelays[nextHedgeIndex] - timeProvider.GetElapsedTime(startedAt) is var wait && wait > TimeSpan.Zero)
                {
                    await _stateChanged.WaitAsync(wait, cancellationToken).ConfigureAwait(false);
                }
                else
                {
                    nextHedgeIndex++;
                    if (tryReserveAttempt())
                        attempts.Add(AttemptWithTimeoutAsync(stop.Token));
                }
            }

            return await _outcome.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            _outcome.TrySetCanceled(cancellationToken);
            if (_outcome.TryGetResult(out var lateConnection))
                lateConnection!.Abort(CloseCode.None, ""); // not null if TryGetResult succeeds
            throw;
        }
        finally
        {
            stop.Cancel();
            await Task.WhenAll(attempts).ConfigureAwait(false);
        }
    }

    /// <summary>Called when this host's address changes. Thread-safe.</summary>
    public void OnLocalAddressChanged()
    {
        Interlocked.Increment(ref _addressChangeCount);
        _stateChanged.Set();
    }

    private async Task AttemptWithTimeoutAsync(CancellationToken stop)
    {
        using var timeout = new CancellationTokenSource(HedgeTimeout, timeProvider);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, stop);
        await AttemptAsync(linked.Token).ConfigureAwait(false);
    }

    private async Task AttemptAsync(CancellationToken stop)
    {
        try
        {
            var connection = await connect(stop).ConfigureAwait(false);
            if (!_outcome.TrySetResult(connection))
                connection.Abort(CloseCode.None, ""); // another attempt finished first
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            return; // the attempt timed out or is no longer needed
        }
        catch (Exception e)
        {
            _outcome.TrySetException(e);
        }

        _stateChanged.Set();
    }
}
